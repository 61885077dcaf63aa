//! dd(1), for files in the tree.

use crate::{CommandStatus, InterpretError, Invocation};

/// The default block size in bytes.
const BLOCK: usize = 512;

/// `dd [if=FILE] [of=FILE] [bs=N] [count=N] [skip=N] [seek=N] [conv=notrunc]`.
pub(super) fn dd(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let (mut input, mut output) = ("-".to_owned(), None);
    let (mut block, mut count, mut skip, mut seek) = (BLOCK, None, 0, 0);
    let mut truncate = true;
    for argument in call.arguments {
        let (name, value) = argument.split_once('=').unwrap_or((argument, ""));
        let number = || parse_size(value).ok_or_else(|| call.unknown_argument(argument));
        match name {
            "if" => value.clone_into(&mut input),
            "of" => output = Some(value.to_owned()),
            "bs" | "ibs" => block = number()?,
            "obs" | "status" | "iflag" | "oflag" => {}
            "count" => count = Some(number()?),
            "skip" => skip = number()?,
            "seek" => seek = number()?,
            "conv" => {
                for word in value.split(',') {
                    match word {
                        "notrunc" => truncate = false,
                        "fsync" | "fdatasync" | "noerror" => {}
                        _ => return Err(call.unknown_argument(argument)),
                    }
                }
            }
            _ => return Err(call.unknown_argument(argument)),
        }
    }
    let wanted = count.map(|count| count.saturating_mul(block));
    let content = match (input.as_str(), wanted) {
        // `/dev/zero` is the only endless device with reproducible output.
        ("/dev/zero", Some(length)) => {
            call.charge(length)?;
            vec![0; length].into()
        }
        _ => match call.read(&input)? {
            Ok(content) => content,
            Err(error) => {
                call.complain(format!("failed to open '{input}': {error}"))?;
                return Ok(CommandStatus::FAILURE);
            }
        },
    };
    let start = skip.saturating_mul(block).min(content.len());
    let rest = content.slice(start..);
    let part = rest.slice(..wanted.unwrap_or(rest.len()).min(rest.len()));
    let Some(output) = output else {
        call.write(&part)?;
        return Ok(CommandStatus::SUCCESS);
    };
    let at = seek.saturating_mul(block);
    call.charge(at.saturating_add(part.len()))?;
    let path = call.process.absolute(&output);
    let files = &mut call.world.files;
    // Keep any data before the seek offset.
    let mode = 0o666 & !call.process.umask;
    match files.open_for_writing(&path, mode, truncate && at == 0) {
        Ok(Some(path)) => {
            let copied = files.write_at(&path, Some(at), &part);
            call.charge(copied)?;
        }
        Ok(None) => {}
        Err(error) => {
            call.complain(format!("failed to open '{output}': {error}"))?;
            return Ok(CommandStatus::FAILURE);
        }
    }
    Ok(CommandStatus::SUCCESS)
}

/// Parses a number with an optional dd unit suffix.
fn parse_size(text: &str) -> Option<usize> {
    let digits = text.trim_end_matches(|char: char| !char.is_ascii_digit());
    let unit = match &text[digits.len()..] {
        "" | "c" => 1,
        "b" => 512,
        "k" | "K" | "KiB" => 1 << 10,
        "kB" | "KB" => 1000,
        "M" | "MiB" => 1 << 20,
        "MB" => 1_000_000,
        "G" | "GiB" => 1 << 30,
        _ => return None,
    };
    digits.parse::<usize>().ok()?.checked_mul(unit)
}
