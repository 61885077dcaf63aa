//! Emulated kernel errors.

/// A file operation error. The messages match `strerror`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FileError {
    #[error("No such file or directory")]
    NotFound,
    #[error("Not a directory")]
    NotDirectory,
    #[error("Is a directory")]
    IsDirectory,
    #[error("File exists")]
    Exists,
    #[error("Directory not empty")]
    NotEmpty,
    #[error("Too many levels of symbolic links")]
    Loop,
    #[error("File name too long")]
    NameTooLong,
    #[error("Invalid argument")]
    Invalid,
    /// EBUSY, for the root directory or a device.
    #[error("Device or resource busy")]
    Busy,
    /// EPERM, for operations that are forbidden even to root.
    #[error("Operation not permitted")]
    NotPermitted,
    #[error("Bad file descriptor")]
    BadDescriptor,
    /// ENOSPC, from `/dev/full`.
    #[error("No space left on device")]
    NoSpace,
    /// ENXIO, from `/dev/tty` because there is no terminal.
    #[error("No such device or address")]
    NoDevice,
    /// The device produces endless output. This has no kernel equivalent.
    #[error("{0} is endless")]
    Endless(&'static str),
}
