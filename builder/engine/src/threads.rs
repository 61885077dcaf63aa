//! Threads for work that waits for the disk, and would therefore leave rayon's pool idle.

use std::panic::resume_unwind;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Maps `items` on up to `threads` threads, and keeps their order. After an error, no further item is started.
pub(crate) fn try_map<T: Sync, R: Send, E: Send>(
    items: &[T],
    threads: usize,
    work: impl Fn(&T) -> Result<R, E> + Sync,
) -> Result<Vec<R>, E> {
    let next = AtomicUsize::new(0);
    let work_on_next = || {
        let index = next.fetch_add(1, Ordering::Relaxed);
        let stop = |_: &E| next.store(items.len(), Ordering::Relaxed);
        Some((index, work(items.get(index)?).inspect_err(stop)))
    };
    let mut results = Vec::with_capacity(items.len());
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..threads.min(items.len()))
            .map(|_| scope.spawn(|| Vec::from_iter(std::iter::from_fn(work_on_next))))
            .collect();
        for worker in workers {
            results.extend(worker.join().unwrap_or_else(|panic| resume_unwind(panic)));
        }
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;

    #[test]
    fn results_keep_their_order() {
        let (items, all_busy) = (Vec::from_iter(0..30), Barrier::new(3));
        let work = |item: &u32| {
            all_busy.wait();
            Ok::<_, ()>(*item)
        };
        assert_eq!(try_map(&items, 3, work), Ok(items));
    }

    #[test]
    fn error_stops_the_work() {
        let work = |item: &u32| match item {
            0 => Ok(()),
            1 => Err("full"),
            _ => panic!("started after the error"),
        };
        assert_eq!(try_map(&[0, 1, 2], 1, work), Err("full"));
    }
}
