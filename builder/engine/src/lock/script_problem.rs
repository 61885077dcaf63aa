//! Maintainer scripts that did not run completely, as the lock records them.

use imgbuild_system::Problem;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// A part of a package that behaves differently in an image than on a Debian system.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScriptProblem {
    pub package: String,
    /// `preinst`, `files`, `config` or `postinst`.
    pub part: String,
    /// The script line, the command and the error.
    pub reason: String,
    /// Units that the script would have enabled.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub disabled: BTreeSet<String>,
    /// Set if the script went on without some commands. `reason` is then that of the first one.
    #[serde(rename = "left-out", default, skip_serializing_if = "Option::is_none")]
    left_out: Option<LeftOutCommands>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct LeftOutCommands {
    /// Lines of shell, in order.
    commands: Vec<String>,
}

/// Directory in which dpkg keeps maintainer scripts.
const DPKG: &str = "/var/lib/dpkg/";

impl ScriptProblem {
    /// Converts a problem reported by an installation.
    pub fn of(problem: &Problem) -> Self {
        let Problem {
            package,
            part,
            cause,
            disabled,
            left_out,
        } = problem;
        let reason = cause.to_string();
        let own = reason
            .strip_prefix(&format!("{package}: "))
            .unwrap_or(&reason);
        // The failing script is usually the package's own, which the message already names.
        let own = match own.split_once(", ") {
            Some((script, rest)) if script.starts_with(DPKG) && script.ends_with(part) => rest,
            _ => own,
        };
        Self {
            package: package.clone(),
            part: (*part).to_owned(),
            reason: own.to_owned(),
            disabled: disabled.clone(),
            left_out: (!left_out.is_empty()).then(|| LeftOutCommands {
                commands: left_out.clone(),
            }),
        }
    }

    pub(crate) fn has_same_script(&self, other: &Self) -> bool {
        self.package == other.package
            && self.part == other.part
            && self.left_out() == other.left_out()
    }

    /// Returns the commands that the script went on without.
    pub(crate) fn left_out(&self) -> &[String] {
        self.left_out.as_ref().map_or(&[], |it| &it.commands)
    }

    /// Whether the rest of the script did not run.
    pub(crate) fn is_stop(&self) -> bool {
        self.left_out.is_none() && self.part != "files"
    }
}

impl fmt::Display for ScriptProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            package,
            part,
            reason,
            disabled,
            ..
        } = self;
        writeln!(f, "{part} of package {package}: {}", reason.trim_end())?;
        match (part.as_str(), self.left_out().len()) {
            ("files", _) => {
                return f.write_str("  Remove one of the two packages from the recipe.");
            }
            ("config", 0) => f.write_str(
                "  The script stopped, so the package gets its default answers and those of \
                 `image.debconf`.",
            )?,
            (_, 0) => f.write_str("  The script stopped, so the rest of its work is missing.")?,
            (_, 1) => f.write_str("  The script went on without this command.")?,
            (_, count) => write!(
                f,
                "  The script went on without {count} commands, which the lock lists."
            )?,
        }
        for unit in disabled {
            write!(f, " {unit} will not start.")?;
        }
        write!(
            f,
            "\n  If the package needs that work, add a [[package]] with `name = {package:?}` and \
             `script = \"node\"`, and lock again. Otherwise set `script = \"partial\"`."
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STOPPED: &str = "package = \"app\"\npart = \"postinst\"\nreason = \"why\"\n";

    #[test]
    fn warning_has_three_lines_and_distinguishes_a_stop() {
        for (rest, expected) in [
            ("disabled = ['a.service', 'b.service']", "stopped"),
            ("left-out.commands = ['a']", "went on without this command"),
            (
                "left-out.commands = ['a', 'b']",
                "went on without 2 commands",
            ),
        ] {
            let problem: ScriptProblem = toml::from_str(&format!("{STOPPED}{rest}")).unwrap();
            let warning = problem.to_string();
            assert_eq!(warning.lines().count(), 3, "{warning}");
            assert!(warning.contains(expected), "{warning}");
        }
    }
}
