//! Go programs.

use crate::values::GoSource;
use imgbuild_base::TreePath;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GoProgram {
    pub go: GoSource,
    /// Maps binary names to directories relative to `go`. There is at least one.
    pub commands: BTreeMap<String, String>,
    /// Sorted, without duplicates.
    pub tags: Vec<String>,
    /// Values by `package.name`.
    pub set: BTreeMap<String, String>,
    /// Versions by module pattern. Empty for a local program.
    pub replace: BTreeMap<String, String>,
    pub toolchain: Option<String>,
    pub bin_dir: TreePath,
}

impl GoProgram {
    pub const fn is_local(&self) -> bool {
        matches!(self.go, GoSource::Local(_))
    }

    /// Returns the settings that select the toolchain and the modules, as text. For a local program,
    /// go.mod alone selects the modules.
    pub fn lock_input(&self) -> String {
        let mut words = vec![self.go.to_string()];
        if !self.is_local() {
            let commands = self.commands.iter();
            words.extend(commands.map(|(name, dir)| format!("{name}={dir}")));
            words.extend(self.tags.iter().map(|tag| format!("tag:{tag}")));
            let replace = self.replace.iter();
            words.extend(replace.map(|(pattern, version)| format!("{pattern}@{version}")));
        }
        words.extend(self.toolchain.iter().map(|go| format!("go{go}")));
        words.join(" ")
    }
}
