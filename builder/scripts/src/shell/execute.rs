//! Lists, pipelines and compound commands (POSIX 2.9).
//!
//! `tested` corresponds to dash's `EV_TESTED`. It means that the command's exit status is checked,
//! so `set -e` does not apply (POSIX 2.8.1 and `set -e`).

use super::state::{Flow, Shell, Unwind};
use crate::pattern::Pattern;
use crate::syntax::ast::{
    CaseArm, CommandKind, CommandList, Connector, ListItem, Pipeline, ShellCommand, ShellWord,
};
use crate::{CommandStatus, InterpretError, Stream};
use std::rc::Rc;

/// The number of looked-up path bytes that cost one step.
const PATH_BYTES_PER_STEP: usize = 1024;

impl Shell<'_> {
    /// Runs a list of commands in sequence.
    pub(super) fn run_list(&mut self, list: &CommandList, tested: bool) -> Flow {
        let mut status = CommandStatus::SUCCESS;
        for item in &list.0 {
            status = if item.background {
                self.run_in_background(item)?
            } else {
                self.run_list_item(item, tested)?
            };
            self.status = status;
        }
        Ok(status)
    }

    fn run_list_item(&mut self, item: &ListItem, tested: bool) -> Flow {
        let mut left = item.rest.len();
        let mut status = self.run_pipeline(&item.first, tested || left > 0)?;
        for (connector, pipeline) in &item.rest {
            left -= 1;
            self.status = status;
            if status.success() == (*connector == Connector::And) {
                status = self.run_pipeline(pipeline, tested || left > 0)?;
            }
        }
        Ok(status)
    }

    /// Runs a background job. There is no concurrency, so the job finishes before the next command
    /// starts.
    fn run_in_background(&mut self, item: &ListItem) -> Flow {
        let next = self.background.unwrap_or(super::state::PROCESS_ID) + 1;
        self.run_in_subshell(|shell| {
            shell.process.streams.set(0, Stream::null());
            shell.run_list_item(item, false)
        })?;
        self.background = Some(next);
        Ok(CommandStatus::SUCCESS)
    }

    fn run_pipeline(&mut self, pipeline: &Pipeline, tested: bool) -> Flow {
        let inner_tested = tested || pipeline.negated;
        let status = match pipeline.commands.as_slice() {
            [command] => self.run_command(command, inner_tested)?,
            commands => {
                let status = self.run_piped_commands(commands, inner_tested)?;
                self.check_exit(status, inner_tested)?
            }
        };
        Ok(if pipeline.negated {
            CommandStatus::of(!status.success())
        } else {
            status
        })
    }

    /// Runs a pipeline sequentially, buffering each command's output as the next one's input.
    fn run_piped_commands(&mut self, commands: &[ShellCommand], tested: bool) -> Flow {
        let mut status = CommandStatus::SUCCESS;
        let mut failed = None;
        let mut input: Option<Stream> = None;
        for (position, command) in commands.iter().enumerate() {
            let output = (position + 1 < commands.len()).then(Stream::sink);
            let shell_input = input.take();
            status = self.run_in_subshell(|shell| {
                if let Some(input) = shell_input {
                    shell.process.streams.set(0, input);
                }
                if let Some(output) = &output {
                    shell.process.streams.set(1, output.clone());
                }
                shell.run_command(command, tested)
            })?;
            if !status.success() {
                failed = Some(status);
            }
            input = output.map(|output| Stream::reader(output.take()));
        }
        Ok(match failed {
            Some(failed) if self.options.pipefail => failed,
            _ => status,
        })
    }

    /// Runs `inner` in a copy of this shell.
    pub(super) fn run_in_subshell(
        &mut self,
        inner: impl FnOnce(&mut Shell<'_>) -> Flow,
    ) -> Result<CommandStatus, Unwind> {
        self.run_nested(|shell| {
            let mut copy = shell.fork();
            let flow = inner(&mut copy);
            copy.finish(flow).map_err(Unwind::from)
        })
    }

    /// Exits the shell if `set -e` applies to `status`.
    pub(super) fn check_exit(&mut self, status: CommandStatus, tested: bool) -> Flow {
        self.status = status;
        if self.options.errexit && !tested && !status.success() {
            Err(Unwind::Exit(status))
        } else {
            Ok(status)
        }
    }

    pub(super) fn run_command(&mut self, command: &ShellCommand, tested: bool) -> Flow {
        self.process.at.line = command.line;
        // Charge for path lookups, which are expensive in deep directories.
        let compared = self.world.files.take_compared() / PATH_BYTES_PER_STEP;
        self.world.budget.step(1 + compared, &self.process.at)?;
        match &command.kind {
            CommandKind::Simple { assignments, words } => {
                let status =
                    self.run_simple_command(assignments, words, &command.redirections, tested)?;
                self.check_exit(status, tested)
            }
            CommandKind::Function { name, body } => {
                self.functions.insert(name.clone(), Rc::clone(body));
                Ok(CommandStatus::SUCCESS)
            }
            CommandKind::Subshell(list) => {
                let status = self.run_in_subshell(|shell| {
                    match shell.apply_redirections(&command.redirections)? {
                        Ok(_) => shell.run_list(list, tested),
                        Err(status) => Ok(status),
                    }
                })?;
                self.check_exit(status, tested)
            }
            kind if command.redirections.is_empty() => {
                self.run_nested(|shell| shell.run_compound(kind, tested))
            }
            kind => match self.apply_redirections(&command.redirections)? {
                Err(status) => self.check_exit(status, tested),
                Ok(saved) => {
                    let flow = self.run_nested(|shell| shell.run_compound(kind, tested));
                    self.restore_streams(saved);
                    flow
                }
            },
        }
    }

    fn run_compound(&mut self, kind: &CommandKind, tested: bool) -> Flow {
        match kind {
            CommandKind::Group(list) => self.run_list(list, tested),
            CommandKind::If {
                branches,
                otherwise,
            } => {
                for (condition, body) in branches {
                    if self.run_list(condition, true)?.success() {
                        return self.run_list(body, tested);
                    }
                }
                match otherwise {
                    Some(body) => self.run_list(body, tested),
                    None => Ok(CommandStatus::SUCCESS),
                }
            }
            CommandKind::Loop {
                until,
                condition,
                body,
            } => self.loop_while(*until, condition, body, tested),
            CommandKind::For {
                variable,
                words,
                body,
            } => self.for_each(variable, words.as_deref(), body, tested),
            CommandKind::Case { word, arms } => self.run_case(word, arms, tested),
            CommandKind::Condition(condition) => {
                let holds = self.evaluate_condition(condition)?;
                self.check_exit(CommandStatus::of(holds), tested)
            }
            CommandKind::Arithmetic(word) => {
                let value = self.evaluate_arithmetic(word)?;
                self.check_exit(CommandStatus::of(value != 0), tested)
            }
            CommandKind::Simple { .. }
            | CommandKind::Subshell(_)
            | CommandKind::Function { .. } => Ok(CommandStatus::SUCCESS),
        }
    }

    fn loop_while(
        &mut self,
        until: bool,
        condition: &CommandList,
        body: &CommandList,
        tested: bool,
    ) -> Flow {
        self.in_loop(|shell| {
            let mut status = CommandStatus::SUCCESS;
            loop {
                shell.world.budget.step(1, &shell.process.at)?;
                match shell.run_list(condition, true) {
                    Ok(answer) if answer.success() == until => return Ok(status),
                    Ok(_) => {}
                    Err(Unwind::Break(1)) => return Ok(CommandStatus::SUCCESS),
                    Err(Unwind::Continue(1)) => continue,
                    Err(unwind) => return Err(leave_one_loop(unwind)),
                }
                match shell.run_list(body, tested) {
                    Ok(last) => status = last,
                    Err(Unwind::Break(1)) => return Ok(CommandStatus::SUCCESS),
                    Err(Unwind::Continue(1)) => status = CommandStatus::SUCCESS,
                    Err(unwind) => return Err(leave_one_loop(unwind)),
                }
            }
        })
    }

    fn for_each(
        &mut self,
        variable: &str,
        words: Option<&[ShellWord]>,
        body: &CommandList,
        tested: bool,
    ) -> Flow {
        let values = match words {
            Some(words) => self.expand_words(words)?,
            None => self.positional.clone(),
        };
        self.in_loop(|shell| {
            let mut status = CommandStatus::SUCCESS;
            for value in values {
                shell.world.budget.step(1, &shell.process.at)?;
                shell.assign(variable, value)?;
                match shell.run_list(body, tested) {
                    Ok(last) => status = last,
                    Err(Unwind::Break(1)) => return Ok(CommandStatus::SUCCESS),
                    Err(Unwind::Continue(1)) => status = CommandStatus::SUCCESS,
                    Err(unwind) => return Err(leave_one_loop(unwind)),
                }
            }
            Ok(status)
        })
    }

    fn in_loop(&mut self, inner: impl FnOnce(&mut Self) -> Flow) -> Flow {
        self.loops += 1;
        let flow = inner(self);
        self.loops -= 1;
        flow
    }

    fn run_case(&mut self, word: &ShellWord, arms: &[CaseArm], tested: bool) -> Flow {
        let text = self.expand_text(word)?;
        for arm in arms {
            for pattern in &arm.patterns {
                let pattern = self.expand_pattern(pattern)?;
                if Pattern::new(&pattern).matches(&text) {
                    return self.run_list(&arm.body, tested);
                }
            }
        }
        Ok(CommandStatus::SUCCESS)
    }

    pub(super) fn call_function(
        &mut self,
        body: &ShellCommand,
        arguments: &[String],
        tested: bool,
    ) -> Flow {
        self.run_nested(|shell| {
            let outer = std::mem::replace(&mut shell.positional, arguments.to_vec());
            let loops = std::mem::take(&mut shell.loops);
            shell.locals.push(Vec::new());
            let flow = shell.run_command(body, tested);
            for (name, variable) in shell.locals.pop().unwrap_or_default().into_iter().rev() {
                shell.process.variables.restore(&name, variable);
            }
            shell.loops = loops;
            shell.positional = outer;
            match flow {
                Err(Unwind::Return(status)) => Ok(status),
                flow => flow,
            }
        })
    }

    /// Runs a command substitution and returns its output without trailing newlines.
    pub(super) fn substitute_command(&mut self, list: &CommandList) -> Result<String, Unwind> {
        let output = Stream::sink();
        let status = self.run_in_subshell(|shell| {
            shell.process.streams.set(1, output.clone());
            shell.run_list(list, false)
        })?;
        self.substituted = Some(status);
        let mut bytes = output.take();
        bytes.retain(|byte| *byte != 0);
        let text = crate::decode(&bytes);
        self.charge_bytes(text.len())?;
        Ok(text.trim_end_matches('\n').to_owned())
    }

    pub(super) fn charge_bytes(&mut self, bytes: usize) -> Result<(), InterpretError> {
        self.world.budget.charge_bytes(bytes, &self.process.at)
    }
}

fn leave_one_loop(unwind: Unwind) -> Unwind {
    match unwind {
        Unwind::Break(loops) => Unwind::Break(loops - 1),
        Unwind::Continue(loops) => Unwind::Continue(loops - 1),
        other => other,
    }
}
