//! Values together with where they are in the file.

use super::Reported;
use std::ops::Range;

/// A value and where it was written; for a default, the place of its section.
#[derive(Clone, Debug)]
pub(crate) struct Located<T> {
    pub(crate) value: T,
    pub(crate) span: Range<usize>,
    pub(crate) written: bool,
}

impl<T> Located<T> {
    /// A value that is in the file.
    pub(crate) const fn written(value: T, span: Range<usize>) -> Self {
        Self {
            value,
            span,
            written: true,
        }
    }

    /// A default, of a section that is at `span`.
    pub(crate) const fn by_default(value: T, span: Range<usize>) -> Self {
        Self {
            value,
            span,
            written: false,
        }
    }

    /// Another value, found at the same place.
    pub(crate) fn with<U>(&self, value: U) -> Located<U> {
        Located {
            value,
            span: self.span.clone(),
            written: self.written,
        }
    }
}

/// A key's value, or `None` when it was left out.
pub(crate) type OptionalValue<T> = Result<Option<Located<T>>, Reported>;

/// What is written, else what is inherited.
pub(crate) fn own_or<T: Clone>(
    own: OptionalValue<T>,
    inherited: &OptionalValue<T>,
) -> OptionalValue<T> {
    match own {
        Ok(None) => inherited.clone(),
        own => own,
    }
}
