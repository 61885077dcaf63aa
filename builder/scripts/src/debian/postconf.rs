//! postconf(1), which reads and edits `/etc/postfix/main.cf`.

use super::access;
use super::options::{CallArguments, flag};
use crate::{CommandStatus, InterpretError, Invocation};

const FILE: &str = "/etc/postfix/main.cf";

/// Defaults for parameters that scripts query but no file sets (postconf(5)).
const DEFAULTS: [(&str, &str); 3] = [
    ("alias_database", "hash:/etc/aliases"),
    ("default_transport", "smtp"),
    ("inet_protocols", "all"),
];

/// Implements `postconf -e NAME=VALUE…`, `postconf -# NAME…` and `postconf [-hx] NAME…`.
pub(super) fn postconf(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("edit", Some('e')),
        flag("comment", Some('#')),
        flag("value", Some('h')),
        flag("expand", Some('x')),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    let mut text = access::read_text(&mut call.world.files, FILE).unwrap_or_default();
    if options.has("edit") || options.has("comment") {
        for operand in &options.operands {
            text = match operand.split_once('=') {
                Some((name, value)) => set_parameter(&text, name.trim(), value.trim()),
                None => comment_out_parameter(&text, operand),
            };
        }
        access::write_text(&mut call.world.files, FILE, &text, 0o644);
        return Ok(CommandStatus::SUCCESS);
    }
    for name in &options.operands {
        let value = get_parameter(&text, name);
        if options.has("value") {
            call.print(&format!("{value}\n"))?
        } else {
            call.print(&format!("{name} = {value}\n"))?
        }
    }
    Ok(CommandStatus::SUCCESS)
}

fn sets_parameter(line: &str, name: &str) -> bool {
    line.split_once('=')
        .is_some_and(|(key, _)| key.trim_end() == name)
}

fn get_parameter(text: &str, name: &str) -> String {
    let line = text.lines().rfind(|line| sets_parameter(line, name));
    let set = line.and_then(|line| line.split_once('='));
    let default = || DEFAULTS.iter().find(|(known, _)| *known == name).copied();
    set.or_else(default)
        .map_or_default(|(_, value)| value.trim().to_owned())
}

/// Replaces a parameter's line, including its continuation lines. Returns `None` if the parameter
/// is not set.
fn replace_parameter(text: &str, name: &str, by: impl Fn(&str) -> String) -> Option<String> {
    let mut result = String::new();
    let mut found = false;
    let mut inside = false;
    for line in text.lines() {
        let continues = line.starts_with([' ', '\t']);
        if inside && continues {
            continue;
        }
        inside = sets_parameter(line, name);
        if inside {
            found = true;
            result.push_str(&by(line));
        } else {
            result.push_str(line);
        }
        result.push('\n');
    }
    found.then_some(result)
}

fn set_parameter(text: &str, name: &str, value: &str) -> String {
    let line = format!("{name} = {value}");
    replace_parameter(text, name, |_| line.clone()).unwrap_or_else(|| format!("{text}{line}\n"))
}

fn comment_out_parameter(text: &str, name: &str) -> String {
    replace_parameter(text, name, |line| format!("#{line}")).unwrap_or_else(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets_comments_out_and_reads_parameters() {
        let text = "a = 1\n# a = 2\nb = x,\n  y\nc = 3\n";
        assert_eq!(
            set_parameter(text, "b", "z"),
            "a = 1\n# a = 2\nb = z\nc = 3\n"
        );
        assert_eq!(set_parameter("a = 1\n", "d", ""), "a = 1\nd = \n");
        assert_eq!(comment_out_parameter("a = 1\nc=3\n", "c"), "a = 1\n#c=3\n");
        assert_eq!(get_parameter(text, "c"), "3");
        assert_eq!(get_parameter(text, "default_transport"), "smtp");
        assert_eq!(get_parameter(text, "none"), "");
    }
}
