//! Line-based configuration for systemd's helper programs: kernel settings, modules, and the files
//! and accounts created at boot.

use super::ContentProblem;
use crate::values::{AccountName, ModuleName, SysctlName};

/// Returns the lines that are not blank or comments, with their line numbers.
fn significant_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let text = text.trim_prefix('\u{feff}');
    text.lines()
        .zip(1..)
        .map(|(line, number)| (number, line.trim()))
        .filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';']))
}

/// Checks sysctl.d(5) syntax.
pub(super) fn check_sysctl(text: &str) -> Result<(), ContentProblem> {
    for (number, line) in significant_lines(text) {
        let example = "for example `vm.swappiness = 10`";
        let (name, is_set) = match line.split_once('=') {
            Some((name, _)) => (name.trim(), true),
            None => (line, false),
        };
        let bare = name.trim_prefix('-');
        if !is_set && !line.starts_with('-') {
            return Err(ContentProblem::on_line(
                number,
                format!("{line:?} is not an assignment"),
                example,
            ));
        }
        let known = SysctlName::ROOTS.iter();
        let begins = known.clone().any(|root| bare.starts_with(root));
        if !bare.contains('*') && (!begins || bare.parse::<SysctlName>().is_err()) {
            return Err(ContentProblem::on_line(
                number,
                format!("the kernel has no setting {bare:?}"),
                example,
            ));
        }
    }
    Ok(())
}

/// Checks modules-load.d(5) syntax.
pub(super) fn check_modules(text: &str) -> Result<(), ContentProblem> {
    for (number, line) in significant_lines(text) {
        if let Some((name, options)) = line.split_once([' ', '\t']) {
            return Err(ContentProblem::on_line(
                number,
                format!("{line:?} is not a single module name"),
                format!(
                    "list only {name} here, and put `options {name} {}` in /etc/modprobe.d",
                    options.trim()
                ),
            ));
        }
        if line.parse::<ModuleName>().is_err() {
            let instead = "use the module name without a directory or .ko, such as br_netfilter";
            let problem = format!("{line:?} is not a module name");
            return Err(ContentProblem::on_line(number, problem, instead));
        }
    }
    Ok(())
}

/// Checks modprobe.d(5) syntax.
pub(super) fn check_modprobe(text: &str) -> Result<(), ContentProblem> {
    const COMMANDS: [&str; 7] = [
        "alias",
        "blacklist",
        "install",
        "options",
        "remove",
        "softdep",
        "weakdep",
    ];
    let mut continued = false;
    for (number, line) in significant_lines(text) {
        let word = line.split_whitespace().next().unwrap_or_default();
        if !continued && !COMMANDS.contains(&word) {
            return Err(ContentProblem::on_line(
                number,
                format!("unknown modprobe command {word:?}"),
                format!("a line must begin with {}", COMMANDS.join(", ")),
            ));
        }
        continued = line.ends_with('\\');
    }
    Ok(())
}

/// Splits a line on whitespace, keeping quoted fields together.
fn split_fields(line: &str) -> Vec<String> {
    let mut fields = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() {
        let quoted = rest
            .strip_prefix('"')
            .and_then(|rest| rest.split_once('"'))
            .or_else(|| {
                rest.strip_prefix('\'')
                    .and_then(|rest| rest.split_once('\''))
            });
        let (field, after) = quoted
            .or_else(|| rest.split_once([' ', '\t']))
            .unwrap_or((rest, ""));
        fields.push(field.to_owned());
        rest = after.trim_start();
    }
    fields
}

/// Checks tmpfiles.d(5) syntax.
pub(super) fn check_tmpfiles(text: &str) -> Result<(), ContentProblem> {
    const TYPES: &str = "fwdDevqQpLcbCxXrRzZtThHaA";
    let example = "for example `d /run/app 0755 app app -`";
    for (number, line) in significant_lines(text) {
        let refuse = |problem: String| Err(ContentProblem::on_line(number, problem, example));
        let fields = split_fields(line);
        let field = |at: usize| fields.get(at).map_or("-", String::as_str);
        let (kind, path) = (field(0), field(1));
        let mut letters = kind.chars();
        let is_known = letters.next().is_some_and(|letter| TYPES.contains(letter));
        if !is_known || letters.any(|letter| !"+!-=~^$?".contains(letter)) {
            return refuse(format!("{kind:?} is not a tmpfiles.d(5) line type"));
        }
        if !path.starts_with(['/', '%']) {
            return refuse(format!("{path:?} is not an absolute path"));
        }
        let mode = field(2).trim_start_matches(['~', ':']);
        let is_mode = u32::from_str_radix(mode, 8).is_ok_and(|mode| mode <= 0o7777);
        if mode != "-" && !is_mode {
            return refuse(format!("{mode:?} is not a mode"));
        }
        if kind.starts_with('w') && matches!(field(6), "-" | "") {
            return refuse("the argument to write is missing".to_owned());
        }
    }
    Ok(())
}

/// Checks sysusers.d(5) syntax.
pub(super) fn check_sysusers(text: &str) -> Result<(), ContentProblem> {
    let example = "for example `u app - \"My application\" /var/lib/app`";
    for (number, line) in significant_lines(text) {
        let refuse = |problem: String| Err(ContentProblem::on_line(number, problem, example));
        let fields = split_fields(line);
        let field = |at: usize| fields.get(at).map_or("-", String::as_str);
        let (kind, name, id) = (field(0), field(1), field(2));
        if !matches!(kind, "u" | "u!" | "g" | "m" | "r") {
            return refuse(format!(
                "{kind:?} is not a sysusers.d(5) line type: expected u, g, m or r"
            ));
        }
        let is_name = |name: &str| name.parse::<AccountName>().is_ok() && !name.contains('.');
        if kind != "r" && !is_name(name) {
            return refuse(format!("{name:?} is not a valid user or group name"));
        }
        if kind == "m" && !is_name(id) {
            return refuse("a member needs a group in the third field".to_owned());
        }
        let number_of = id.split(':').next().unwrap_or_default();
        let is_id = number_of == "-" || id.starts_with('/') || number_of.parse::<u32>().is_ok();
        if matches!(kind, "u" | "u!" | "g") && !is_id {
            return refuse(format!("{id:?} is not a number"));
        }
        for (at, what) in [(4, "home directory"), (5, "shell")] {
            let path = field(at);
            if kind.starts_with('u') && path != "-" && !path.starts_with('/') {
                return refuse(format!(
                    "{path:?} is not a {what}: quote a name that contains spaces"
                ));
            }
        }
    }
    Ok(())
}
