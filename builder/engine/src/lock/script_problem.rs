//! Maintainer scripts that did not run completely, as the lock records them.

use super::left_out::LeftOutCommands;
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
            left_out: left_out.as_ref().map(|it| LeftOutCommands {
                commands: it.commands.clone(),
                services: it.services.clone(),
                directories: it.directories.clone(),
            }),
        }
    }

    pub(crate) fn has_same_script(&self, other: &Self) -> bool {
        self.package == other.package
            && self.part == other.part
            && self.left_out == other.left_out
            && !self.is_obsolete()
    }

    /// Whether the rest of the script did not run.
    pub(crate) fn is_stop(&self) -> bool {
        self.left_out.is_none() && self.part != "files"
    }

    /// Whether `unit` is the one that the warning suggests.
    pub(crate) fn is_solved_by(&self, unit: &str) -> bool {
        self.left_out.is_some() && unit == LeftOutCommands::unit_name(&self.package)
    }

    /// Whether an earlier version recorded this problem for a command that now works.
    pub(crate) fn is_obsolete(&self) -> bool {
        const NOW_SUPPORTED: [&str; 2] = [
            "show -bs create_main_cluster` cannot",
            "/usr/sbin/locale-gen, line",
        ];
        NOW_SUPPORTED.iter().any(|text| self.reason.contains(text))
    }
}

impl fmt::Display for ScriptProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            package,
            part,
            reason,
            disabled,
            left_out,
        } = self;
        writeln!(f, "{part} of package {package}: {}", reason.trim_end())?;
        match (part.as_str(), left_out) {
            (_, Some(left_out)) => left_out.write_advice(package, f)?,
            ("files", _) => {
                return f.write_str("  Remove one of the two packages from the recipe.");
            }
            ("config", _) => writeln!(
                f,
                "  The package is set up with its default answers: override them in `image.debconf`."
            )?,
            _ => writeln!(
                f,
                "  The rest of the script did not run, so the files, users and settings that it \
                 creates are missing.\n  Add them with [[file]] and [[user]], or run the \
                 command on the node from a [[unit]] with `Type=oneshot`."
            )?,
        }
        for unit in disabled {
            writeln!(
                f,
                "  {unit} will not start: add a [[unit]] with `name = {unit:?}` and \
                 `enable = true`."
            )?;
        }
        write!(
            f,
            "  To accept the package as it is, add a [[package]] with `name = {package:?}` and \
             `script = \"partial\"`. To skip all of its scripts, set `script = \"skip\"`."
        )
    }
}
