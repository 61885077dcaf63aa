//! In-memory results, computed at most once per run.

use imgbuild_store::StepKey;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Memoised values, indexed by step key.
#[derive(Debug)]
pub(crate) struct Memo<T>(Mutex<BTreeMap<StepKey, Arc<Mutex<Option<T>>>>>);

impl<T> Default for Memo<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> Memo<T> {
    /// Returns the value for `key`, calling `make` if it is missing. Concurrent callers block until
    /// it is ready. `make` may request other values without deadlocking, since the step graph is
    /// acyclic.
    pub(crate) fn get_or_make<E>(
        &self,
        key: &StepKey,
        make: impl FnOnce() -> Result<T, E>,
    ) -> Result<T, E> {
        let place = {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(all.entry(key.clone()).or_default())
        };
        let mut value = place.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = &*value {
            return Ok(value.clone());
        }
        Ok(value.insert(make()?).clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::Digest;
    use imgbuild_store::StepKind;
    use std::sync::atomic::{AtomicU32, Ordering};

    #[test]
    fn computes_value_once_and_retries_after_failure() {
        let memo = Memo::default();
        let key = StepKey::new(StepKind::known("fetch"), Digest::of(b"a"));
        assert_eq!(memo.get_or_make(&key, || Err("no")), Err("no"));
        let made = AtomicU32::new(0);
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    let value = memo.get_or_make(&key, || {
                        std::thread::sleep(std::time::Duration::from_millis(5));
                        Ok::<_, &str>(made.fetch_add(1, Ordering::SeqCst))
                    });
                    assert_eq!(value, Ok(0));
                });
            }
        });
        assert_eq!(made.into_inner(), 1);
    }
}
