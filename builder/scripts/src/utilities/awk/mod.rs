//! awk(1), following POSIX and mawk(1). Like mawk, it counts bytes. Piping to or from commands is not
//! supported, and `for (key in array)` takes the keys in sorted order, where POSIX leaves it open.

mod execute;
mod format;
mod lexer;
mod parse;
mod program;
mod value;

use super::escapes::split_into_bytes;
use crate::{CommandStatus, InterpretError, Invocation, decode};
use execute::AwkInterpreter;

/// Runs an awk program over the records of its input files.
pub(super) fn awk(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut words = call.arguments.iter();
    let mut program: Option<String> = None;
    let mut assignments = Vec::new();
    let mut operands: Vec<String> = Vec::new();
    while let Some(word) = words.next() {
        let mut value = |prefix: &str| {
            if word.len() > prefix.len() {
                Some(word[prefix.len()..].to_owned())
            } else {
                words.next().cloned()
            }
        };
        if word == "--" {
            operands.extend(words.by_ref().cloned());
        } else if word.starts_with("-F") {
            let separator = value("-F").unwrap_or_default();
            assignments.push(format!("FS={separator}"));
        } else if word.starts_with("-v") {
            assignments.extend(value("-v"));
        } else if word.starts_with("-f") {
            let file = value("-f").unwrap_or_default();
            match call.read(&file)? {
                Ok(content) => {
                    let text = program.get_or_insert_default();
                    text.push_str(&decode(&content));
                    text.push('\n');
                }
                Err(error) => {
                    call.complain(format!("cannot open {file}: {error}"))?;
                    return Ok(CommandStatus::USAGE);
                }
            }
        } else if word.len() > 1 && word.starts_with('-') {
            return Err(call.unknown_argument(word));
        } else {
            operands.push(word.clone());
            operands.extend(words.by_ref().cloned());
        }
    }
    let program = match program {
        Some(program) => program,
        None if operands.is_empty() => {
            call.complain("no program")?;
            return Ok(CommandStatus::USAGE);
        }
        None => operands.remove(0),
    };
    let program = match parse::parse_program(&split_into_bytes(&program)) {
        Ok(program) => program,
        Err(message) => return Err(call.unknown_argument(&message)),
    };
    let mut machine = AwkInterpreter::new(&program, &operands, &call.process.variables);
    for assignment in &assignments {
        machine.assign_argument(assignment);
    }
    let status = machine.run(call)?;
    machine.flush(call)?;
    Ok(status)
}
