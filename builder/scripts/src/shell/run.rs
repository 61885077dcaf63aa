//! The entry point for running a script, with its input and result types.

use super::interpreter::Interpreter;
use super::state::{Shell, ShellOptions, Unwind};
use crate::syntax::{Dialect, ScriptParser, SyntaxError};
use crate::{
    CommandStatus, InterpretError, Launcher, Process, RefusalReason, Script, ScriptLine, Stream,
    Streams, Uninterpretable, World, decode,
};
use bytes::Bytes;
use std::collections::BTreeMap;

/// Stack size of the interpreter thread. It fits the deepest nesting that [`crate::ScriptLimits`]
/// allows.
const STACK: usize = 512 << 20;

/// A script invocation.
#[derive(Clone, Debug)]
pub struct Call<'a> {
    /// Identifies the script in error messages.
    pub script: Script,
    pub source: &'a [u8],
    /// Positional parameters, starting at `$1`.
    pub arguments: &'a [String],
    /// Environment variables in addition to PATH, HOME and the locale.
    pub environment: &'a [(String, String)],
    pub input: Bytes,
}

/// The result of a script that ran to completion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScriptOutcome {
    pub status: CommandStatus,
    /// Captured stdout.
    pub output: Vec<u8>,
    /// Captured stderr.
    pub errors: Vec<u8>,
}

impl Interpreter {
    /// Runs a script against `world`. Each call starts with a fresh [`crate::Budget`].
    ///
    /// # Errors
    /// Returns [`InterpretError`] if the script uses something that imgbuild does not support or
    /// exceeds its limits. Changes made up to that point remain in `world`.
    pub fn run(&self, world: &mut World, call: &Call<'_>) -> Result<ScriptOutcome, InterpretError> {
        world.budget = crate::Budget::new(world.budget.limits());
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().stack_size(STACK);
            let running = thread.spawn_scoped(scope, || self.run_here(world, call));
            match running.map(std::thread::ScopedJoinHandle::join) {
                Ok(Ok(result)) => result,
                Ok(Err(panic)) => std::panic::resume_unwind(panic),
                Err(error) => Err(uninterpretable_error(
                    &ScriptLine {
                        script: call.script.clone(),
                        line: 1,
                    },
                    call.script.to_string(),
                    RefusalReason::Impossible(format!("cannot start a thread: {error}")),
                )),
            }
        })
    }

    fn run_here(
        &self,
        world: &mut World,
        call: &Call<'_>,
    ) -> Result<ScriptOutcome, InterpretError> {
        let (output, errors) = (Stream::log(), Stream::log());
        let input = Stream::reader(call.input.clone());
        let at = ScriptLine {
            script: call.script.clone(),
            line: 1,
        };
        let streams = Streams::new(input, output.clone(), errors.clone());
        let mut process = Process::new(at, streams);
        for (name, value) in call.environment {
            process.variables.set(name, value.as_str());
            process.variables.export(name);
        }
        let status = self.run_script(
            world,
            process,
            &call.script.name,
            TextOrigin::Script(call.source),
            call.arguments,
            "",
        )?;
        Ok(ScriptOutcome {
            status,
            output: output.take(),
            errors: errors.take(),
        })
    }

    /// Runs a script in a new shell.
    pub(super) fn run_script(
        &self,
        world: &mut World,
        process: Process,
        name: &str,
        text: TextOrigin<'_>,
        arguments: &[String],
        more_options: &str,
    ) -> Result<CommandStatus, InterpretError> {
        let (TextOrigin::Script(source) | TextOrigin::Command(source)) = text;
        let source = decode(source);
        let first = source.lines().next().unwrap_or_default();
        let (dialect, mut options) = parse_shebang(first);
        options.push_str(more_options);
        let mut shell = Shell {
            interpreter: self,
            world,
            process,
            dialect,
            name: name.to_owned(),
            positional: arguments.to_vec(),
            functions: BTreeMap::new(),
            arrays: BTreeMap::new(),
            options: ShellOptions::default(),
            status: CommandStatus::SUCCESS,
            substituted: None,
            background: None,
            locals: Vec::new(),
            loops: 0,
            exit_trap: None,
            option_offset: 0,
        };
        for (name, value) in [("IFS", " \t\n"), ("OPTIND", "1"), ("PS4", "+ ")] {
            shell.process.variables.set(name, value);
        }
        let directory = shell.process.directory.clone();
        shell.process.variables.set("PWD", directory);
        for option in options.chars() {
            shell.options.set(option, true);
        }
        let flow = shell.run_nested(|shell| match text {
            TextOrigin::Script(_) => shell.run_source(&source, 1, false),
            TextOrigin::Command(_) => match shell.try_run_source(&source, 1, false)? {
                Ok(status) => Ok(status),
                Err(error) => shell.fail(&error.to_string()),
            },
        });
        shell.finish(flow)
    }
}

