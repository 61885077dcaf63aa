//! Commands as functions, and the names they are called by.

use crate::{
    FileError, InterpretError, Process, RefusalReason, ScriptLine, Uninterpretable, World, encode,
};
use bytes::Bytes;
use std::collections::BTreeMap;

/// How a command ended: 0 for success.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommandStatus(pub u8);

impl CommandStatus {
    /// 0.
    pub const SUCCESS: Self = Self(0);
    /// 1.
    pub const FAILURE: Self = Self(1);
    /// 2: wrong usage, by most commands.
    pub const USAGE: Self = Self(2);
    /// 127: there is no such command (POSIX, 2.8.2).
    pub const NOT_FOUND: Self = Self(127);

    /// Whether it is 0.
    #[must_use]
    pub const fn success(self) -> bool {
        self.0 == 0
    }

    /// 0 when `good`, otherwise 1.
    #[must_use]
    pub const fn of(good: bool) -> Self {
        if good { Self::SUCCESS } else { Self::FAILURE }
    }
}

/// Calls commands on behalf of commands such as `find -exec`, `xargs` and `env`.
pub trait Launcher {
    /// Calls the command `words[0]` with the arguments that follow, as `execvp` would: shell
    /// functions and the shell's builtins are not considered.
    fn launch(
        &self,
        world: &mut World,
        process: &mut Process,
        words: &[String],
    ) -> Result<CommandStatus, InterpretError>;

    /// The path of the program that [`Launcher::launch`] would call.
    fn locate(&self, world: &mut World, process: &Process, name: &str) -> Option<String>;
}

/// One call of a command.
pub struct Invocation<'a> {
    /// The name it was called by, without directories.
    pub name: &'a str,
    /// Its arguments, without the name.
    pub arguments: &'a [String],
    /// What it may read and change.
    pub world: &'a mut World,
    pub process: &'a mut Process,
    pub launcher: &'a dyn Launcher,
}

