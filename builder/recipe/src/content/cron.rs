//! System crontabs (crontab(5)), as parsed by Debian's cron.

use super::ContentProblem;
use crate::values::FileMode;

const NICKNAMES: [&str; 8] = [
    "reboot", "yearly", "annually", "monthly", "weekly", "daily", "midnight", "hourly",
];
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const DAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// Each field's name, minimum, maximum and value names.
const FIELDS: [(&str, u32, u32, &[&str]); 5] = [
    ("minute", 0, 59, &[]),
    ("hour", 0, 23, &[]),
    ("day of the month", 1, 31, &[]),
    ("month", 1, 12, &MONTHS),
    ("day of the week", 0, 7, &DAYS),
];

const EXAMPLE: &str = "for example `30 3 * * * root /usr/local/bin/backup`";

pub(super) fn check(mode: FileMode, text: &str) -> Result<(), ContentProblem> {
    if mode.bits() & 0o022 != 0 {
        return Err(ContentProblem::in_file(
            format!("cron ignores a crontab with mode {mode}, which is group- or world-writable"),
            format!("add `mode = \"{}\"`", mode.without_shared_write()),
        ));
    }
    if text.starts_with('\u{feff}') {
        return Err(ContentProblem::in_file(
            "it begins with a byte order mark, which cron does not support",
            "save it as UTF-8 without a byte order mark",
        ));
    }
    if !text.is_empty() && !text.ends_with('\n') {
        return Err(ContentProblem::on_line(
            text.lines().count(),
            "cron ignores a crontab that does not end with a newline",
            "add a newline at the end of the file",
        ));
    }
    for (line, number) in text.split_terminator('\n').zip(1..) {
        if line.ends_with('\r') {
            return Err(ContentProblem::on_line(
                number,
                "it ends with a carriage return, which becomes part of the command",
                "convert it to Unix line endings (LF)",
            ));
        }
        check_line(line.trim())
            .map_err(|(problem, instead)| ContentProblem::on_line(number, problem, instead))?;
    }
    Ok(())
}

fn check_line(line: &str) -> Result<(), (String, String)> {
    if line.is_empty() || line.starts_with('#') || is_variable(line) {
        return Ok(());
    }
    let refuse = |problem: String| Err((problem, EXAMPLE.to_owned()));
    let mut words = line.split_whitespace();
    if let Some(nickname) = line.strip_prefix('@') {
        let name = nickname.split_whitespace().next().unwrap_or_default();
        words.next();
        if !NICKNAMES.contains(&name.to_ascii_lowercase().as_str()) {
            let known = NICKNAMES.join(", @");
            return Err((
                format!("cron does not support @{name}"),
                format!("it supports @{known}"),
            ));
        }
    } else {
        for (what, first, last, names) in FIELDS {
            let Some(word) = words.next() else {
                return refuse(format!("the {what} is missing"));
            };
            if !is_field(word, first, last, names) {
                return refuse(format!(
                    "{word:?} is not a {what} ({first} to {last}, or *)"
                ));
            }
        }
    }
    let (user, command) = (words.next(), words.next());
    match user {
        None => refuse("user and command are missing".to_owned()),
        Some(user) if user.contains('/') || command.is_none() => Err((
            format!(
                "expected a user, found {user:?}: each line of a system crontab needs a user field"
            ),
            format!("add root (or another user) before the command, {EXAMPLE}"),
        )),
        Some(_) => Ok(()),
    }
}

fn is_variable(line: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '"' | '\'');
    line.split_once('=').is_some_and(|(name, _)| {
        let name = name.trim_end();
        !name.is_empty()
            && name.chars().all(plain)
            && !name.starts_with(|c: char| c.is_ascii_digit())
    })
}

fn is_field(word: &str, first: u32, last: u32, names: &[&str]) -> bool {
    let value = |text: &str| {
        let lower = text.to_ascii_lowercase();
        let named = names.iter().any(|name| *name == lower);
        named
            || text
                .parse()
                .is_ok_and(|value: u32| (first..=last).contains(&value))
    };
    word.split(',').all(|part| {
        let (range, step) = match part.split_once('/') {
            Some((range, step)) => (range, Some(step)),
            None => (part, None),
        };
        let ends = range.split_once(['-', '~']);
        let is_range =
            range == "*" || range == "~" || ends.is_some_and(|(a, b)| value(a) && value(b));
        match step {
            Some(step) => is_range && step.parse().is_ok_and(|step: u32| step > 0),
            None => is_range || value(range),
        }
    })
}

/// Checks a program in /etc/cron.daily or a similar directory.
pub(super) fn check_script(mode: FileMode, text: &str) -> Result<(), ContentProblem> {
    if !mode.is_executable() {
        return Err(ContentProblem::in_file(
            format!("cron does not run a file with mode {mode}"),
            format!("add `mode = \"{}\"`", mode.executable()),
        ));
    }
    if !text.starts_with("#!") {
        return Err(ContentProblem::on_line(
            1,
            "a script that does not begin with #! cannot be executed",
            "start it with #!/bin/sh",
        ));
    }
    Ok(())
}
