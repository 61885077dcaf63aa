//! What kind of thing went wrong. An error type says its kind once; the command line makes an
//! exit code of it.

use std::error::Error;
use std::ops::Deref;
use std::{fmt, io};

/// The kinds of failure that a caller can tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// Anything without its own kind.
    Other,
    Usage,
    /// The recipe has mistakes, or there is no such recipe.
    Recipe,
    /// The lock is missing or damaged, or does not match its recipe.
    Lock,
    /// An input could not be fetched from anywhere.
    Fetch,
    /// Bytes or signatures are not what they must be.
    Verify,
    /// The store or the output directory cannot be used.
    Storage,
    /// Two builds of the same thing differ: two of ours, or ours and upstream's.
    Difference,
    /// The cluster did not reach the state that was asked for.
    Cluster,
    /// A device must not be written to, or does not hold what was written.
    Device,
}

impl Failure {
    /// This kind of failure, and what the user can do about it: an instruction that adds to the
    /// error's own text.
    #[must_use]
    pub fn hint(self, text: impl Into<String>) -> ErrorClass {
        ErrorClass {
            failure: self,
            hint: Some(text.into()),
        }
    }

    /// An error that no code tells apart from others, made where it happens: from a text, or from
    /// an error of a type that is not classified.
    #[must_use]
    pub fn error(self, error: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
        AnyError::from(TextError {
            error: error.into(),
            failure: self,
        })
    }
}

/// What the command line makes of an error: an exit code, and the line after `help:`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorClass {
    pub failure: Failure,
    pub hint: Option<String>,
}

impl From<Failure> for ErrorClass {
    fn from(failure: Failure) -> Self {
        Self {
            failure,
            hint: None,
        }
    }
}

/// An error that knows its kind and its hint.
///
/// A type of its own is for errors that other code tells apart, and for constructors that refuse
/// their input. All others are made by [`Failure::error`]. An enum delegates to the causes that
/// are classified themselves:
///
/// ```
/// use imgbuild_base::{Classified, ErrorClass, Failure, TooLarge};
///
/// #[derive(Debug, thiserror::Error)]
/// enum ReadError {
///     #[error(transparent)]
///     TooLarge(TooLarge),
///     #[error("{0} is not a lock")]
///     NotALock(String),
/// }
///
/// impl Classified for ReadError {
///     fn class(&self) -> ErrorClass {
///         match self {
///             Self::TooLarge(error) => error.class(),
///             Self::NotALock(_) => Failure::Lock.hint("lock the recipe again"),
///         }
///     }
/// }
///
/// assert_eq!(ReadError::NotALock("x".to_owned()).class().failure, Failure::Lock);
/// ```
pub trait Classified: Error + Send + Sync + 'static {
    fn class(&self) -> ErrorClass;
}

/// The error names its file where that was opened with `fs_err`.
impl Classified for io::Error {
    fn class(&self) -> ErrorClass {
        Failure::Storage.into()
    }
}

/// Any [`Classified`] error, for functions whose callers only pass errors on.
///
/// It is shown as the error itself, and as `{:#}` with all causes. A variant of another error can
/// hold it as its source.
///
/// ```
/// use imgbuild_base::{AnyError, Failure};
///
/// fn open(name: &str) -> Result<(), AnyError> {
///     Err(Failure::Recipe
///         .error(format!("{name} is locked"))
///         .hint("wait")
///         .while_doing("opening it"))
/// }
///
/// let error = open("x").unwrap_err();
/// assert_eq!(format!("{error:#}"), "opening it: x is locked");
/// assert_eq!(error.class(), Failure::Recipe.hint("wait"));
/// ```
pub struct AnyError {
    error: Box<dyn Classified>,
    /// These replace the error's own.
    hint: Option<String>,
    failure: Option<Failure>,
}

impl AnyError {
    #[must_use]
    pub fn class(&self) -> ErrorClass {
        let class = self.error.class();
        ErrorClass {
            hint: self.hint.clone().or(class.hint),
            failure: self.failure.unwrap_or(class.failure),
        }
    }

