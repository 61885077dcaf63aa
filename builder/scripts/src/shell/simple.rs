//! Simple commands: assignments, redirections and command dispatch (POSIX 2.9.1).

use super::builtins::{self, Builtin};
use super::state::{Flow, Shell, Unwind};
use crate::syntax::ast::{AssignedValue, Assignment, Redirection, ShellWord};
use crate::{CommandStatus, Variable};
use std::rc::Rc;

impl Shell<'_> {
    pub(super) fn run_simple_command(
        &mut self,
        assignments: &[Assignment],
        words: &[ShellWord],
        redirections: &[Redirection],
        tested: bool,
    ) -> Flow {
        self.substituted = None;
        let words = self.expand_words(words)?;
        let Some((name, arguments)) = words.split_first() else {
            return self.assignments_only(assignments, redirections);
        };
        if self.options.xtrace {
            let mut line = self
                .process
                .variables
                .get("PS4")
                .unwrap_or_default()
                .to_owned();
            line.push_str(&words.join(" "));
            line.push('\n');
            self.write(2, &line)?;
        }
        let builtin = builtins::find_builtin(name);
        if let Some(Builtin::Special(run)) = builtin {
            return self.run_special_builtin(
                run,
                name,
                assignments,
                arguments,
                redirections,
                tested,
            );
        }
        let saved = match self.apply_redirections(redirections)? {
            Ok(saved) => saved,
            Err(status) => return Ok(status),
        };
        let flow = self.with_assignments(assignments, |shell| {
            if let Some(body) = shell.functions.get(name).map(Rc::clone) {
                return shell.call_function(&body, arguments, tested);
            }
            match builtin {
                Some(Builtin::Regular(run)) => run(shell, arguments, tested),
                _ => shell.run_program(&words),
            }
        });
        self.restore_streams(saved);
        flow
    }

    fn assignments_only(
        &mut self,
        assignments: &[Assignment],
        redirections: &[Redirection],
    ) -> Flow {
        match self.apply_redirections(redirections)? {
            Ok(saved) => self.restore_streams(saved),
            Err(status) => return Ok(status),
        }
        for assignment in assignments {
            self.perform_assignment(assignment)?;
        }
        Ok(self.substituted.unwrap_or(CommandStatus::SUCCESS))
    }

    /// Runs a special builtin. Its assignments persist, and a redirection error is fatal.
    fn run_special_builtin(
        &mut self,
        run: builtins::BuiltinFn,
        name: &str,
        assignments: &[Assignment],
        arguments: &[String],
        redirections: &[Redirection],
        tested: bool,
    ) -> Flow {
        let saved = match self.apply_redirections(redirections)? {
            Ok(saved) => saved,
            Err(status) => return Err(Unwind::Error(status)),
        };
        let mut flow = Ok(CommandStatus::SUCCESS);
        for assignment in assignments {
            flow = self
                .perform_assignment(assignment)
                .map(|()| CommandStatus::SUCCESS);
            if flow.is_err() {
                break;
            }
        }
        if flow.is_ok() {
            flow = run(self, arguments, tested);
        }
        // `exec` without a command makes its redirections permanent.
        if !(name == "exec" && arguments.is_empty()) {
            self.restore_streams(saved);
        }
        flow
    }

    /// Runs `inner` with `assignments` temporarily applied and exported.
    fn with_assignments(
        &mut self,
        assignments: &[Assignment],
        inner: impl FnOnce(&mut Self) -> Flow,
    ) -> Flow {
        let mut before: Vec<(String, Option<Variable>)> = Vec::new();
        let mut flow = Ok(CommandStatus::SUCCESS);
        for assignment in assignments {
            let name = assignment.name.clone();
            let old = self.process.variables.variable(&name).cloned();
            before.push((name, old));
            flow = self
                .perform_assignment(assignment)
                .map(|()| CommandStatus::SUCCESS);
            if flow.is_err() {
                break;
            }
            self.process.variables.export(&assignment.name);
        }
        if flow.is_ok() {
            flow = inner(self);
        }
        for (name, variable) in before.into_iter().rev() {
            self.process.variables.restore(&name, variable);
        }
        flow
    }

    fn perform_assignment(&mut self, assignment: &Assignment) -> Result<(), Unwind> {
        let Assignment {
            name,
            append,
            value,
        } = assignment;
        match value {
            AssignedValue::Scalar(word) => {
                let mut value = self.expand_text(word)?;
                if *append {
                    value.insert_str(0, &self.parameter_text(name).unwrap_or_default());
                }
                if self.options.xtrace {
                    let prefix = self
                        .process
                        .variables
                        .get("PS4")
                        .unwrap_or_default()
                        .to_owned();
                    self.write(2, &format!("{prefix}{name}={value}\n"))?;
                }
                self.assign(name, value)
            }
            AssignedValue::Array(words) => {
                let values = self.expand_words(words)?;
                let array = self.arrays.entry(name.clone()).or_default();
                if !append {
                    array.clear();
                }
                array.extend(values);
                Ok(())
            }
        }
    }
}
