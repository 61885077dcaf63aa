//! A parallel map that delivers its results in input order.

use rayon::prelude::*;

/// The maximum number of buffered results. With 64 KiB items, this limits memory use to about 32
/// MiB. It does not affect the output.
const BATCH: usize = 256;

/// Runs `work` on all items in parallel and passes the results to `take` in input order. `tool`
/// creates per-thread state that is reused across items.
pub(crate) fn in_order<T, Tool, R, E>(
    items: impl Iterator<Item = T>,
    tool: impl Fn() -> Tool + Sync + Send,
    work: impl Fn(&mut Tool, T) -> R + Sync + Send,
    mut take: impl FnMut(R) -> Result<(), E>,
) -> Result<(), E>
where
    T: Send,
    R: Send,
{
    let mut items = items.fuse();
    loop {
        let batch: Vec<T> = items.by_ref().take(BATCH).collect();
        if batch.is_empty() {
            return Ok(());
        }
        let done: Vec<R> = batch.into_par_iter().map_init(&tool, &work).collect();
        done.into_iter().try_for_each(&mut take)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preserves_order_and_stops_on_error() {
        let mut seen = Vec::new();
        let take = |value: usize| {
            seen.push(value);
            if value == 2 * 700 {
                Err("enough")
            } else {
                Ok(())
            }
        };
        let end = in_order(0..1000, || 2, |factor, item| *factor * item, take);
        assert_eq!(end, Err("enough"));
        assert!(seen.iter().copied().eq((0..=700).map(|item| 2 * item)));
    }
}