    /// What the user can do about it.
    #[must_use]
    pub fn hint(self, text: impl Into<String>) -> Self {
        Self {
            hint: Some(text.into()),
            ..self
        }
    }

    /// The same as another kind of failure, where that follows from what was being done.
    #[must_use]
    pub fn as_failure(self, failure: Failure) -> Self {
        Self {
            failure: Some(failure),
            ..self
        }
    }

    /// Adds what was being done, as a gerund with its object.
    #[must_use]
    pub fn while_doing(self, doing: impl Into<String>) -> Self {
        Self::from(ErrorContext {
            doing: doing.into(),
            cause: self,
        })
    }
}

impl<E: Classified> From<E> for AnyError {
    fn from(error: E) -> Self {
        Self {
            error: Box::new(error),
            hint: None,
            failure: None,
        }
    }
}

impl From<AnyError> for Box<dyn Error + Send + Sync> {
    fn from(error: AnyError) -> Self {
        error.error
    }
}

impl Deref for AnyError {
    type Target = dyn Error + Send + Sync;

    fn deref(&self) -> &Self::Target {
        &*self.error
    }
}

impl fmt::Display for AnyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match f.alternate() {
            true => f.write_str(&with_causes(&*self.error)),
            false => self.error.fmt(f),
        }
    }
}

impl fmt::Debug for AnyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.error, f)
    }
}

/// See [`Failure::error`].
#[derive(Debug, thiserror::Error)]
#[error("{error}")]
struct TextError {
    #[source]
    error: Box<dyn Error + Send + Sync>,
    failure: Failure,
}

impl Classified for TextError {
    fn class(&self) -> ErrorClass {
        self.failure.into()
    }
}

/// See [`AnyError::while_doing`].
#[derive(Debug, thiserror::Error)]
#[error("{doing}")]
struct ErrorContext {
    doing: String,
    #[source]
    cause: AnyError,
}

impl Classified for ErrorContext {
    fn class(&self) -> ErrorClass {
        self.cause.class()
    }
}

/// Whether an error is that a disk was full, or this user's part of it, or has that for a cause.
///
/// Causes that are [`io::Error`]s are only found if the errors around them name them as their
/// source: with thiserror by `"{0}"`, since `transparent` leaves them out.
#[must_use]
pub fn is_full(error: &(dyn Error + 'static)) -> bool {
    let mut next = Some(error);
    while let Some(error) = next {
        let kind = error.downcast_ref().map(io::Error::kind);
        if let Some(io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) = kind {
            return true;
        }
        next = error.source();
    }
    false
}

/// An error and its causes in one line, outermost first: `reading x: permission denied`.
#[must_use]
pub fn with_causes(error: &dyn Error) -> String {
    let mut chain: Vec<String> = vec![error.to_string()];
    let mut cause = error.source();
    while let Some(error) = cause {
        let text = error.to_string();
        // Some errors repeat their cause in their own text.
        if !chain.last().is_some_and(|last| last.ends_with(&text)) {
            chain.push(text);
        }
        cause = error.source();
    }
    chain.join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    enum Outer {
        #[error("opening x")]
        Apart(#[source] std::fmt::Error),
        #[error("opening x: {0}")]
        Repeated(#[source] std::fmt::Error),
    }

    #[test]
    fn a_full_disk_is_recognised_behind_other_errors() {
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        assert!(is_full(&full()));
        assert!(is_full(&io::Error::from(io::ErrorKind::QuotaExceeded)));
        assert!(is_full(&*Failure::Other.error(full()).while_doing("x")));
        assert!(!is_full(&io::Error::from(io::ErrorKind::NotFound)));
    }

    #[test]
    fn a_cause_is_said_once() {
        let apart = with_causes(&Outer::Apart(std::fmt::Error));
        assert_eq!(apart, format!("opening x: {}", std::fmt::Error));
        assert_eq!(with_causes(&Outer::Repeated(std::fmt::Error)), apart);
    }
}
