//! true(1), false(1), echo(1), printf(1), yes(1).

use super::escapes::{EscapeSyntax, expand_escapes};
use crate::{CommandStatus, InterpretError, Invocation};

pub(super) fn succeed(_: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn fail(_: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    Ok(CommandStatus::FAILURE)
}

/// Prints its arguments like dash's builtin: `-n` is the only option, and escapes are always
/// expanded.
pub(super) fn echo(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let (newline, words) = match call.arguments.split_first() {
        Some((first, rest)) if first == "-n" => (false, rest),
        _ => (true, call.arguments),
    };
    let mut text = String::new();
    if expand_escapes(&words.join(" "), EscapeSyntax::Echo, &mut text) && newline {
        text.push('\n');
    }
    Ok(CommandStatus::of(call.try_print(&text)?.is_ok()))
}

/// Prints a line repeatedly. The output is cut off at about 64 KiB, because pipes are buffered and
/// readers need only the start.
pub(super) fn yes(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let line = match call.arguments {
        [] => "y\n".to_owned(),
        words => words.join(" ") + "\n",
    };
    const OUTPUT_LIMIT: usize = 1 << 16;
    let text = line.repeat(OUTPUT_LIMIT / line.len() + 1);
    call.print(&text)?;
    Ok(CommandStatus::SUCCESS)
}

/// Prints its arguments according to a format string.
pub(super) fn printf(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let arguments = match call.arguments {
        [first, rest @ ..] if first == "--" => rest,
        all => all,
    };
    let is_option = |word: &String| word.len() > 1 && word.starts_with('-') && word != "--";
    if let Some(option) = call.arguments.first().filter(|word| *word == "-v") {
        return Err(call.unknown_argument(option));
    }
    let has_option = call.arguments.first().is_some_and(is_option);
    let Some((format, arguments)) = arguments.split_first().filter(|_| !has_option) else {
        call.complain("usage: printf format [arg ...]")?;
        return Ok(CommandStatus::USAGE);
    };
    let mut printer = super::printf::FormatPrinter::new(arguments);
    loop {
        call.step(1)?;
        let more = printer.print(format);
        let written = call.try_print(&printer.take())?;
        if written.is_err() {
            return Ok(CommandStatus::FAILURE);
        }
        if !more {
            break;
        }
    }
    for message in printer.complaints() {
        call.complain(message)?;
    }
    if printer.has_invalid_format {
        return Ok(CommandStatus::USAGE);
    }
    Ok(CommandStatus::of(printer.complaints().is_empty()))
}
