//! Control flow builtins: break, continue, return, exit, exec, eval, `.` and trap.

use super::super::run::uninterpretable_error;
use super::super::state::{Flow, Shell, Unwind};
use crate::syntax::Dialect;
use crate::{CommandStatus, RefusalReason};

/// Parses a count or status argument. A non-numeric argument is a fatal error.
fn parse_number(shell: &mut Shell<'_>, text: &str) -> Result<u32, Unwind> {
    match text.parse() {
        Ok(number) => Ok(number),
        Err(_) => shell.fail(&format!("Illegal number: {text}")),
    }
}

fn parse_status(shell: &mut Shell<'_>, arguments: &[String]) -> Flow {
    match arguments.first() {
        None => Ok(shell.status),
        Some(text) => {
            let number = parse_number(shell, text)?;
            Ok(CommandStatus(
                u8::try_from(number & 0xff).unwrap_or(u8::MAX),
            ))
        }
    }
}

fn parse_loop_count(shell: &mut Shell<'_>, arguments: &[String]) -> Result<u32, Unwind> {
    let wanted = match arguments.first() {
        None => 1,
        Some(text) => parse_number(shell, text)?,
    };
    if wanted == 0 {
        return shell.fail("Illegal number: 0");
    }
    Ok(wanted.min(shell.loops))
}

pub(super) fn break_loop(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    match parse_loop_count(shell, arguments)? {
        0 => Ok(CommandStatus::SUCCESS),
        count => Err(Unwind::Break(count)),
    }
}

pub(super) fn continue_loop(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    match parse_loop_count(shell, arguments)? {
        0 => Ok(CommandStatus::SUCCESS),
        count => Err(Unwind::Continue(count)),
    }
}

pub(super) fn return_from(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    Err(Unwind::Return(parse_status(shell, arguments)?))
}

pub(super) fn exit(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    Err(Unwind::Exit(parse_status(shell, arguments)?))
}

pub(super) fn exec(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    if arguments.is_empty() {
        return Ok(CommandStatus::SUCCESS);
    }
    // `exec` replaces the shell, so the exit trap never runs.
    let status = shell.run_program(arguments)?;
    shell.exit_trap = None;
    Err(Unwind::Exit(status))
}

pub(super) fn eval(shell: &mut Shell<'_>, arguments: &[String], tested: bool) -> Flow {
    let text = arguments.join(" ");
    let line = shell.process.at.line;
    match shell.run_nested(|shell| shell.try_run_source(&text, line, tested))? {
        Ok(status) => Ok(status),
        Err(error) => shell.fail(&error.to_string()),
    }
}

/// Implements `.`, which runs a file from the tree in the current shell. A name without a slash is
/// looked up on `PATH`.
pub(super) fn source(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let Some((name, rest)) = arguments.split_first() else {
        return Ok(CommandStatus::SUCCESS);
    };
    let path = if name.contains('/') {
        Some(shell.process.absolute(name))
    } else {
        in_path(shell, name)
    };
    let Some(path) = path else {
        return shell.fail(&format!(".: {name}: not found"));
    };
    let real = shell
        .world
        .files
        .canonical(&path)
        .unwrap_or_else(|_| path.clone());
    if let Some(run) = shell.interpreter.registry.sourced(&real) {
        let interpreter = shell.interpreter;
        let (world, process) = (&mut *shell.world, &mut shell.process);
        return Ok(interpreter.invoke(world, process, run, name, rest)?);
    }
    let content = match shell.world.files.read(&path) {
        Ok(content) => content,
        Err(_) => return shell.fail(&format!(".: cannot open {name}: No such file")),
    };
    let text = crate::decode(&content).into_owned();
    let outer = shell.process.at.clone();
    let positional = (shell.dialect == Dialect::Bash && !rest.is_empty())
        .then(|| std::mem::replace(&mut shell.positional, rest.to_vec()));
    shell.process.at.script.name = real;
    let loops = std::mem::take(&mut shell.loops);
    let flow = shell.run_nested(|shell| shell.run_source(&text, 1, false));
    shell.loops = loops;
    shell.process.at = outer;
    if let Some(positional) = positional {
        shell.positional = positional;
    }
    match flow {
        Err(Unwind::Return(status)) => Ok(status),
        flow => flow,
    }
}

fn in_path(shell: &mut Shell<'_>, name: &str) -> Option<String> {
    let path = shell
        .process
        .variables
        .get("PATH")
        .unwrap_or_default()
        .to_owned();
    path.split(':')
        .map(|directory| format!("{directory}/{name}"))
        .find(|candidate| shell.world.files.exists(candidate))
}

/// Implements `trap`. There are no signals here, so only the exit trap can run.
pub(super) fn trap(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let arguments = match arguments.first().map(String::as_str) {
        Some("--") => &arguments[1..],
        Some("-l" | "-p") => {
            let command = format!("trap {}", arguments.join(" "));
            let reason = RefusalReason::Impossible("signals are not supported".to_owned());
            return Err(uninterpretable_error(&shell.process.at, command, reason).into());
        }
        _ => arguments,
    };
    let (action, conditions) = match arguments {
        [] => {
            if let Some(action) = shell.exit_trap.clone() {
                let action = action.replace('\'', "'\"'\"'");
                shell.write(1, &format!("trap -- '{action}' EXIT\n"))?;
            }
            return Ok(CommandStatus::SUCCESS);
        }
        [only] => (None, std::slice::from_ref(only)),
        [first, ..] if first.parse::<u32>().is_ok() => (None, arguments),
        [first, rest @ ..] if first == "-" => (None, rest),
        [first, rest @ ..] => (Some(first.clone()), rest),
    };
    for condition in conditions {
        match condition.to_ascii_uppercase().as_str() {
            "EXIT" | "0" => shell.exit_trap.clone_from(&action),
            _ if is_signal(condition) => {}
            _ => {
                shell.complain(&format!("trap: {condition}: bad trap"))?;
                return Ok(CommandStatus::FAILURE);
            }
        }
    }
    Ok(CommandStatus::SUCCESS)
}

fn is_signal(text: &str) -> bool {
    const NAMES: [&str; 29] = [
        "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2",
        "PIPE", "ALRM", "TERM", "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG", "XCPU",
        "XFSZ", "VTALRM", "PROF", "WINCH", "IO", "SYS",
    ];
    let upper = text.to_ascii_uppercase();
    let name = upper.trim_prefix("SIG");
    NAMES.contains(&name)
        || matches!(name, "ERR" | "DEBUG" | "RETURN")
        || text.parse::<u32>().is_ok_and(|number| number <= 64)
}
