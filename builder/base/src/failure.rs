//! Error classification. Each error type declares its failure kind, which the CLI maps to an exit
//! code.

use std::error::Error;
use std::ops::Deref;
use std::{fmt, io};

/// The kinds of failure that callers can distinguish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// A failure that fits no other kind.
    Other,
    Usage,
    /// The recipe is invalid or does not exist.
    Recipe,
    /// The lock is missing or corrupt, or does not match its recipe.
    Lock,
    /// An input could not be fetched from any source.
    Fetch,
    /// A checksum or signature failed verification.
    Verify,
    /// The store or the output directory cannot be used.
    Storage,
    /// Two builds that should be identical differ, either two local ones or a local one and
    /// upstream's.
    Difference,
    /// The cluster did not reach the requested state.
    Cluster,
    /// A device is unsafe to write to, or failed verification after writing.
    Device,
}

impl Failure {
    /// Pairs this failure kind with a hint: an instruction to the user that complements the error
    /// message.
    pub fn hint(self, text: impl Into<String>) -> ErrorClass {
        ErrorClass {
            failure: self,
            hint: Some(text.into()),
        }
    }

    /// Creates an ad hoc error of this kind from a message or an unclassified error. Use this when
    /// callers do not need to match on it.
    pub fn error(self, error: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
        AnyError::from(TextError {
            error: error.into(),
            failure: self,
        })
    }
}

/// An error's classification, which determines the exit code and the `help:` line.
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

/// An error with a failure kind and an optional hint.
///
/// Define a dedicated type only for errors that callers match on, and for constructors that
/// validate their input. Otherwise use [`Failure::error`]. An enum should delegate to causes that
/// are already classified:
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

/// The message includes the path if the file was opened with `fs_err`.
impl Classified for io::Error {
    fn class(&self) -> ErrorClass {
        Failure::Storage.into()
    }
}

/// A type-erased [`Classified`] error, for functions whose callers only propagate errors.
///
/// It displays as the wrapped error, and `{:#}` adds all causes. It can be used as the source of
/// another error.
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
    /// Overrides for the wrapped error's hint and failure kind.
    hint: Option<String>,
    failure: Option<Failure>,
}

impl AnyError {
    pub fn class(&self) -> ErrorClass {
        let class = self.error.class();
        ErrorClass {
            hint: self.hint.clone().or(class.hint),
            failure: self.failure.unwrap_or(class.failure),
        }
    }

    /// Sets the hint shown to the user.
    pub fn hint(self, text: impl Into<String>) -> Self {
        Self {
            hint: Some(text.into()),
            ..self
        }
    }

    /// Overrides the failure kind, for cases where the context determines it.
    pub fn as_failure(self, failure: Failure) -> Self {
        Self {
            failure: Some(failure),
            ..self
        }
    }

    /// Adds context as a gerund phrase, such as "opening the store".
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
        if f.alternate() {
            f.write_str(&with_causes(&*self.error))
        } else {
            self.error.fmt(f)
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

/// Whether an error or one of its causes is a full disk or an exceeded quota.
///
/// An [`io::Error`] is found only if its wrapper exposes it as a source. With thiserror, use
/// `"{0}"` rather than `transparent`, which skips it.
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

/// Formats an error and its causes on one line, outermost first: `reading x: permission denied`.
pub fn with_causes(error: &dyn Error) -> String {
    let mut chain: Vec<String> = vec![error.to_string()];
    let mut cause = error.source();
    while let Some(error) = cause {
        let text = error.to_string();
        // Some errors already include their cause in their message.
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
    fn detects_full_disk_in_the_cause_chain() {
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        assert!(is_full(&full()));
        assert!(is_full(&io::Error::from(io::ErrorKind::QuotaExceeded)));
        assert!(is_full(&*Failure::Other.error(full()).while_doing("x")));
        assert!(!is_full(&io::Error::from(io::ErrorKind::NotFound)));
    }

    #[test]
    fn repeated_cause_is_shown_once() {
        let apart = with_causes(&Outer::Apart(std::fmt::Error));
        assert_eq!(apart, format!("opening x: {}", std::fmt::Error));
        assert_eq!(with_causes(&Outer::Repeated(std::fmt::Error)), apart);
    }
}
