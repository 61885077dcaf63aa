//! Values with their source locations.

use super::Reported;
use std::ops::Range;

/// A value and its span. A default value gets the span of its section.
#[derive(Clone, Debug)]
pub(crate) struct Located<T> {
    pub(crate) value: T,
    pub(crate) span: Range<usize>,
    pub(crate) written: bool,
}

impl<T> Located<T> {
    /// Creates a value that is set explicitly in the file.
    pub(crate) const fn explicit(value: T, span: Range<usize>) -> Self {
        Self {
            value,
            span,
            written: true,
        }
    }

    /// Creates a default value for the section at `span`.
    pub(crate) const fn by_default(value: T, span: Range<usize>) -> Self {
        Self {
            value,
            span,
            written: false,
        }
    }

    /// Returns `value` with the same location as `self`.
    pub(crate) fn with_value<U>(&self, value: U) -> Located<U> {
        Located {
            value,
            span: self.span.clone(),
            written: self.written,
        }
    }
}

/// A key's value, or `None` if the key is omitted.
pub(crate) type OptionalValue<T> = Result<Option<Located<T>>, Reported>;

/// Returns `own` if it is set, otherwise `inherited`.
pub(crate) fn or_inherited<T: Clone>(
    own: OptionalValue<T>,
    inherited: &OptionalValue<T>,
) -> OptionalValue<T> {
    match own {
        Ok(None) => inherited.clone(),
        own => own,
    }
}
