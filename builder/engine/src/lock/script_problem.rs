//! Maintainer scripts that did not run to their end, as the lock records them.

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
        }
    }

    pub(crate) fn has_same_script(&self, other: &Self) -> bool {
        self.package == other.package && self.part == other.part && !self.is_obsolete()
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
        } = self;
        writeln!(f, "{part} of package {package}: {}", reason.trim_end())?;
        match part.as_str() {
            "files" => return f.write_str("  Remove one of the two packages from the recipe."),
            "config" => writeln!(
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
            "  To skip all of the package's scripts and this warning, add a [[package]] with \
             `name = {package:?}` and `script = \"skip\"`."
        )
    }
}
