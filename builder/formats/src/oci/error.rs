//! Errors from building container images.

use super::reference::ImageReference;
use imgbuild_base::{Arch, ByteSize, PathError, Untrusted};
use std::io;

#[derive(Debug, thiserror::Error)]
pub enum OciError {
    /// A path in the image or the store is invalid.
    #[error(transparent)]
    Path(#[from] PathError),
    /// A file cannot be added to the layer archive, for example because its path is too long.
    #[error("/{path} cannot be in an image: {source}")]
    Archive { path: String, source: io::Error },
    #[error("the images {0} and {1} are the same: expected different names and files")]
    Twice(ImageReference, ImageReference),
    #[error("the image's time cannot be written: {0}")]
    Time(String),
    #[error("writing an image's description: {0}")]
    Json(#[from] serde_json::Error),
}

/// A problem with an image from a registry or an archive.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    #[error("not a container image: expected an OCI image, or one in Docker's current format")]
    NotAnImage,
    #[error("its {what} is invalid: {source}")]
    Json {
        what: &'static str,
        source: serde_json::Error,
    },
    #[error("it is not available for {arch}, only for {}", Untrusted(found.join(", ")))]
    Platform { arch: Arch, found: Vec<String> },
    #[error(
        "the image is inconsistent: its index lists it for {arch}, but its configuration is for {}",
        Untrusted(found)
    )]
    Mislabelled { arch: Arch, found: String },
    #[error("the archive must contain exactly one image")]
    SeveralImages,
    #[error("{0:?} is not a SHA-256 digest")]
    Digest(String),
    #[error("the archive does not contain {0:?}")]
    Missing(String),
    #[error("the content of {0:?} does not match its digest")]
    Damaged(String),
    #[error("it exceeds the limit of {0}")]
    TooLarge(ByteSize),
    #[error("it has more than {0} layers")]
    TooManyLayers(usize),
}
