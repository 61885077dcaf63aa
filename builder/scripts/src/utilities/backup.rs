//! The option `--backup` of cp, install, ln and mv, from "Backup options" in the coreutils manual.

use super::options::ParsedOptions;
use crate::{Follow, InterpretError, Invocation};
use imgbuild_base::Kind;

/// Renames the file at the absolute `path`, if the options ask for a backup.
pub(super) fn make_backup(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    path: &str,
) -> Result<(), InterpretError> {
    if !options.has("bS") {
        return Ok(());
    }
    let files = &mut call.world.files;
    let numbered = |number: u32| format!("{path}.~{number}~");
    let next = (1..u32::MAX).find(|it| !files.exists(&numbered(*it)));
    let exists = (files.stat(path, Follow::No)).is_ok_and(|it| it.kind != Kind::Directory);
    let backup = match (options.value('b').unwrap_or("existing"), next) {
        ("none" | "off", _) => return Ok(()),
        ("simple" | "never", _) | ("existing" | "nil", Some(1)) => {
            format!("{path}{}", options.value('S').unwrap_or("~"))
        }
        ("numbered" | "t" | "existing" | "nil", Some(next)) => numbered(next),
        (other, _) => return Err(call.unknown_argument(other)),
    };
    if exists && files.rename(path, &backup).is_err() {
        return Err(call.unknown_argument("--backup"));
    }
    Ok(())
}
