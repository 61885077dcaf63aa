//! Commands that run or locate other commands: env(1), nice(1), nohup(1), timeout(1),
//! run-parts(8) and which(1).

use super::options::{OptionGrammar, ParsedOptions, Takes};
use super::regexes::{RegexSyntax, compile_regex};
use crate::{CommandStatus, Follow, InterpretError, Invocation};
use imgbuild_base::Kind;

/// Runs a command in a modified environment, or prints the environment.
pub(super) fn env(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "0iu:C:",
        long: &[
            ("chdir", 'C', Takes::Value),
            ("ignore-environment", 'i', Takes::Nothing),
            ("null", '0', Takes::Nothing),
            ("unset", 'u', Takes::Value),
        ],
        anywhere: false,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let mut child = call.process.child();
    if let Some(directory) = options.value('C') {
        child.directory = child.absolute(directory);
    }
    let mut operands = options.operands.as_slice();
    let mut clear = options.has("i");
    if operands.first().is_some_and(|word| word == "-") {
        clear = true;
        operands = &operands[1..];
    }
    if clear {
        child.variables = crate::Variables::default();
    }
    for name in options.values('u') {
        child.variables.unset(name);
    }
    while let Some((name, value)) = operands.first().and_then(|word| word.split_once('=')) {
        child.variables.set(name, value);
        child.variables.export(name);
        operands = &operands[1..];
    }
    if operands.is_empty() {
        let end = if options.has("0") { '\0' } else { '\n' };
        let text: String = child
            .variables
            .iter()
            .map(|(name, variable)| {
                format!(
                    "{name}={}{end}",
                    variable.value.as_deref().unwrap_or_default()
                )
            })
            .collect();
        call.print(&text)?;
        return Ok(CommandStatus::SUCCESS);
    }
    call.launcher.launch(call.world, &mut child, operands)
}

/// Implements `printenv NAME...`.
pub(super) fn printenv(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if call.arguments.is_empty() {
        return env(call);
    }
    let variables = call.process.variables.exported();
    let mut good = true;
    for name in call.arguments {
        match variables.get(name) {
            Some(value) => call.print(&format!("{value}\n"))?,
            None => good = false,
        }
    }
    Ok(CommandStatus::of(good))
}

/// Skips a wrapper's options and its first `operands` operands, then runs the remaining arguments
/// as a command.
fn launch_after(
    call: &mut Invocation<'_>,
    with_value: &str,
    operands: usize,
) -> Result<CommandStatus, InterpretError> {
    let mut words = call.arguments;
    while let Some(first) = words.first().filter(|word| word.starts_with('-')) {
        words = &words[1..];
        let takes_next = first.len() == 2 && with_value.contains(&first[1..]);
        if takes_next && !words.is_empty() {
            words = &words[1..];
        }
    }
    let words = words.get(operands..).unwrap_or_default();
    if words.is_empty() {
        Ok(CommandStatus::SUCCESS)
    } else {
        call.launch(words)
    }
}

/// Runs a command, ignoring the priority.
pub(super) fn nice(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    launch_after(call, "ncp", 0)
}

/// Runs a command directly, since there are no signals or sessions.
pub(super) fn nohup(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    launch_after(call, "", 0)
}

/// Runs a command, ignoring the timeout because no time passes.
pub(super) fn timeout(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    launch_after(call, "ks", 1)
}

/// Runs the programs in a directory, sorted by name.
pub(super) fn run_parts(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const GRAMMAR: OptionGrammar = OptionGrammar {
        short: "a:u:v",
        long: &[
            ("arg", 'a', Takes::Value),
            ("exit-on-error", 'e', Takes::Nothing),
            ("list", 'l', Takes::Nothing),
            ("lsbsysinit", 'b', Takes::Nothing),
            ("report", 'v', Takes::Nothing),
            ("test", 't', Takes::Nothing),
            ("umask", 'u', Takes::Value),
            ("verbose", 'v', Takes::Nothing),
        ],
        anywhere: true,
    };
    let options = ParsedOptions::read(call, &GRAMMAR)?;
    let Some(directory) = options.operands.first().cloned() else {
        call.complain("missing operand")?;
        return Ok(CommandStatus::FAILURE);
    };
    let path = call.process.absolute(&directory);
    let mut names = match call.world.files.list(&path) {
        Ok(names) => names,
        Err(error) => {
            call.complain(format!("failed to open directory {directory}: {error}"))?;
            return Ok(CommandStatus::FAILURE);
        }
    };
    let plain = |char: char| char.is_ascii_alphanumeric() || matches!(char, '_' | '-');
    let mut status = CommandStatus::SUCCESS;
    let regex = options
        .value('R')
        .map(|it| compile_regex(it, RegexSyntax::Extended, false));
    let regex = regex
        .transpose()
        .map_err(|why| call.unknown_argument(&why.to_string()))?;
    names.retain(|name| match &regex {
        Some(regex) => regex.is_match(name),
        None => name.chars().all(plain),
    });
    if options.has("r") {
        names.reverse();
    }
    for name in names {
        call.step(1)?;
        let program = format!("{directory}/{name}");
        let entry = call
            .world
            .files
            .stat(&call.process.absolute(&program), Follow::Yes);
        let Ok(entry) = entry else {
            continue;
        };
        if !matches!(entry.kind, Kind::File(_)) {
            continue;
        }
        if options.has("l") || (options.has("t") && entry.meta.mode & 0o111 != 0) {
            call.print(&format!("{program}\n"))?;
        } else if entry.meta.mode & 0o111 != 0 {
            let mut words = vec![program];
            words.extend(options.values('a').map(str::to_owned));
            if !call.launch(&words)?.success() {
                status = CommandStatus::FAILURE;
                if options.has("e") {
                    break;
                }
            }
        }
    }
    Ok(status)
}

/// Prints the path of each command.
pub(super) fn which(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut good = true;
    let names: Vec<&String> = call
        .arguments
        .iter()
        .filter(|word| !word.starts_with('-'))
        .collect();
    let silent = call.arguments.iter().any(|word| word == "-s");
    for name in &names {
        match call.launcher.locate(call.world, call.process, name) {
            Some(path) if !silent => call.print(&format!("{path}\n"))?,
            Some(_) => {}
            None => good = false,
        }
    }
    Ok(CommandStatus::of(good && !names.is_empty()))
}
