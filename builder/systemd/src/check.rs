//! Validates unit files in recipes.

use crate::name::UnitName;
use crate::syntax::{LineContent, UnitFile, split_logical_lines};
use crate::{settings, specifier, value};

/// An error in the text of a unit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct UnitTextError {
    /// One-based.
    pub line: usize,
    /// Description of the problem and what was expected.
    pub problem: String,
    /// Suggested fix, if one is known.
    pub instead: Option<String>,
}

/// Configuration files other than units that use systemd's sectioned format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingsFile {
    /// Network configuration (systemd.network(5)).
    Network,
    /// A virtual network device (systemd.netdev(5)).
    NetDev,
    /// udev configuration of a network device (systemd.link(5)).
    Link,
    /// journald.conf(5).
    Journald,
    /// timesyncd.conf(5).
    Timesyncd,
    /// logind.conf(5).
    Logind,
    /// resolved.conf(5).
    Resolved,
}

impl SettingsFile {
    const fn key(self) -> &'static str {
        match self {
            Self::Network => "network",
            Self::NetDev => "netdev",
            Self::Link => "link",
            Self::Journald => "journald",
            Self::Timesyncd => "timesyncd",
            Self::Logind => "logind",
            Self::Resolved => "resolved",
        }
    }
}

/// Checks a configuration file for lines that its program would ignore.
///
/// # Errors
/// Returns a [`UnitTextError`] for the first such line.
pub fn check_settings(file: SettingsFile, text: &str) -> Result<(), UnitTextError> {
    let file = file.key();
    let known: Vec<&str> = settings::allowed_sections(file).into_iter().collect();
    check_sections(file, &known, text)
}

/// Checks a text that may have the sections `known`, with the settings listed for `file`.
pub(crate) fn check_sections(file: &str, known: &[&str], text: &str) -> Result<(), UnitTextError> {
    let mut section: Option<String> = None;
    for line in split_logical_lines(text) {
        let wrong = |problem: String, instead: Option<String>| {
            Err(UnitTextError {
                line: line.number,
                problem,
                instead,
            })
        };
        match (line.meaning, &section) {
            (LineContent::Section(name), _) => {
                if !known.contains(&name.as_str()) && !name.starts_with("X-") {
                    let near = settings::nearest(&name, known.iter().copied());
                    let instead = match near {
                        Some(near) => format!("did you mean [{near}]?"),
                        None if known.len() < 8 => {
                            format!("valid sections are [{}]", known.join("], ["))
                        }
                        None => format!("see systemd.{file}(5) for its sections"),
                    };
                    return wrong(format!("there is no section [{name}] here"), Some(instead));
                }
                section = Some(name);
            }
            (LineContent::Neither(line), _) => {
                return wrong(format!("{line:?} is neither [Section] nor Key=value"), None);
            }
            (LineContent::Setting { key, value }, None) => {
                let line = format!("{key}={value}");
                return wrong(format!("{line:?} is outside any section"), None);
            }
            (LineContent::Setting { key, value }, Some(section)) => {
                if let Some((problem, instead)) = check_setting(file, section, known, &key, &value)
                {
                    return wrong(problem, instead);
                }
            }
        }
    }
    Ok(())
}

/// Checks one setting and returns any problem with a suggested fix.
fn check_setting(
    file: &str,
    section: &str,
    others: &[&str],
    key: &str,
    value: &str,
) -> Option<(String, Option<String>)> {
    if section.starts_with("X-") || key.starts_with("X-") {
        return None;
    }
    match settings::value_format(file, section, key) {
        None => {
            let problem = format!("the section [{section}] has no setting {key}=");
            let meant = settings::suggest_setting(file, section, key, others);
            Some((
                problem,
                meant.or_else(|| Some("see its manual page for the valid settings".to_owned())),
            ))
        }
        Some(form) => {
            let (problem, instead) = value::find_problem(key, form, value)?;
            Some((problem, Some(instead)))
        }
    }
}

/// Finds an unknown specifier in a command that is not allowed to fail.
fn fatal_specifier(section: &str, key: &str, value: &str) -> Option<(String, Option<String>)> {
    let may_fail = value
        .trim_start_matches(['@', ':', '+', '!', '"', '\''])
        .starts_with('-');
    if may_fail || settings::value_format("unit", section, key) != Some("command") {
        return None;
    }
    let (problem, instead) = specifier::describe_unknown(key, specifier::find_unknown(value)?);
    Some((problem, Some(instead)))
}

/// Returns the type-specific section of a unit type, such as `Service`.
fn own_section(kind: &str) -> Option<&'static str> {
    match kind {
        "service" => Some("Service"),
        "socket" => Some("Socket"),
        "timer" => Some("Timer"),
        "path" => Some("Path"),
        "mount" => Some("Mount"),
        "automount" => Some("Automount"),
        "swap" => Some("Swap"),
        "slice" => Some("Slice"),
        _ => None,
    }
}

