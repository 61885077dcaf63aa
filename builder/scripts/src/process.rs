//! What a running command has of its own: directory, umask, variables, streams, place.

use crate::{ScriptLine, Streams};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Variable {
    /// Its value; `None` when it is only marked as exported or read-only.
    pub value: Option<String>,
    /// Whether commands inherit it.
    pub exported: bool,
    /// Whether it can be changed.
    pub readonly: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Variables {
    by_name: BTreeMap<String, Variable>,
}

impl Variables {
    /// The value of a variable that is set.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.by_name.get(name)?.value.as_deref()
    }

    /// The variable with its marks.
    #[must_use]
    pub fn variable(&self, name: &str) -> Option<&Variable> {
        self.by_name.get(name)
    }

    /// Sets a variable; its marks stay. What is read-only keeps its value, and the answer is
    /// `false`.
    pub fn set(&mut self, name: &str, value: impl Into<String>) -> bool {
        match self.by_name.get_mut(name) {
            Some(variable) if variable.readonly => return false,
            Some(variable) => variable.value = Some(value.into()),
            None => {
                let value = Some(value.into());
                let variable = Variable {
                    value,
                    ..Variable::default()
                };
                self.by_name.insert(name.to_owned(), variable);
            }
        }
        true
    }

    /// Forgets a variable; `false` when it is read-only.
    pub fn unset(&mut self, name: &str) -> bool {
        if self.by_name.get(name).is_some_and(|old| old.readonly) {
            return false;
        }
        self.by_name.remove(name);
        true
    }

    /// Marks a variable as inherited by commands.
    pub fn export(&mut self, name: &str) {
        self.by_name.entry(name.to_owned()).or_default().exported = true;
    }

    /// Marks a variable as unchangeable.
    pub fn protect(&mut self, name: &str) {
        self.by_name.entry(name.to_owned()).or_default().readonly = true;
    }

    /// Puts back what [`Variables::variable`] gave.
    pub fn restore(&mut self, name: &str, variable: Option<Variable>) {
        match variable {
            Some(variable) => self.by_name.insert(name.to_owned(), variable),
            None => self.by_name.remove(name),
        };
    }

    /// All variables in the order of their names.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Variable)> {
        self.by_name.iter().map(|(name, it)| (name.as_str(), it))
    }

    /// What a command inherits.
    #[must_use]
    pub fn exported(&self) -> Self {
        let by_name = self
            .by_name
            .iter()
            .filter(|(_, variable)| variable.exported && variable.value.is_some());
        let by_name = by_name.map(|(name, variable)| {
            let readonly = false;
            (
                name.clone(),
                Variable {
                    readonly,
                    ..variable.clone()
                },
            )
        });
        Self {
            by_name: by_name.collect(),
        }
    }
}

/// A running command's own state.
#[derive(Clone, Debug)]
pub struct Process {
    /// Variables; a command sees those of the shell that called it and may set them, as the
    /// functions of debconf's `confmodule` do.
    pub variables: Variables,
    /// The working directory, absolute.
    pub directory: String,
    /// Bits that new files do not get.
    pub umask: u16,
    /// Open files by descriptor.
    pub streams: Streams,
    pub at: ScriptLine,
}

impl Process {
    /// In `/`, umask 022, with the environment dpkg gives scripts (PATH, deb-postinst(5)'s
    /// variables are the caller's to add).
    #[must_use]
    pub fn new(at: ScriptLine, streams: Streams) -> Self {
        let mut variables = Variables::default();
        for (name, value) in [
            ("HOME", "/root"),
            (
                "PATH",
                "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            ),
            ("LC_ALL", "C.UTF-8"),
        ] {
            variables.set(name, value);
            variables.export(name);
        }
        Self {
            variables,
            directory: "/".to_owned(),
            umask: 0o022,
            streams,
            at,
        }
    }

    /// What a command that is itself a script starts with: exported variables only.
    #[must_use]
    pub fn child(&self) -> Self {
        Self {
            variables: self.variables.exported(),
            ..self.clone()
        }
    }

    /// `path` from the root, whatever the directory.
    #[must_use]
    pub fn absolute(&self, path: &str) -> String {
        if path.starts_with('/') {
            path.to_owned()
        } else {
            format!("{}/{path}", self.directory.trim_end_matches('/'))
        }
    }
}
