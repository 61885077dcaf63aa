//! cmp(1), diff(1) and the md5sum(1) family of checksum tools.

use super::lines::each_file;
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, FileError, InterpretError, Invocation, decode, randomness};
use bytes::Bytes;

/// Compares two files byte by byte.
pub(super) fn cmp(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "s",
        long: &[
            ("quiet", 's', Takes::Nothing),
            ("silent", 's', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let [first, second] = options.operands.as_slice() else {
        return Err(call.unknown_argument("other than two files"));
    };
    let (one, two) = match (call.read(first)?, call.read(second)?) {
        (Ok(one), Ok(two)) => (one, two),
        (one, two) => return report_missing_files(call, &options, [(first, one), (second, two)]),
    };
    if one == two {
        return Ok(CommandStatus::SUCCESS);
    }
    if !options.has("s") {
        let at = one.iter().zip(&two).position(|(one, two)| one != two);
        let text = match at {
            Some(at) => {
                let line = one[..at].iter().filter(|byte| **byte == b'\n').count() + 1;
                format!("{first} {second} differ: byte {}, line {line}\n", at + 1)
            }
            None => {
                let shorter = if one.len() < two.len() { first } else { second };
                call.complain(format!("EOF on {shorter}"))?;
                String::new()
            }
        };
        call.print(&text)?;
    }
    Ok(CommandStatus::FAILURE)
}

fn report_missing_files(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    files: [(&String, Result<Bytes, FileError>); 2],
) -> Result<CommandStatus, InterpretError> {
    for (name, content) in files {
        if let Err(error) = content
            && !options.has("s")
        {
            call.complain(format!("{name}: {error}"))?;
        }
    }
    Ok(CommandStatus::USAGE)
}

/// Reports whether two files differ. The line diff is not computed, so a call that does not discard
/// it is rejected as unsupported.
pub(super) fn diff(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "abBNqsU:uwZ",
        long: &[
            ("brief", 'q', Takes::Nothing),
            ("new-file", 'N', Takes::Nothing),
            ("report-identical-files", 's', Takes::Nothing),
            ("text", 'a', Takes::Nothing),
            ("unified", 'u', Takes::Maybe),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let [first, second] = options.operands.as_slice() else {
        return Err(call.unknown_argument("other than two files"));
    };
    let read = |call: &mut Invocation<'_>, name: &str| {
        Ok(match call.read(name)? {
            Err(FileError::NotFound) if options.has("N") => Ok(Bytes::new()),
            other => other,
        })
    };
    let (one, two) = match (read(call, first)?, read(call, second)?) {
        (Ok(one), Ok(two)) => (one, two),
        (one, two) => return report_missing_files(call, &options, [(first, one), (second, two)]),
    };
    let [one, two] = [one, two].map(|bytes| {
        let lowered = options.has("i").then(|| bytes.to_ascii_lowercase().into());
        lowered.unwrap_or(bytes)
    });
    let blanks_count = !options.has("bBwZ");
    let plain = |bytes: &Bytes| -> Vec<String> {
        decode(bytes)
            .lines()
            .map(|line| line.split_whitespace().collect())
            .collect()
    };
    if one == two || (!blanks_count && plain(&one) == plain(&two)) {
        if options.has("s") {
            call.print(&format!("Files {first} and {second} are identical\n"))?;
        }
        return Ok(CommandStatus::SUCCESS);
    }
    if options.has("q") {
        call.print(&format!("Files {first} and {second} differ\n"))?;
    } else if call
        .process
        .streams
        .get(1)
        .is_some_and(|output| !output.is_null())
    {
        return Err(call.unknown_argument("the lines in which files differ"));
    }
    Ok(CommandStatus::FAILURE)
}

/// Implements md5sum, sha1sum, sha224sum, sha256sum, sha384sum and sha512sum, selected by command
/// name.
pub(super) fn run_checksum_command(
    call: &mut Invocation<'_>,
) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "bctwz",
        long: &[
            ("binary", 'b', Takes::Nothing),
            ("check", 'c', Takes::Nothing),
            ("quiet", 'q', Takes::Nothing),
            ("status", 'S', Takes::Nothing),
            ("strict", 't', Takes::Nothing),
            ("text", 't', Takes::Nothing),
            ("zero", 'z', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let name = call.name.to_owned();
    if options.has("c") {
        return verify_checksums(call, &options, &name);
    }
    let mark = if options.has("b") { '*' } else { ' ' };
    each_file(call, &options.operands, |call, file, content| {
        // A common way to invent a password, but the clock of a build is fixed.
        let time = call.world.printed_time.as_deref();
        if time.is_some_and(|time| time.as_bytes() == content.trim_ascii_end()) {
            randomness::refuse_value(call.world, &call.process.at, &format!("date | {name}"))?;
        }
        let sum = compute_digest(&name, &content);
        call.print(&format!("{sum} {mark}{file}\n"))
    })
}

fn verify_checksums(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    name: &str,
) -> Result<CommandStatus, InterpretError> {
    let mut good = true;
    let status = each_file(call, &options.operands, |call, _, content| {
        for line in decode(&content).lines() {
            call.step(1)?;
            let Some((sum, file)) = line.split_once(' ') else {
                continue;
            };
            let file = &file[file.len().min(1)..];
            let matches = match call.read(file)? {
                Ok(content) => compute_digest(name, &content) == sum.to_ascii_lowercase(),
                Err(_) => false,
            };
            good &= matches;
            let result = if matches { "OK" } else { "FAILED" };
            if !(options.has("S") || matches && options.has("q")) {
                call.print(&format!("{file}: {result}\n"))?;
            }
        }
        Ok(())
    })?;
    Ok(if status.success() {
        CommandStatus::of(good)
    } else {
        status
    })
}

fn compute_digest(name: &str, content: &[u8]) -> String {
    use sha2::Digest as _;
    match name {
        "md5sum" | "md5sum.textutils" => hex::encode(md5::Md5::digest(content)),
        "sha1sum" => hex::encode(sha1::Sha1::digest(content)),
        "sha224sum" => hex::encode(sha2::Sha224::digest(content)),
        "sha384sum" => hex::encode(sha2::Sha384::digest(content)),
        "sha512sum" => hex::encode(sha2::Sha512::digest(content)),
        _ => hex::encode(sha2::Sha256::digest(content)),
    }
}
