//! rm(1), rmdir(1), unlink(1).

use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, FileError, Follow, InterpretError, Invocation};
use imgbuild_base::Kind;

/// Removes files, and directories with `-r`.
pub(super) fn rm(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "dfiIrRv",
        long: &[
            ("dir", 'd', Takes::Nothing),
            ("force", 'f', Takes::Nothing),
            ("interactive", 'v', Takes::Maybe),
            ("no-preserve-root", 'v', Takes::Nothing),
            ("one-file-system", 'v', Takes::Nothing),
            ("preserve-root", 'v', Takes::Maybe),
            ("recursive", 'r', Takes::Nothing),
            ("verbose", 'v', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let (force, recursive) = (options.has("f"), options.has("rR"));
    if options.operands.is_empty() && !force {
        call.complain("missing operand")?;
        return Ok(CommandStatus::FAILURE);
    }
    let mut status = CommandStatus::SUCCESS;
    for operand in &options.operands {
        call.step(1)?;
        let path = call.process.absolute(operand);
        let removed = match call.world.files.stat(&path, Follow::No) {
            Ok(entry) if matches!(entry.kind, Kind::Directory) => {
                if matches!(
                    operand.trim_end_matches('/').rsplit('/').next(),
                    Some("." | "..")
                ) {
                    Err(FileError::Invalid)
                } else if recursive {
                    call.world.files.remove_all(&path)
                } else if options.has("d") {
                    call.world.files.remove_directory(&path)
                } else {
                    Err(FileError::IsDirectory)
                }
            }
            Ok(_) => call.world.files.unlink(&path),
            Err(error) => Err(error),
        };
        match removed {
            Ok(()) => {}
            Err(FileError::NotFound | FileError::NotDirectory) if force => {}
            Err(error) => {
                call.complain(format!("cannot remove '{operand}': {error}"))?;
                status = CommandStatus::FAILURE;
            }
        }
    }
    Ok(status)
}

pub(super) fn rmdir(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "pv",
        long: &[
            ("ignore-fail-on-non-empty", 'i', Takes::Nothing),
            ("parents", 'p', Takes::Nothing),
            ("verbose", 'v', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut status = CommandStatus::SUCCESS;
    for operand in &options.operands {
        let mut target = operand.trim_end_matches('/');
        loop {
            call.step(1)?;
            let path = call.process.absolute(target);
            match call.world.files.remove_directory(&path) {
                Ok(()) => {}
                Err(FileError::NotEmpty) if options.has("i") => break,
                Err(error) => {
                    call.complain(format!("failed to remove '{target}': {error}"))?;
                    status = CommandStatus::FAILURE;
                    break;
                }
            }
            match target.rsplit_once('/') {
                Some((parent, _)) if options.has("p") && !parent.is_empty() => target = parent,
                _ => break,
            }
        }
    }
    Ok(status)
}

pub(super) fn unlink(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let [operand] = call.arguments else {
        call.complain("one operand expected")?;
        return Ok(CommandStatus::FAILURE);
    };
    let path = call.process.absolute(operand);
    match call.world.files.unlink(&path) {
        Ok(()) => Ok(CommandStatus::SUCCESS),
        Err(error) => {
            call.complain(format!("cannot unlink '{operand}': {error}"))?;
            Ok(CommandStatus::FAILURE)
        }
    }
}
