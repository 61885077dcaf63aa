//! The export, readonly, local, unset and shift builtins.

use super::super::state::{Flow, Shell, Unwind};
use crate::CommandStatus;
use crate::syntax::ast::is_name;

/// Quotes a value so that the shell reads it back unchanged.
pub(super) fn quote_value(value: &str) -> String {
    format!("'{}'", value.replace('\'', "'\"'\"'"))
}

#[derive(Clone, Copy)]
enum VariableAttribute {
    Exported,
    ReadOnly,
}

pub(super) fn export(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    mark_variables(shell, arguments, VariableAttribute::Exported, "export")
}

pub(super) fn readonly(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    mark_variables(shell, arguments, VariableAttribute::ReadOnly, "readonly")
}

fn mark_variables(
    shell: &mut Shell<'_>,
    arguments: &[String],
    mark: VariableAttribute,
    command: &str,
) -> Flow {
    let operands: Vec<&String> = arguments
        .iter()
        .filter(|word| !word.starts_with('-'))
        .collect();
    if operands.is_empty() {
        let mut text = String::new();
        for (name, variable) in shell.process.variables.iter() {
            let marked = match mark {
                VariableAttribute::Exported => variable.exported,
                VariableAttribute::ReadOnly => variable.readonly,
            };
            match &variable.value {
                Some(value) if marked => {
                    text.push_str(&format!("{command} {name}={}\n", quote_value(value)));
                }
                None if marked => text.push_str(&format!("{command} {name}\n")),
                _ => {}
            }
        }
        shell.write(1, &text)?;
        return Ok(CommandStatus::SUCCESS);
    }
    for operand in operands {
        let name = declare_variable(shell, operand, command)?;
        match mark {
            VariableAttribute::Exported => shell.process.variables.export(&name),
            VariableAttribute::ReadOnly => shell.process.variables.make_readonly(&name),
        }
    }
    Ok(CommandStatus::SUCCESS)
}

/// Handles a `NAME=value` or `NAME` operand, assigning the value if there is one. Returns the name.
fn declare_variable(shell: &mut Shell<'_>, operand: &str, command: &str) -> Result<String, Unwind> {
    let (name, value) = match operand.split_once('=') {
        Some((name, value)) => (name, Some(value)),
        None => (operand, None),
    };
    if !is_name(name) {
        return shell.fail(&format!("{command}: {name}: bad variable name"));
    }
    if let Some(value) = value {
        shell.assign(name, value.to_owned())?;
    }
    Ok(name.to_owned())
}

/// Declares function-local variables, whose previous values are restored when the function returns.
pub(super) fn local(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    for operand in arguments {
        if operand.starts_with('-') && operand.len() > 1 {
            continue;
        }
        let name = operand.split('=').next().unwrap_or(operand).to_owned();
        let old = shell.process.variables.variable(&name).cloned();
        if let Some(frame) = shell.locals.last_mut()
            && !frame.iter().any(|(known, _)| *known == name)
        {
            frame.push((name, old));
        }
        if operand != "-" {
            declare_variable(shell, operand, "local")?;
        }
    }
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn unset(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let (functions, names) = match arguments.first().map(String::as_str) {
        Some("-f") => (true, &arguments[1..]),
        Some("-v") => (false, &arguments[1..]),
        _ => (false, arguments),
    };
    for name in names {
        if functions {
            shell.functions.remove(name);
        } else {
            shell.arrays.remove(name);
            if !is_name(name) {
                return shell.fail(&format!("unset: {name}: bad variable name"));
            }
            if !shell.process.variables.unset(name) {
                return shell.fail(&format!("unset: {name}: is read only"));
            }
        }
    }
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn shift(shell: &mut Shell<'_>, arguments: &[String], _: bool) -> Flow {
    let count = match arguments.first() {
        None => 1,
        Some(text) => match text.parse() {
            Ok(count) => count,
            Err(_) => return shell.fail(&format!("shift: Illegal number: {text}")),
        },
    };
    if count > shell.positional.len() {
        return shell.fail("shift: can't shift that many");
    }
    shell.positional.drain(..count);
    Ok(CommandStatus::SUCCESS)
}
