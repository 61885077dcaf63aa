//! Private keys. OpenSSH rejects keys that are truncated or readable by other users; other programs
//! may still accept them.

use super::ContentProblem;
use crate::values::FileMode;
use imgbuild_base::TreePath;
use memchr::memmem;

/// Whether a line begins a private key in PEM.
pub fn has_key(content: &[u8]) -> bool {
    // Files may be large, and are read for each node.
    memmem::find_iter(content, b"-----BEGIN ").any(|start| {
        let (before, rest) = content.split_at(start);
        let line = rest.split(|byte| *byte == b'\n').next().unwrap_or_default();
        let is_line_start = before.last().is_none_or(|byte| *byte == b'\n');
        is_line_start && line.trim_ascii_end().ends_with(b"PRIVATE KEY-----")
    })
}

fn is_ssh_path(path: &TreePath) -> bool {
    path.is_within("etc/ssh") || path.ancestors().any(|dir| dir.name() == ".ssh")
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
