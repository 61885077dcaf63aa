//! sudo rules (sudoers(5)). Only definite syntax errors are reported.

use super::ContentProblem;
use crate::values::FileMode;

const TAGS: [&str; 12] = [
    "EXEC",
    "NOEXEC",
    "FOLLOW",
    "NOFOLLOW",
    "LOG_INPUT",
    "NOLOG_INPUT",
    "LOG_OUTPUT",
    "NOLOG_OUTPUT",
    "MAIL",
    "NOMAIL",
    "PASSWD",
    "NOPASSWD",
];

const EXAMPLE: &str =
    "for example `%operators ALL=(root) NOPASSWD: /usr/bin/systemctl restart app`";

pub(super) fn check(mode: FileMode, text: &str) -> Result<(), ContentProblem> {
    if mode.bits() & 0o022 != 0 {
        return Err(ContentProblem::in_file(
            format!("sudo refuses rules with mode {mode}, which is group- or world-writable"),
            "add `mode = \"0440\"`",
        ));
    }
    let mut whole = String::new();
    for (line, number) in text.split('\n').zip(1..) {
        if line.ends_with('\r') {
            return Err(ContentProblem::on_line(
                number,
                "sudo cannot parse lines that end with a carriage return",
                "convert it to Unix line endings (LF)",
            ));
        }
        if let Some(start) = line.strip_suffix('\\') {
            whole.push_str(start);
            continue;
        }
        whole.push_str(line);
        let problem = find_line_problem(whole.trim());
        whole.clear();
        if let Some(problem) = problem {
            return Err(ContentProblem::on_line(number, problem, EXAMPLE));
        }
    }
    Ok(())
}

fn find_line_problem(line: &str) -> Option<String> {
    let is_user_id = line
        .strip_prefix('#')
        .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    if line.is_empty() || line.starts_with('@') || line.starts_with('#') && !is_user_id {
        return None;
    }
    let first = line
        .split([' ', '\t', '@', ':', '!', '>'])
        .next()
        .unwrap_or_default();
    if first == "Defaults" || first.ends_with("_Alias") {
        return None;
    }
    let Some((_, rights)) = line.split_once('=') else {
        return Some(format!("{line:?} grants no privileges: an = is missing"));
    };
    let rights = rights.split(" #").next().unwrap_or_default();
    // The parenthesized users are followed by tags, each ending in a colon, and then commands.
    let commands = rights
        .rsplit_once(')')
        .map_or(rights, |(_, commands)| commands);
    for command in commands.split(',').map(str::trim) {
        let command = match command
            .rsplit_once(": ")
            .or_else(|| command.rsplit_once(':'))
        {
            Some((tags, rest)) if !tags.contains('/') => rest.trim(),
            _ => command,
        };
        let word = command
            .trim_start_matches(['!', ' '])
            .split_whitespace()
            .next()?;
        if TAGS.contains(&word) {
            return Some(format!("{word} needs a colon"));
        }
        let upper = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
        let is_name = word.chars().all(upper);
        let known = [
            "sudoedit", "list", "^", "sha", "TIMEOUT", "CWD", "ROLE", "TYPE",
        ];
        if !is_name && !word.starts_with('/') && !known.iter().any(|known| word.starts_with(known))
        {
            return Some(format!("{word:?} is not an absolute path"));
        }
    }
    None
}
