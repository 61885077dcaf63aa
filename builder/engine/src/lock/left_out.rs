//! Commands that were left out of a package's scripts, and the recipe sections that run them on a node.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LeftOutCommands {
    /// Lines of shell, in order.
    pub(super) commands: Vec<String>,
    /// The units that must wait for the commands.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) services: BTreeSet<String>,
    /// The package's own directories in /etc.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) directories: BTreeSet<String>,
}

impl LeftOutCommands {
    pub(super) fn unit_name(package: &str) -> String {
        format!("set-up-{}.service", package.replace('+', "_"))
    }

    /// Writes sections to paste. Their unit runs only once, because a second run might overwrite data.
    pub(super) fn write_advice(&self, package: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Self::unit_name(package);
        let done = format!("/var/lib/{name}.done");
        let mut lines = vec![
            "[[unit]]".to_owned(),
            format!("name = {name:?}"),
            "wanted_by = [\"multi-user.target\"]".to_owned(),
            format!("content = {QUOTES}"),
            "[Unit]".to_owned(),
            format!("ConditionPathExists=!{done}"),
        ];
        lines.extend(self.services.iter().map(|unit| format!("Before={unit}")));
        lines.extend(["[Service]", "Type=oneshot", "RemainAfterExit=yes"].map(String::from));
        let commands = self.commands.iter().map(|line| escape_command(line));
        lines.extend(commands.map(|command| format!("ExecStart=/bin/sh -c \"{command}\"")));
        lines.push(format!(
            "ExecStartPost=/bin/sh -c \"sync && touch {done} && sync\""
        ));
        lines.push(QUOTES.to_owned());
        for path in &self.directories {
            lines.extend([
                "[[directory]]".to_owned(),
                format!("path = {path:?}"),
                "persist = true".to_owned(),
            ]);
        }
        writeln!(
            f,
            "  The script went on without the commands below. To run them once on each node, add \
             this to the recipe:\n\n    {}\n\n  What they write outside /var needs a [[directory]] \
             with `persist = true` to survive a reboot.",
            lines.join("\n    ")
        )
    }
}

/// The delimiter of TOML's multi-line literal strings.
const QUOTES: &str = "'''";

/// Escapes text for double quotes in a command line (systemd.service(5)), between [`QUOTES`].
fn escape_command(text: &str) -> String {
    let escape_char = |char: char| match char {
        '\\' | '"' => format!("\\{char}"),
        '%' | '$' => format!("{char}{char}"),
        '\n' => "\\n".to_owned(),
        _ if char.is_ascii_control() => format!("\\x{:02x}", u32::from(char)),
        _ => char.to_string(),
    };
    String::from_iter(text.chars().map(escape_char)).replace(QUOTES, "''\\x27")
}
