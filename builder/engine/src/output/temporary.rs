//! The one way in which imgbuild creates a temporary directory.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// Creates a directory in TMPDIR that only its owner can access, whatever the umask. It is removed
/// on drop.
pub fn private_temp_dir(prefix: &str) -> io::Result<TempDir> {
    private_dir_in(&tempfile::env::temp_dir(), prefix)
}

/// Like [`private_temp_dir`], for sockets and for the small files that ssh's options name.
pub fn private_socket_dir(prefix: &str) -> io::Result<TempDir> {
    private_dir_in(&socket_temp_root(), prefix)
}

#[allow(clippy::disallowed_methods, reason = "this sets the mode")]
fn private_dir_in(root: &Path, prefix: &str) -> io::Result<TempDir> {
    tempfile::Builder::new()
        .prefix(prefix)
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(root)
}

/// Returns TMPDIR, or /tmp if that cannot hold sockets: their paths have at most 107 bytes, and ssh and
/// QEMU interpret spaces, commas and `%` in them.
pub fn socket_temp_root() -> PathBuf {
    const LONGEST: usize = 30;
    let dir = tempfile::env::temp_dir();
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"/._-".contains(byte);
    let bytes = dir.as_os_str().as_encoded_bytes();
    if dir.is_absolute() && bytes.len() <= LONGEST && bytes.iter().all(is_plain) {
        dir
    } else {
        PathBuf::from("/tmp")
    }
}
