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
        return Err(ContentProblem::whole(
            format!("a private key with mode {mode} can be read by others, and OpenSSH refuses it"),
            "add `mode = \"0600\"`, and `user` where the program that reads it is not root's",
        ));
    }
    if content.contains(&b'\r') {
        return Err(ContentProblem::whole(
            "OpenSSH reads no private key with carriage returns",
            "save it with the line ends of Unix (LF)",
        ));
    }
    if !content.ends_with(b"\n") {
        return Err(ContentProblem::whole(
            "the last line of the private key has no end, so OpenSSH does not read it",
            "add a line end behind -----END ... PRIVATE KEY-----",
        ));
    }
    Ok(())
}