impl Invocation<'_> {
    /// Writes text to its output.
    pub fn print(&mut self, text: &str) -> Result<(), InterpretError> {
        self.write(&encode(text))
    }

    /// Writes bytes to its output. An output that is closed takes nothing, silently.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), InterpretError> {
        self.write_to(1, bytes).map(drop)
    }

    /// Writes `NAME: message` and a newline to its errors.
    pub fn complain(&mut self, message: impl std::fmt::Display) -> Result<(), InterpretError> {
        let line = format!("{}: {message}\n", self.name);
        self.write_to(2, &encode(&line)).map(drop)
    }

    /// Writes text to its output, and tells whether it is open for writing.
    pub fn try_print(&mut self, text: &str) -> Result<Result<(), FileError>, InterpretError> {
        self.write_to(1, &encode(text))
    }

    fn write_to(
        &mut self,
        descriptor: u32,
        bytes: &[u8],
    ) -> Result<Result<(), FileError>, InterpretError> {
        let Self { world, process, .. } = self;
        let World { files, budget, .. } = &mut **world;
        process
            .streams
            .write(descriptor, bytes, files, budget, &process.at)
    }

    /// Everything its input still has; nothing when there is none.
    ///
    /// # Errors
    /// [`InterpretError`] when the input never ends.
    pub fn input(&mut self) -> Result<Bytes, InterpretError> {
        let Some(stream) = self.process.streams.get(0).cloned() else {
            return Ok(Bytes::new());
        };
        if let Some(device) = stream.endless_device() {
            return Err(self.endless(device));
        }
        Ok(stream.read_all(&mut self.world.files).unwrap_or_default())
    }

    /// The content of the file at `path` (relative to its directory; `-` is its input).
    ///
    /// # Errors
    /// [`InterpretError`] when the file never ends; `Ok(Err(_))` when it cannot be read.
    pub fn read(&mut self, path: &str) -> Result<Result<Bytes, FileError>, InterpretError> {
        if path == "-" || path == "/dev/stdin" {
            return self.input().map(Ok);
        }
        if let Some(number) = path.strip_prefix("/dev/fd/") {
            let stream = number
                .parse()
                .ok()
                .and_then(|number| self.process.streams.get(number));
            return Ok(match stream.cloned() {
                Some(stream) => stream.read_all(&mut self.world.files),
                None => Err(FileError::NotFound),
            });
        }
        let path = self.process.absolute(path);
        match self.world.files.read(&path) {
            Err(FileError::Endless(device)) => Err(self.endless(device)),
            other => Ok(other),
        }
    }

    fn endless(&self, device: &str) -> InterpretError {
        self.impossible(format!(
            "{device} is not available: it is endless, and images must be reproducible"
        ))
    }

    /// Calls another command with this command's directory, variables and streams.
    pub fn launch(&mut self, words: &[String]) -> Result<CommandStatus, InterpretError> {
        self.launcher.launch(self.world, self.process, words)
    }

    /// The line that calls it.
    #[must_use]
    pub const fn at(&self) -> &ScriptLine {
        &self.process.at
    }

    /// Uses up `count` steps of what the script may do.
    pub fn step(&mut self, count: usize) -> Result<(), InterpretError> {
        self.world.budget.step(count, &self.process.at)
    }

    /// Uses up `count` bytes of what the script may hold in memory and write.
    pub fn charge(&mut self, count: usize) -> Result<(), InterpretError> {
        self.world.budget.bytes(count, &self.process.at)
    }

    /// This call cannot be interpreted, for `reason`.
    #[must_use]
    pub fn uninterpretable(&self, reason: RefusalReason) -> InterpretError {
        let mut command = self.name.to_owned();
        for argument in self.arguments {
            command.push(' ');
            command.push_str(argument);
        }
        let at = self.process.at.clone();
        InterpretError::Uninterpretable(Box::new(Uninterpretable {
            at,
            command,
            reason,
        }))
    }

    /// This call has an option or argument that the built-in command does not know.
    #[must_use]
    pub fn unknown_argument(&self, argument: &str) -> InterpretError {
        self.uninterpretable(RefusalReason::Argument {
            command: self.name.to_owned(),
            argument: argument.to_owned(),
        })
    }

    /// This call asks for what cannot be while an image is built.
    #[must_use]
    pub fn impossible(&self, why: impl Into<String>) -> InterpretError {
        self.uninterpretable(RefusalReason::Impossible(why.into()))
    }
}

/// The function behind a command.
pub type CommandFn = fn(&mut Invocation<'_>) -> Result<CommandStatus, InterpretError>;

/// When a command can be called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// Always: it comes with an Essential package, or is part of the interpreter.
    Always,
    /// When the tree has a program of this name in a directory of `PATH` (or at this path).
    InTree,
}

#[derive(Clone, Copy, Debug)]
pub struct Command {
    pub run: CommandFn,
    /// When it can be called.
    pub presence: Presence,
}

#[derive(Clone, Debug, Default)]
pub struct Registry {
    commands: BTreeMap<&'static str, Command>,
    sourced: BTreeMap<&'static str, CommandFn>,
}

impl Registry {
    /// Adds a command: a name that is searched in `PATH`, or the absolute path of a program
    /// outside of it.
    pub fn add(&mut self, name: &'static str, presence: Presence, run: CommandFn) {
        self.commands.insert(name, Command { run, presence });
    }

    /// Has `. PATH` call `run` instead of reading that file (debconf's `confmodule`).
    pub fn replace_sourced(&mut self, path: &'static str, run: CommandFn) {
        self.sourced.insert(path, run);
    }

    /// The command of that name or absolute path.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<Command> {
        self.commands.get(name).copied()
    }

    /// What stands in for sourcing the file at `path`.
    #[must_use]
    pub fn sourced(&self, path: &str) -> Option<CommandFn> {
        self.sourced.get(path).copied()
    }

    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.commands.keys().copied()
    }
}
