//! gzip(1) and gunzip(1). `zcat` and similar tools are wrapper scripts around them.

use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, InterpretError, Invocation};
use bytes::Bytes;
use flate2::Compression;
use flate2::read::{GzEncoder, MultiGzDecoder};
use std::io::Read;

/// The number of bytes processed between budget checks.
const STEP: usize = 1 << 16;

/// Compresses files, or decompresses them if given `-d` or invoked as `gunzip`.
pub(super) fn gzip(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "123456789cdfknqS:tv",
        long: &[
            ("best", '9', Takes::Nothing),
            ("decompress", 'd', Takes::Nothing),
            ("fast", '1', Takes::Nothing),
            ("force", 'f', Takes::Nothing),
            ("keep", 'k', Takes::Nothing),
            ("no-name", 'n', Takes::Nothing),
            ("quiet", 'q', Takes::Nothing),
            ("stdout", 'c', Takes::Nothing),
            ("test", 't', Takes::Nothing),
            ("uncompress", 'd', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let unpacks = options.has("dt") || call.name == "gunzip";
    let suffix = options.value('S').unwrap_or(".gz").to_owned();
    let mut status = CommandStatus::SUCCESS;
    let own_input = ["-".to_owned()];
    let files = match options.operands.as_slice() {
        [] => &own_input,
        files => files,
    };
    for file in files {
        let content = match call.read(file)? {
            Ok(content) => content,
            Err(error) => {
                call.complain(format!("{file}: {error}"))?;
                status = CommandStatus::FAILURE;
                continue;
            }
        };
        let Some(changed) = compress_or_decompress(call, &content, unpacks)? else {
            call.complain(format!("{file}: not in gzip format"))?;
            status = CommandStatus::FAILURE;
            continue;
        };
        if options.has("t") {
            continue;
        }
        if options.has("c") || file == "-" {
            call.write(&changed)?;
            continue;
        }
        let target = if unpacks {
            file.strip_suffix(&suffix).map(str::to_owned)
        } else {
            Some(format!("{file}{suffix}"))
        };
        let Some(target) = target else {
            call.complain(format!("{file}: unknown suffix -- ignored"))?;
            status = CommandStatus::USAGE;
            continue;
        };
        let (from, to) = (call.process.absolute(file), call.process.absolute(&target));
        let files = &mut call.world.files;
        let written = files
            .stat(&from, crate::Follow::Yes)
            .and_then(|old| files.write(&to, changed, old.meta.mode));
        match written {
            Ok(()) if options.has("k") => {}
            Ok(()) => drop(files.unlink(&from)),
            Err(error) => {
                call.complain(format!("{target}: {error}"))?;
                status = CommandStatus::FAILURE;
            }
        }
    }
    Ok(status)
}

/// Compresses or decompresses `content`. Returns `None` for invalid gzip data.
fn compress_or_decompress(
    call: &mut Invocation<'_>,
    content: &Bytes,
    unpacks: bool,
) -> Result<Option<Vec<u8>>, InterpretError> {
    let mut reader: Box<dyn Read + '_> = if unpacks {
        Box::new(MultiGzDecoder::new(content.as_ref()))
    } else {
        Box::new(GzEncoder::new(content.as_ref(), Compression::default()))
    };
    let mut result = Vec::new();
    let mut part = vec![0; STEP];
    loop {
        match reader.read(&mut part) {
            Ok(0) => return Ok(Some(result)),
            Ok(count) => {
                call.charge(count)?;
                result.extend_from_slice(&part[..count]);
            }
            Err(_) => return Ok(None),
        }
    }
}
