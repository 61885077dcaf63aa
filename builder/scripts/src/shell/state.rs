//! Shell state (variables, functions and options) and control flow types.

use super::interpreter::Interpreter;
use crate::syntax::Dialect;
use crate::syntax::ast::ShellCommand;
use crate::{CommandStatus, InterpretError, Process, Variable, World, encode};
use std::collections::BTreeMap;
use std::rc::Rc;

pub(super) struct Shell<'a> {
    pub(super) interpreter: &'a Interpreter,
    pub(super) world: &'a mut World,
    pub(super) process: Process,
    pub(super) dialect: Dialect,
    /// `$0`.
    pub(super) name: String,
    pub(super) positional: Vec<String>,
    pub(super) functions: BTreeMap<String, Rc<ShellCommand>>,
    pub(super) arrays: BTreeMap<String, Vec<String>>,
    pub(super) options: ShellOptions,
    /// `$?`.
    pub(super) status: CommandStatus,
    /// The status of the last command substitution in the command being expanded.
    pub(super) substituted: Option<CommandStatus>,
    /// `$!`, which is set after the first background job.
    pub(super) background: Option<u32>,
    /// For each active function call, the previous values of its `local` variables.
    pub(super) locals: Vec<Vec<(String, Option<Variable>)>>,
    /// The number of enclosing loops within the current function.
    pub(super) loops: u32,
    pub(super) exit_trap: Option<String>,
    /// The position of `getopts` within the current argument.
    pub(super) option_offset: usize,
}

/// Options controlled by `set`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ShellOptions {
    pub(super) all_export: bool,
    pub(super) errexit: bool,
    pub(super) noclobber: bool,
    pub(super) noexec: bool,
    pub(super) noglob: bool,
    pub(super) nounset: bool,
    pub(super) pipefail: bool,
    pub(super) verbose: bool,
    pub(super) xtrace: bool,
}

/// Non-local control flow out of a command.
#[derive(Debug)]
pub(super) enum Unwind {
    /// `break` out of the given number of loops.
    Break(u32),
    /// `continue` the enclosing loop at the given level.
    Continue(u32),
    /// `return`.
    Return(CommandStatus),
    /// `exit`, or `set -e`.
    Exit(CommandStatus),
    /// An error that exits the shell unless it occurs under `command` (POSIX 2.8.1).
    Error(CommandStatus),
    Stop(InterpretError),
}

impl From<InterpretError> for Unwind {
    fn from(stop: InterpretError) -> Self {
        Self::Stop(stop)
    }
}

/// The result of running a command.
pub(super) type Flow = Result<CommandStatus, Unwind>;

/// The value of `$$`. All shells share it because there are no real processes.
pub(super) const PROCESS_ID: u32 = 1000;

impl Shell<'_> {
    /// Clones the shell for a subshell. The copy shares the same tree.
    pub(super) fn fork(&mut self) -> Shell<'_> {
        Shell {
            interpreter: self.interpreter,
            world: self.world,
            process: self.process.clone(),
            dialect: self.dialect,
            name: self.name.clone(),
            positional: self.positional.clone(),
            functions: self.functions.clone(),
            arrays: self.arrays.clone(),
            options: self.options,
            status: self.status,
            substituted: None,
            background: self.background,
            locals: self.locals.clone(),
            loops: self.loops,
            exit_trap: None,
            option_offset: self.option_offset,
        }
    }

    /// Writes to a descriptor. Writes to a closed descriptor are discarded.
    pub(super) fn write(&mut self, descriptor: u32, text: &str) -> Result<(), InterpretError> {
        let World { files, budget, .. } = &mut *self.world;
        let at = &self.process.at;
        let streams = &self.process.streams;
        streams
            .write(descriptor, &encode(text), files, budget, at)
            .map(drop)
    }

    /// Writes `$0: line: message` to stderr.
    pub(super) fn complain(&mut self, message: &str) -> Result<(), InterpretError> {
        let line = self.process.at.line;
        let text = format!("{}: {line}: {message}\n", self.name);
        self.write(2, &text)
    }

    /// Prints `message` and returns a fatal shell error.
    pub(super) fn fail<T>(&mut self, message: &str) -> Result<T, Unwind> {
        self.complain(message)?;
        Err(Unwind::Error(CommandStatus::USAGE))
    }

    /// Sets a variable. Assigning to a read-only variable is fatal.
    pub(super) fn assign(&mut self, name: &str, value: String) -> Result<(), Unwind> {
        self.world
            .budget
            .charge_bytes(value.len(), &self.process.at)?;
        if name == "OPTIND" {
            self.option_offset = 0;
        }
        if let Some(array) = self.arrays.get_mut(name) {
            match array.first_mut() {
                Some(first) => *first = value,
                None => array.push(value),
            }
            return Ok(());
        }
        if !self.process.variables.set(name, value) {
            return self.fail(&format!("{name}: is read only"));
        }
        if self.options.all_export {
            self.process.variables.export(name);
        }
        Ok(())
    }

    /// Runs `inner` one nesting level deeper, subject to the budget's depth limit.
    pub(super) fn run_nested<T>(
        &mut self,
        inner: impl FnOnce(&mut Self) -> Result<T, Unwind>,
    ) -> Result<T, Unwind> {
        self.world.budget.enter(&self.process.at)?;
        let result = inner(self);
        self.world.budget.leave();
        result
    }
}