/// The origin of shell source. A syntax error in a package's file aborts interpretation, whereas
/// one in an `sh -c` argument is an ordinary failure in the calling script.
#[derive(Clone, Copy)]
pub(super) enum TextOrigin<'a> {
    Script(&'a [u8]),
    Command(&'a [u8]),
}

/// Parses the dialect and shell options from a shebang line.
fn parse_shebang(line: &str) -> (Dialect, String) {
    let Some(interpreter) = line.strip_prefix("#!") else {
        return (Dialect::Posix, String::new());
    };
    let mut words = interpreter.split_whitespace();
    let mut name = words.next().unwrap_or_default();
    if name.ends_with("/env") {
        name = words.next().unwrap_or_default();
    }
    let dialect = if name.ends_with("bash") {
        Dialect::Bash
    } else {
        Dialect::Posix
    };
    let options = words
        .next()
        .and_then(|word| word.strip_prefix('-'))
        .unwrap_or_default();
    (dialect, options.to_owned())
}

impl Launcher for Interpreter {
    fn launch(
        &self,
        world: &mut World,
        process: &mut Process,
        words: &[String],
    ) -> Result<CommandStatus, InterpretError> {
        self.launch_program(world, process, words)
    }

    fn locate(&self, world: &mut World, process: &Process, name: &str) -> Option<String> {
        self.find_command(world, process, name)
            .map(|found| found.path(name))
    }
}

impl Shell<'_> {
    /// Runs `source` one command at a time. A syntax error aborts interpretation.
    pub(super) fn run_source(
        &mut self,
        source: &str,
        line: u32,
        tested: bool,
    ) -> super::state::Flow {
        match self.try_run_source(source, line, tested)? {
            Ok(status) => Ok(status),
            Err(error) => {
                self.process.at.line = error.line;
                let reason = RefusalReason::Syntax(error.to_string());
                Err(uninterpretable_error(&self.process.at, self.name.clone(), reason).into())
            }
        }
    }

    /// Runs `source` one command at a time. A syntax error is returned as the inner error.
    pub(super) fn try_run_source(
        &mut self,
        source: &str,
        line: u32,
        tested: bool,
    ) -> Result<Result<CommandStatus, SyntaxError>, Unwind> {
        let mut parser = ScriptParser::new(source, line, self.dialect);
        let mut status = CommandStatus::SUCCESS;
        loop {
            match parser.next_command() {
                Ok(Some(list)) => status = self.run_list(&list, tested)?,
                Ok(None) => return Ok(Ok(status)),
                Err(error) => return Ok(Err(error)),
            }
        }
    }

    /// Runs the exit trap and returns the shell's final exit status.
    pub(super) fn finish(
        &mut self,
        flow: super::state::Flow,
    ) -> Result<CommandStatus, InterpretError> {
        let status = self.final_status(flow)?;
        let Some(trap) = self.exit_trap.take() else {
            return Ok(status);
        };
        self.status = status;
        self.loops = 0;
        let line = self.process.at.line;
        match self.try_run_source(&trap, line, false) {
            Ok(_) => Ok(status),
            flow @ Err(Unwind::Exit(_) | Unwind::Error(_) | Unwind::Stop(_)) => {
                self.final_status(flow.map(|_| status))
            }
            Err(_) => Ok(status),
        }
    }

    fn final_status(&mut self, flow: super::state::Flow) -> Result<CommandStatus, InterpretError> {
        match flow {
            Ok(status)
            | Err(Unwind::Exit(status) | Unwind::Error(status) | Unwind::Return(status)) => {
                Ok(status)
            }
            Err(Unwind::Break(_) | Unwind::Continue(_)) => Ok(self.status),
            Err(Unwind::Stop(stop)) => Err(stop),
        }
    }
}

pub(super) fn uninterpretable_error(
    at: &ScriptLine,
    command: String,
    reason: RefusalReason,
) -> InterpretError {
    let at = at.clone();
    InterpretError::Uninterpretable(Box::new(Uninterpretable {
        at,
        command,
        reason,
    }))
}
