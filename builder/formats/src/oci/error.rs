//! Errors from building container images.

use super::reference::ImageReference;
use imgbuild_base::PathError;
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
