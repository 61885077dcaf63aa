use std::fmt;

/// External data that has not been verified yet. It can only be accessed through a check.
pub struct Unverified<T>(T);

impl<T> Unverified<T> {
    pub(crate) const fn new(inner: T) -> Self {
        Self(inner)
    }

    /// Passes the data to `check`, which returns the verified result, such as the text covered by a
    /// signature.
    pub fn verify<V, E>(self, check: impl FnOnce(T) -> Result<V, E>) -> Result<V, E> {
        check(self.0)
    }
}

impl<T> fmt::Debug for Unverified<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Unverified")
    }
}
