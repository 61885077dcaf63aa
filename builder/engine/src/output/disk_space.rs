//! Checks that there is enough disk space for a build's output.

use crate::realise::StepError;
use imgbuild_base::{AnyError, ByteSize, Failure, is_full};
use std::path::Path;

/// Returns the space available to this user on the file system of `dir`, if known.
pub(crate) fn available(dir: &Path) -> Option<ByteSize> {
    let about = rustix::fs::statvfs(dir).ok()?;
    Some(ByteSize::bytes(
        about.f_bavail.saturating_mul(about.f_frsize),
    ))
}

/// Replaces a disk-full error in the output directory with a more helpful message. `needed` is the
/// amount left to write, if known.
pub(crate) fn explain_full_disk(error: AnyError, dir: &Path, needed: Option<ByteSize>) -> AnyError {
    // Steps write to the store, which may be on a different disk.
    if !is_full(&*error) || error.is::<StepError>() {
        return error;
    }
    let needed = needed.map(|needed| format!(": they need {needed}"));
    let free = available(dir).map(|free| format!(", {free} are free"));
    let text = format!(
        "not enough space for the images in {}{}{}",
        dir.display(),
        needed.unwrap_or_default(),
        free.unwrap_or_default()
    );
    Failure::Storage
        .error(text)
        .hint("free some space there, or use another directory with --out DIR")
}