/// Checks a hand-written unit for anything that systemd would definitely reject or ignore:
/// malformed lines, sections that do not belong to the unit type, unknown settings and invalid
/// values. If `whole` is set, the text must be a complete unit; otherwise it is treated as a
/// drop-in.
///
/// # Errors
/// Returns a [`UnitTextError`] for the first such line.
pub fn check(name: &UnitName, text: &str, whole: bool) -> Result<(), UnitTextError> {
    let kind = name.kind();
    let own = own_section(kind);
    let known = |section: &str| {
        matches!(section, "Unit" | "Install") || section.starts_with("X-") || own == Some(section)
    };
    let mut sections = Vec::new();
    for line in split_logical_lines(text) {
        let wrong = |problem: String| {
            Err(UnitTextError {
                line: line.number,
                problem,
                instead: None,
            })
        };
        match line.meaning {
            LineContent::Section(section) if known(&section) => sections.push(section),
            LineContent::Section(section) => {
                return wrong(match own {
                    Some(own) => format!(
                        "a .{kind} unit has no section [{section}]: expected [Unit], [{own}] or \
                         [Install]"
                    ),
                    None => format!(
                        "a .{kind} unit has no section [{section}]: expected [Unit] or [Install]"
                    ),
                });
            }
            LineContent::Setting { key, value } if sections.is_empty() => {
                let line = format!("{key}={value}");
                return wrong(format!(
                    "{line:?} is outside any section: expected [Unit] first"
                ));
            }
            LineContent::Neither(line) if sections.is_empty() => {
                return wrong(format!(
                    "{line:?} is outside any section: expected [Unit] first"
                ));
            }
            LineContent::Setting { key, value } => {
                let section = sections.last().map_or("", String::as_str);
                let others: Vec<&str> = ["Unit", "Install"].into_iter().chain(own).collect();
                let found = check_setting("unit", section, &others, &key, &value)
                    .or_else(|| fatal_specifier(section, &key, &value).filter(|_| whole));
                if let Some((problem, instead)) = found {
                    return Err(UnitTextError {
                        line: line.number,
                        problem,
                        instead,
                    });
                }
            }
            LineContent::Neither(line) => {
                return wrong(format!("{line:?} is neither [Section] nor Key=value"));
            }
        }
    }
    // A unit with `SuccessAction=` may exist only to trigger that action, and needs nothing to run.
    let acts = !UnitFile::parse(text)
        .values("Unit", "SuccessAction")
        .is_empty();
    let lacks = own.filter(|own| !acts && !sections.iter().any(|section| section == own));
    match lacks {
        // The section is optional for slices. Other types need it to define what they do.
        Some(own) if whole && own != "Slice" => Err(UnitTextError {
            line: text.lines().count().max(1),
            problem: format!("a .{kind} unit needs a [{own}] section"),
            instead: None,
        }),
        // systemd treats an empty file as a masked unit.
        _ if text.trim().is_empty() => Err(UnitTextError {
            line: 1,
            problem: "it is empty".to_owned(),
            instead: None,
        }),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wrong(name: &str, text: &str, whole: bool) -> String {
        let name: UnitName = name.parse().unwrap();
        check(&name, text, whole).unwrap_err().to_string()
    }

    #[test]
    fn reports_lines_that_systemd_would_ignore() {
        let right = "# what\n[Unit]\nDescription=a \\\n  b [c\n\n[Service]\nExecStart=/bin/true\n\
                     [X-Note]\na=b\n[Install]\nWantedBy=multi-user.target\n";
        let name: UnitName = "a.service".parse().unwrap();
        check(&name, right, true).unwrap();
        check(&name, "[Service]\nMemoryMax=1G\n", false).unwrap();
        assert_eq!(
            wrong("a.service", "ExecStart=/bin/true\n", true),
            "line 1: \"ExecStart=/bin/true\" is outside any section: expected [Unit] first"
        );
        assert_eq!(
            wrong("a.timer", "[Unit]\n\n[Service]\n", true),
            "line 3: a .timer unit has no section [Service]: expected [Unit], [Timer] or [Install]"
        );
        assert_eq!(
            wrong("a.service", "[Service]\nExecStart /bin/true\n", false),
            "line 2: \"ExecStart /bin/true\" is neither [Section] nor Key=value"
        );
        assert_eq!(
            wrong("a.service", "[Unit]\nDescription=x\n", true),
            "line 2: a .service unit needs a [Service] section"
        );
        assert_eq!(wrong("a.target", "", true), "line 1: it is empty");
        check(&name, "[Unit]\nDescription=x\n", false).unwrap();
    }
}
