//! Validates setting values whose format is known. systemd ignores an invalid value or refuses to
//! load the unit.

use crate::calendar::CalendarSpec;
use crate::name::{NameParts, UnitName, quadlet_service};
use crate::span::is_span;
use crate::syntax::split_words;
use crate::{command, settings};

pub(crate) const FLAGS: [&str; 12] = [
    "yes", "no", "true", "false", "on", "off", "1", "0", "y", "n", "t", "f",
];

/// Returns the allowed values of an enumerated format, or an empty list for any other format.
fn allowed_words(form: &str) -> &'static [&'static str] {
    match form {
        "restart" => &[
            "no",
            "on-success",
            "on-failure",
            "on-abnormal",
            "on-watchdog",
            "on-abort",
            "always",
        ],
        "service" => &[
            "simple",
            "exec",
            "forking",
            "oneshot",
            "dbus",
            "notify",
            "notify-reload",
            "idle",
        ],
        "kill" => &["control-group", "process", "mixed", "none"],
        "exit" => &["main", "cgroup"],
        "again" => &["normal", "direct", "debug"],
        "timeout" => &["terminate", "abort", "kill"],
        "oom-policy" => &["continue", "stop", "kill"],
        "protect-system" => &["yes", "no", "full", "strict"],
        "protect-home" => &["yes", "no", "read-only", "tmpfs"],
        "private-tmp" => &["yes", "no", "disconnected"],
        "flag" => &["yes", "no"],
        "action" => &[
            "none",
            "reboot",
            "reboot-force",
            "reboot-immediate",
            "poweroff",
            "poweroff-force",
            "poweroff-immediate",
            "exit",
            "exit-force",
            "soft-reboot",
            "soft-reboot-force",
            "kexec",
            "kexec-force",
            "halt",
            "halt-force",
            "halt-immediate",
        ],
        _ => &[],
    }
}

/// Validates a value and returns any problem with a suggested fix.
pub(crate) fn find_problem(name: &str, form: &str, value: &str) -> Option<(String, String)> {
    // An empty value resets the setting, and specifiers can only be resolved on the node.
    if value.is_empty() || (value.contains('%') && form != "percent" && form != "command") {
        return None;
    }
    let wrong = |expected: &str| Some((format!("{name}={value}"), format!("expected {expected}")));
    // systemd treats a trailing comment as part of the value.
    if !matches!(form, "" | "command" | "environment")
        && let Some((before, _)) = value.split_once(" #")
    {
        let instead = format!("move the comment to its own line, leaving {name}={before}");
        return Some((
            format!("{name}={value}: the comment is part of the value"),
            instead,
        ));
    }
    let known = allowed_words(form);
    if !known.is_empty() {
        let lower = value.to_ascii_lowercase();
        let is_flag = known.contains(&"yes") && FLAGS.contains(&lower.as_str());
        return if known.contains(&value) || is_flag {
            None
        } else {
            match settings::nearest(value, known.iter().copied()) {
                Some(near) => Some((
                    format!("{name}={value}"),
                    format!("did you mean {name}={near}?"),
                )),
                None => wrong(&format!("one of {}", known.join(", "))),
            }
        };
    }
    let path = value.trim_prefix('-');
    let is_good = match form {
        "command" => return command::find_problem(value),
        "calendar" => {
            return match CalendarSpec::parse(value) {
                None => wrong("a time such as daily, Mon 03:00 or *-*-01 04:30"),
                Some(calendar) if !calendar.matches_future_day() => Some((
                    format!("{name}={value}: that date does not exist"),
                    "use a valid date, such as *-*-~1 for the last day of each month".to_owned(),
                )),
                Some(_) => None,
            };
        }
        "time" | "span" => is_span(value),
        "mode" => {
            let octal = value.bytes().all(|byte| (b'0'..=b'7').contains(&byte));
            octal && u32::from_str_radix(value, 8).is_ok_and(|mode| mode <= 0o7777)
        }
        "signal" => is_signal(value),
        "number" => value.parse::<u32>().is_ok() || value == "infinity",
        "integer" => value.parse::<i64>().is_ok(),
        "nice" => value
            .parse::<i8>()
            .is_ok_and(|nice| (-20..=19).contains(&nice)),
        "oom" => value.parse::<i16>().is_ok_and(|score| score.abs() <= 1000),
        "percent" => value.strip_suffix('%').is_some_and(is_number),
        "memory" | "tasks" => value == "infinity" || is_size(value) || is_percent(value),
        "size" => is_size(value),
        "limit" => value
            .splitn(2, ':')
            .all(|part| part == "infinity" || is_size(part) || is_span(part) || is_signed(part)),
        "path" | "file" => path.starts_with('/'),
        "directory" => path.starts_with('/') || path == "~",
        "output" => is_stream(value, &["file:/", "append:/", "truncate:/"]),
        "input" => {
            is_stream(value, &["file:/"]) || matches!(value, "tty-force" | "tty-fail" | "data")
        }
        "environment" => {
            let all = split_words(value);
            let bad = all.iter().find(|word| !is_assignment(word))?;
            return Some((
                format!("{name}={value}: {bad:?} is not NAME=value"),
                format!("quote values that contain spaces: {name}=\"NAME=one two\""),
            ));
        }
        "unit" | "units" => {
            let all = split_words(value);
            let bad = all.iter().find(|word| !is_unit(word));
            return bad.map(|bad| {
                let problem = format!("{name}={value}: {bad:?} is not a unit name");
                let instead = match quadlet_service(bad) {
                    Some(service) => format!("use the service that podman generates: {service}"),
                    None => format!("add the type suffix, as in {bad}.service"),
                };
                (problem, instead)
            });
        }
        _ => true,
    };
    let expected = match form {
        "time" | "span" => "a duration such as 30, 5min or 1h 30min",
        "mode" => "octal digits such as 0750",
        "signal" => "a signal such as SIGTERM",
        "nice" => "a number from -20 to 19",
        "oom" => "a number from -1000 to 1000",
        "percent" => "a percentage such as 50%",
        "memory" | "size" => "a size such as 500M or 2G",
        "limit" => "a number such as 65536, a pair such as 1024:65536, or infinity",
        "path" | "file" | "directory" => "an absolute path",
        "output" | "input" => "journal, null, tty, inherit or a file as in append:/var/log/own.log",
        _ => "a whole number",
    };
    if is_good { None } else { wrong(expected) }
}

