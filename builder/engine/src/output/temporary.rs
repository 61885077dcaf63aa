//! The one way in which imgbuild creates a temporary directory.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use tempfile::TempDir;

/// Creates a directory in TMPDIR that only its owner can access, whatever the umask. It is removed
/// on drop.
#[allow(clippy::disallowed_methods, reason = "this sets the mode")]
pub fn private_temp_dir(prefix: &str) -> io::Result<TempDir> {
    tempfile::Builder::new()
        .prefix(prefix)
        .permissions(Permissions::from_mode(0o700))
        .tempdir()
}
