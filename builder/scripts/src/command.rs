//! Built-in commands and the registry that looks them up by name.

use crate::{
    FileError, InterpretError, Process, RefusalReason, ScriptLine, Uninterpretable, World, encode,
    randomness,
};
use bytes::Bytes;
use std::collections::BTreeMap;

/// A command's exit status. Zero means success.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommandStatus(pub u8);

impl CommandStatus {
    /// Exit status 0.
    pub const SUCCESS: Self = Self(0);
    /// Exit status 1.
    pub const FAILURE: Self = Self(1);
    /// Exit status 2, which most commands use for usage errors.
    pub const USAGE: Self = Self(2);
    /// Exit status 127: command not found (POSIX, 2.8.2).
    pub const NOT_FOUND: Self = Self(127);

    /// Whether the status is zero.
    pub const fn success(self) -> bool {
        self.0 == 0
    }

    /// Returns 0 if `good` is true, and 1 otherwise.
    pub const fn of(good: bool) -> Self {
        if good { Self::SUCCESS } else { Self::FAILURE }
    }
}

/// Runs subcommands on behalf of commands such as `find -exec`, `xargs` and `env`.
pub trait Launcher {
    /// Runs `words[0]` with the remaining words as arguments. Like `execvp`, this ignores shell
    /// functions and builtins.
    fn launch(
        &self,
        world: &mut World,
        process: &mut Process,
        words: &[String],
    ) -> Result<CommandStatus, InterpretError>;

    /// Returns the path of the program that [`Launcher::launch`] would run.
    fn locate(&self, world: &mut World, process: &Process, name: &str) -> Option<String>;
}

/// A single invocation of a command.
pub struct Invocation<'a> {
    /// The command name, without its directory.
    pub name: &'a str,
    /// The arguments, excluding the command name.
    pub arguments: &'a [String],
    /// The state that the command can read and modify.
    pub world: &'a mut World,
    pub process: &'a mut Process,
    pub launcher: &'a dyn Launcher,
}

impl Invocation<'_> {
    /// Writes text to stdout.
    pub fn print(&mut self, text: &str) -> Result<(), InterpretError> {
        self.write(&encode(text))
    }

    /// Writes bytes to stdout. They are silently discarded if stdout is closed.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), InterpretError> {
        self.write_to(1, bytes).map(drop)
    }

    /// Writes `NAME: message` and a newline to stderr.
    pub fn complain(&mut self, message: impl std::fmt::Display) -> Result<(), InterpretError> {
        let line = format!("{}: {message}\n", self.name);
        self.write_to(2, &encode(&line)).map(drop)
    }

    /// Writes text to stdout. The inner result is an error if stdout is not writable.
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

    /// Reads the rest of stdin. Returns no bytes if stdin is closed.
    ///
    /// # Errors
    /// Returns [`InterpretError`] if stdin is an endless device.
    pub fn input(&mut self) -> Result<Bytes, InterpretError> {
        let Some(stream) = self.process.streams.get(0).cloned() else {
            return Ok(Bytes::new());
        };
        if let Some(device) = stream.endless_device() {
            return Err(self.endless_device_error(device));
        }
        Ok(stream.read_all(&mut self.world.files).unwrap_or_default())
    }

    /// Reads the file at `path`, relative to the working directory. `-` means stdin.
    ///
    /// # Errors
    /// Returns [`InterpretError`] if the file is an endless device, and `Ok(Err(_))` if it cannot
    /// be read.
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
        if randomness::KERNEL_FILES.contains(&path.as_str()) {
            randomness::refuse_value(self.world, &self.process.at, &path)?;
        }
        match self.world.files.read(&path) {
            Err(FileError::Endless(device)) => Err(self.endless_device_error(device)),
            other => Ok(other),
        }
    }

    fn endless_device_error(&self, device: &str) -> InterpretError {
        self.impossible(format!(
            "{device} is not available: it is endless, and images must be reproducible"
        ))
    }

    /// Runs a subcommand that inherits this command's working directory, variables and streams.
    pub fn launch(&mut self, words: &[String]) -> Result<CommandStatus, InterpretError> {
        self.launcher.launch(self.world, self.process, words)
    }

    /// Returns the script line that invoked the command.
    pub const fn at(&self) -> &ScriptLine {
        &self.process.at
    }

    /// Charges `count` steps to the script's budget.
    pub fn step(&mut self, count: usize) -> Result<(), InterpretError> {
        self.world.budget.step(count, &self.process.at)
    }

    /// Charges `count` bytes to the script's budget for memory and output.
    pub fn charge(&mut self, count: usize) -> Result<(), InterpretError> {
        self.world.budget.charge_bytes(count, &self.process.at)
    }

    /// Returns an error that marks this invocation as uninterpretable for `reason`.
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

    /// Returns an error for an option or argument that the built-in command does not support.
    pub fn unknown_argument(&self, argument: &str) -> InterpretError {
        self.uninterpretable(RefusalReason::Argument {
            command: self.name.to_owned(),
            argument: argument.to_owned(),
        })
    }

    /// Returns an error for an operation that is impossible at image build time.
    pub fn impossible(&self, why: impl Into<String>) -> InterpretError {
        self.uninterpretable(RefusalReason::Impossible(why.into()))
    }
}

/// The implementation of a command.
pub type CommandFn = fn(&mut Invocation<'_>) -> Result<CommandStatus, InterpretError>;

/// The condition under which a command is available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// Always available, because it ships in an Essential package or is part of the interpreter.
    Always,
    /// Available only if the tree contains the program, either on `PATH` or at the registered path.
    InTree,
}

#[derive(Clone, Copy, Debug)]
pub struct Command {
    pub run: CommandFn,
    pub presence: Presence,
}

#[derive(Clone, Debug, Default)]
pub struct Registry {
    commands: BTreeMap<&'static str, Command>,
    sourced: BTreeMap<&'static str, CommandFn>,
}

impl Registry {
    /// Registers a command. `name` is either looked up on `PATH` or is the absolute path of a
    /// program outside `PATH`.
    pub fn add(&mut self, name: &'static str, presence: Presence, run: CommandFn) {
        self.commands.insert(name, Command { run, presence });
    }

    /// Makes `. PATH` call `run` instead of reading the file. Used for debconf's `confmodule`.
    pub fn replace_sourced(&mut self, path: &'static str, run: CommandFn) {
        self.sourced.insert(path, run);
    }

    /// Looks up a command by name or absolute path.
    pub fn get(&self, name: &str) -> Option<Command> {
        self.commands.get(name).copied()
    }

    /// Returns the function that runs instead of sourcing `path`, if any.
    pub fn sourced(&self, path: &str) -> Option<CommandFn> {
        self.sourced.get(path).copied()
    }
}
