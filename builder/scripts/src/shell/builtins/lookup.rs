//! The table of builtins, and the builtins for name lookup (command, type, alias).

use super::super::state::{Flow, Shell, Unwind};
use super::{control, options, read, variables};
use crate::CommandStatus;

const KEYWORDS: [&str; 15] = [
    "!", "case", "do", "done", "elif", "else", "esac", "fi", "for", "if", "then", "until", "while",
    "{", "}",
];

/// The implementation of a builtin. The flag is `tested`, which is true if the caller checks the
/// exit status.
pub(in crate::shell) type BuiltinFn = fn(&mut Shell<'_>, &[String], bool) -> Flow;

#[derive(Clone, Copy)]
pub(in crate::shell) enum Builtin {
    /// A special builtin. Its errors are fatal, and assignments that precede it persist.
    Special(BuiltinFn),
    Regular(BuiltinFn),
}

pub(in crate::shell) fn find_builtin(name: &str) -> Option<Builtin> {
    use Builtin::{Regular, Special};
    Some(match name {
        "." | "source" => Special(control::source),
        ":" => Special(|_, _, _| Ok(CommandStatus::SUCCESS)),
        "break" => Special(control::break_loop),
        "continue" => Special(control::continue_loop),
        "eval" => Special(control::eval),
        "exec" => Special(control::exec),
        "exit" => Special(control::exit),
        "export" => Special(variables::export),
        "readonly" => Special(variables::readonly),
        "return" => Special(control::return_from),
        "set" => Special(options::set),
        "shift" => Special(variables::shift),
        "times" => Special(options::times),
        "trap" => Special(control::trap),
        "unset" => Special(variables::unset),
        "[" => Regular(|shell, arguments, _| shell.run_registered("[", arguments)),
        "echo" => Regular(|shell, arguments, _| shell.run_registered("echo", arguments)),
        "false" => Regular(|_, _, _| Ok(CommandStatus::FAILURE)),
        "printf" => Regular(|shell, arguments, _| shell.run_registered("printf", arguments)),
        "test" => Regular(|shell, arguments, _| shell.run_registered("test", arguments)),
        "true" => Regular(|_, _, _| Ok(CommandStatus::SUCCESS)),
        "cd" | "chdir" => Regular(options::change_directory),
        "command" => Regular(command),
        "declare" | "typeset" | "local" => Regular(variables::local),
        "getopts" => Regular(read::getopts),
        // No-ops, since there is no hash table, job control or resource limit to manage.
        "bg" | "fg" | "hash" | "jobs" | "shopt" | "ulimit" | "wait" => {
            Regular(|_, _, _| Ok(CommandStatus::SUCCESS))
        }
        "alias" | "unalias" => Regular(alias),
        "kill" => Regular(options::kill),
        "pwd" => Regular(options::print_directory),
        "read" => Regular(read::read),
        "type" => Regular(describe_commands),
        "umask" => Regular(options::umask),
        _ => return None,
    })
}

/// Implements `command`, which bypasses functions and makes errors in special builtins non-fatal.
/// With `-v` or `-V`, it prints what would run instead.
fn command(shell: &mut Shell<'_>, arguments: &[String], tested: bool) -> Flow {
    let mut words = arguments;
    let mut tell = None;
    while let Some((first, rest)) = words.split_first() {
        match first.as_str() {
            "-p" => {}
            "-v" | "-pv" => tell = Some(false),
            "-V" => tell = Some(true),
            "--" => {
                words = rest;
                break;
            }
            _ => break,
        }
        words = rest;
    }
    if let Some(verbose) = tell {
        return describe_all(shell, words, verbose, CommandStatus::NOT_FOUND);
    }
    let Some((name, rest)) = words.split_first() else {
        return Ok(CommandStatus::SUCCESS);
    };
    let flow = match find_builtin(name) {
        Some(Builtin::Special(run) | Builtin::Regular(run)) => run(shell, rest, tested),
        None => shell.run_program(words),
    };
    match flow {
        Err(Unwind::Error(status)) => Ok(status),
        flow => flow,
    }
}

fn describe_commands(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    if arguments
        .first()
        .is_some_and(|first| first.starts_with('-'))
    {
        let words: Vec<String> = arguments
            .iter()
            .filter(|word| !word.starts_with('-'))
            .cloned()
            .collect();
        return describe_all(shell, &words, false, CommandStatus::NOT_FOUND);
    }
    describe_all(shell, arguments, true, CommandStatus::NOT_FOUND)
}

fn describe_all(
    shell: &mut Shell<'_>,
    names: &[String],
    verbose: bool,
    missing: CommandStatus,
) -> Flow {
    let mut status = CommandStatus::SUCCESS;
    for name in names {
        let text = match look_up_command(shell, name) {
            Some(LookupResult::Keyword) if verbose => format!("{name} is a shell keyword"),
            Some(LookupResult::Function) if verbose => format!("{name} is a shell function"),
            Some(LookupResult::Special) if verbose => format!("{name} is a special shell builtin"),
            Some(LookupResult::Builtin) if verbose => format!("{name} is a shell builtin"),
            Some(LookupResult::Program(path)) if verbose => format!("{name} is {path}"),
            Some(LookupResult::Program(path)) => path,
            Some(_) => name.clone(),
            None => {
                status = missing;
                if verbose {
                    shell.write(2, &format!("{name}: not found\n"))?;
                }
                continue;
            }
        };
        shell.write(1, &format!("{text}\n"))?;
    }
    Ok(status)
}

enum LookupResult {
    Keyword,
    Function,
    Special,
    Builtin,
    Program(String),
}

fn look_up_command(shell: &mut Shell<'_>, name: &str) -> Option<LookupResult> {
    if KEYWORDS.contains(&name) {
        return Some(LookupResult::Keyword);
    }
    if shell.functions.contains_key(name) {
        return Some(LookupResult::Function);
    }
    match find_builtin(name) {
        Some(Builtin::Special(_)) => return Some(LookupResult::Special),
        Some(Builtin::Regular(_)) => return Some(LookupResult::Builtin),
        None => {}
    }
    let found = shell
        .interpreter
        .find_command(shell.world, &shell.process, name)?;
    Some(LookupResult::Program(found.path(name)))
}

/// Implements `alias NAME=TEXT` by defining a function that runs `TEXT` with its arguments
/// appended. `TEXT` must therefore be a complete command.
fn alias(shell: &mut Shell<'_>, arguments: &[String], tested: bool) -> Flow {
    let mut status = CommandStatus::SUCCESS;
    for argument in arguments {
        let line = shell.process.at.line;
        let defined = match argument.split_once('=') {
            Some((name, text)) => {
                let function = format!("{name}() {{ {text} \"$@\"\n}}\n");
                shell.try_run_source(&function, line, tested)?.is_ok()
            }
            None => shell.functions.contains_key(argument),
        };
        if !defined {
            status = CommandStatus::FAILURE;
        }
    }
    Ok(status)
}
