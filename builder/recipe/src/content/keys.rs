//! Private keys. OpenSSH rejects keys that are truncated or readable by other users; other programs
//! may still accept them.

use super::ContentProblem;
use crate::values::FileMode;
use imgbuild_base::TreePath;

pub fn has_key(content: &[u8]) -> bool {
    let is_key =
        |line: &[u8]| line.starts_with(b"-----BEGIN ") && line.ends_with(b"PRIVATE KEY-----");
    content
        .split(|byte| *byte == b'\n')
        .map(|line| line.strip_suffix(b"\r").unwrap_or(line))
        .any(is_key)
}

fn is_ssh_path(path: &TreePath) -> bool {
    path.is_within("etc/ssh") || path.ancestors().any(|dir| dir.name() == ".ssh")
}

/// Whether a file is a world-readable private key that [`super::check`] accepts.
pub fn is_open_key(path: &TreePath, mode: FileMode, content: &[u8]) -> bool {
    mode.bits() & 0o007 != 0 && !is_ssh_path(path) && has_key(content)
}

pub(super) fn check(path: &TreePath, mode: FileMode, content: &[u8]) -> Result<(), ContentProblem> {
    if !is_ssh_path(path) || !has_key(content) {
        return Ok(());
    }
    if mode.bits() & 0o077 != 0 {
        return Err(ContentProblem::in_file(
            format!("a private key with mode {mode} can be read by others, and OpenSSH refuses it"),
            "add `mode = \"0600\"`, and `user` if the program that reads it does not run as root",
        ));
    }
    if content.contains(&b'\r') {
        return Err(ContentProblem::in_file(
            "OpenSSH cannot read a private key with carriage returns",
            "convert it to Unix line endings (LF)",
        ));
    }
    if !content.ends_with(b"\n") {
        return Err(ContentProblem::in_file(
            "the private key does not end with a newline, so OpenSSH cannot read it",
            "add a newline after -----END ... PRIVATE KEY-----",
        ));
    }
    Ok(())
}
