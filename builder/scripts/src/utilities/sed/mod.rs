//! GNU sed(1), without its rarest commands and flags. `w` can write only to files in the tree.

mod execute;
mod parse;
mod program;
mod replacement;

use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::{CommandStatus, Follow, InterpretError, Invocation, decode, encode};
use execute::{SedInterpreter, SedSettings};

/// Runs a sed script over the input lines.
pub(super) fn sed(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "e:Ef:i::l:nrsuz",
        long: &[
            ("expression", 'e', Takes::Value),
            ("file", 'f', Takes::Value),
            ("in-place", 'i', Takes::Maybe),
            ("null-data", 'z', Takes::Nothing),
            ("quiet", 'n', Takes::Nothing),
            ("regexp-extended", 'E', Takes::Nothing),
            ("separate", 's', Takes::Nothing),
            ("silent", 'n', Takes::Nothing),
            ("unbuffered", 'u', Takes::Nothing),
        ],
        anywhere: true,
    };
    let mut options = ParsedOptions::read(call, &GRAMMAR)?;
    let Some(script) = read_script(call, &mut options)? else {
        return Ok(CommandStatus::FAILURE);
    };
    let parsed = match parse::parse_script(&script, options.has("Er")) {
        Ok(parsed) => parsed,
        Err(error) => return error.report(call, CommandStatus::FAILURE),
    };
    let settings = SedSettings {
        quiet: options.has("n") || script.lines().next() == Some("#n"),
        is_in_place: options.has("i"),
        end: if options.has("z") { '\0' } else { '\n' },
    };
    execute::create_output_files(call, &parsed)?;
    if options.has("i") && options.operands.is_empty() {
        call.complain("no input files")?;
        return Ok(CommandStatus::FAILURE);
    } else if options.has("i") {
        return edit_in_place(call, &options, &parsed, settings);
    }
    let mut status = CommandStatus::SUCCESS;
    let mut inputs = Vec::new();
    let own_input = ["-".to_owned()];
    let operands = if options.operands.is_empty() {
        &own_input[..]
    } else {
        &options.operands
    };
    for operand in operands {
        match call.read(operand)? {
            Ok(content) => inputs.push(decode(&content).into_owned()),
            Err(error) => {
                call.complain(format!("can't read {operand}: {error}"))?;
                status = CommandStatus::USAGE;
            }
        }
    }
    let mut machine = SedInterpreter::new(&parsed, settings);
    for group in inputs.chunks(if options.has("s") { 1 } else { usize::MAX }) {
        let ended = machine.run(call, group)?;
        call.print(&machine.take_output())?;
        if ended.is_some() && !status.success() {
            return Err(call.unknown_argument("q with a missing file"));
        } else if let Some(code) = ended {
            return Ok(code);
        }
    }
    Ok(status)
}

/// Returns the script from `-e`, `-f` or the first operand.
fn read_script(
    call: &mut Invocation<'_>,
    options: &mut ParsedOptions,
) -> Result<Option<String>, InterpretError> {
    if !options.has("ef") {
        if options.operands.is_empty() {
            call.complain("no script")?;
            return Ok(None);
        }
        return Ok(Some(options.operands.remove(0)));
    }
    if options.has("f") && options.last_of("ef") == Some('e') {
        return Err(call.unknown_argument("-e after -f"));
    }
    let mut pieces: Vec<String> = options.values('e').map(str::to_owned).collect();
    for file in options.values('f').map(str::to_owned).collect::<Vec<_>>() {
        match call.read(&file)? {
            Ok(content) => pieces.push(decode(&content).trim_end_matches('\n').to_owned()),
            Err(error) => {
                call.complain(format!("couldn't open file {file}: {error}"))?;
                return Ok(None);
            }
        }
    }
    Ok(Some(pieces.join("\n")))
}

/// Edits each file in place. If a suffix is given, the original is kept as a backup.
fn edit_in_place(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    parsed: &program::SedScript,
    settings: SedSettings,
) -> Result<CommandStatus, InterpretError> {
    let mut status = CommandStatus::SUCCESS;
    for operand in &options.operands {
        call.step(1)?;
        let mut path = call.process.absolute(operand);
        if options.has("F") {
            path = call.world.files.canonical(&path).unwrap_or(path);
        }
        let entry = call.world.files.stat(&path, Follow::No);
        let (entry, content) = match (entry, call.read(operand)?) {
            (Ok(entry), Ok(content)) => (entry, content),
            (Err(error), _) | (_, Err(error)) => {
                call.complain(format!("can't read {operand}: {error}"))?;
                status = CommandStatus::USAGE;
                continue;
            }
        };
        let input = [decode(&content).into_owned()];
        let mut machine = SedInterpreter::new(parsed, settings);
        let ended = machine.run(call, &input)?;
        let output = encode(&machine.take_output()).into_owned();
        call.charge(output.len())?;
        if let Some(suffix) = options.value('i') {
            let kept = if suffix.contains('*') {
                suffix.replace('*', operand)
            } else if options.has("F") {
                format!("{path}{suffix}")
            } else {
                format!("{operand}{suffix}")
            };
            let kept = call.process.absolute(&kept);
            call.world.files.unlink(&kept).ok();
            call.world.files.create(&kept, entry.clone()).ok();
        }
        // sed renames a new file over the old one, so a symlink becomes a regular file.
        let meta = call
            .world
            .files
            .stat(&path, Follow::Yes)
            .map(|entry| entry.meta);
        let written = call
            .world
            .files
            .unlink(&path)
            .and_then(|()| call.world.files.write(&path, output, 0o644))
            .and_then(|()| {
                let now = call.world.now;
                call.world.files.change(&path, Follow::No, |own| {
                    *own = meta.unwrap_or(entry.meta);
                    own.mtime = now;
                })
            });
        if let Err(error) = written {
            call.complain(format!("couldn't open file {operand}: {error}"))?;
            return Ok(CommandStatus(4));
        }
        if let Some(code) = ended {
            return Ok(code);
        }
    }
    Ok(status)
}