fn is_number(text: &str) -> bool {
    text.parse::<f64>().is_ok_and(|number| number >= 0.0)
}

fn is_signed(text: &str) -> bool {
    text.trim_start_matches(['+', '-']).parse::<u64>().is_ok()
}

fn is_percent(text: &str) -> bool {
    let number = text.strip_suffix(['%', '‰', '‱']);
    number.is_some_and(is_number)
}

fn is_size(text: &str) -> bool {
    let text = text.trim();
    let text = text.trim_suffix('B');
    is_number(
        text.strip_suffix(['K', 'M', 'G', 'T', 'P', 'E'])
            .unwrap_or(text)
            .trim_end(),
    )
}

fn is_stream(text: &str, files: &[&str]) -> bool {
    const WORDS: [&str; 12] = [
        "inherit",
        "null",
        "tty",
        "journal",
        "kmsg",
        "journal+console",
        "kmsg+console",
        "syslog",
        "syslog+console",
        "socket",
        "fd",
        "none",
    ];
    WORDS.contains(&text)
        || text.starts_with("fd:")
        || files.iter().any(|file| text.starts_with(file))
}

fn is_signal(text: &str) -> bool {
    const NAMES: [&str; 31] = [
        "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2",
        "PIPE", "ALRM", "TERM", "STKFLT", "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG",
        "XCPU", "XFSZ", "VTALRM", "PROF", "WINCH", "IO", "PWR", "SYS",
    ];
    let name = text.trim_prefix("SIG");
    let is_real_time = || {
        name.strip_prefix("RTM")
            .is_some_and(|rest| rest.starts_with(['I', 'A']))
    };
    NAMES.contains(&name)
        || is_real_time()
        || text
            .parse::<u8>()
            .is_ok_and(|number| (1..=64).contains(&number))
}

fn is_assignment(word: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || c == '_';
    word.split_once('=').is_some_and(|(name, _)| {
        !name.is_empty()
            && name.chars().all(plain)
            && !name.starts_with(|c: char| c.is_ascii_digit())
    })
}

/// Whether `word` refers to a unit, either by a name with a type suffix or by a mount path.
fn is_unit(word: &str) -> bool {
    let kind = NameParts::of(word).map(|parts| parts.kind);
    word.starts_with('/')
        || kind.is_some_and(|kind| kind == "scope" || UnitName::TYPES.contains(&kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_values_against_their_format() {
        for (form, good, bad) in [
            ("restart", "on-failure", "allways"),
            ("restart", "no", "Always"),
            ("service", "notify", "onshot"),
            ("flag", "Yes", "ja"),
            ("protect-system", "true", "fully"),
            ("time", "5min 20s", "5 minuten"),
            ("mode", "0750", "rwx"),
            ("signal", "SIGTERM", "TERMM"),
            ("signal", "SIGRTMIN+3", "99"),
            ("nice", "-5", "30"),
            ("memory", "1.5G", "1Q"),
            ("memory", "20%", "much"),
            ("limit", "1024:65536", "infinty"),
            ("percent", "150%", "2"),
            ("file", "-/etc/default/a", "etc/default/a"),
            ("directory", "~", "srv"),
            ("output", "append:/var/log/a.log", "/var/log/a.log"),
            ("environment", "A=1 \"B=a b\"", "A=1 b"),
            ("units", "a.service b@%i.target", "network"),
            ("calendar", "Mon *-*-* 03:00", "every day"),
            ("calendar", "*-02-29", "*-02-30"),
            ("number", "5", "five"),
        ] {
            assert_eq!(find_problem("K", form, good), None, "{form}");
            assert!(find_problem("K", form, bad).is_some(), "{form} {bad}");
        }
        let (_, instead) = find_problem("Restart", "restart", "allways").unwrap();
        assert_eq!(instead, "did you mean Restart=always?");
        let (_, instead) = find_problem("Restart", "restart", "always # for ever").unwrap();
        assert_eq!(
            instead,
            "move the comment to its own line, leaving Restart=always"
        );
    }

    /// A format without a check would silently accept invalid values.
    #[test]
    fn every_format_in_the_table_is_checked() {
        let forms = include_str!("settings.txt")
            .lines()
            .filter(|line| !line.starts_with(['#', '[']))
            .flat_map(str::split_whitespace);
        for (_, form) in forms.filter_map(|word| word.split_once(':')) {
            assert!(find_problem("K", form, "\u{1}?'").is_some(), "{form}");
        }
    }
}
