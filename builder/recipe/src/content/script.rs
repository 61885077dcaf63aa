//! Executables. The kernel takes the rest of a `#!` line verbatim.

use super::ContentProblem;
use crate::values::FileMode;
use imgbuild_base::TreePath;

/// Directories of programs that are run by name.
const PROGRAMS: [&str; 4] = ["usr/local/bin", "usr/local/sbin", "usr/bin", "usr/sbin"];

const BOM: &[u8] = "\u{feff}".as_bytes();

pub(super) fn check(path: &TreePath, mode: FileMode, content: &[u8]) -> Result<(), ContentProblem> {
    if content
        .strip_prefix(BOM)
        .is_some_and(|rest| rest.starts_with(b"#!"))
    {
        return Err(ContentProblem::in_file(
            "there is a byte order mark before #!, so the kernel cannot run it",
            "save it as UTF-8 without a byte order mark",
        ));
    }
    let first = content
        .split(|byte| *byte == b'\n')
        .next()
        .unwrap_or_default();
    if first.starts_with(b"#!") && first.ends_with(b"\r") {
        return Err(ContentProblem::on_line(
            1,
            "it ends with a carriage return, which the kernel treats as part of the interpreter's name",
            "convert it to Unix line endings (LF)",
        ));
    }
    let is_program = first.starts_with(b"#!") || content.starts_with(b"\x7fELF");
    let is_called = path
        .parent()
        .is_some_and(|dir| PROGRAMS.contains(&dir.as_str()));
    if is_program && is_called && !mode.is_executable() {
        return Err(ContentProblem::in_file(
            format!("a program with mode {mode} cannot be run"),
            format!("add `mode = \"{}\"`", mode.executable()),
        ));
    }
    Ok(())
}
