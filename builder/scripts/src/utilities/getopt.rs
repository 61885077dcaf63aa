//! util-linux's getopt(1), which normalizes a script's options and quotes them for the shell.

use crate::{CommandStatus, InterpretError, Invocation};
use std::fmt::Write as _;

/// Whether an option takes a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ValueRule {
    None,
    Needed,
    Optional,
}

/// getopt's own options, which describe the options that the script accepts.
#[derive(Debug, Default)]
struct GetoptSettings {
    short: Option<String>,
    long: Vec<String>,
    unquoted: bool,
    quiet: bool,
    parameters: Vec<String>,
}

impl GetoptSettings {
    fn parse(arguments: &[String]) -> Result<Self, String> {
        let mut own = Self::default();
        let mut words = arguments.iter().cloned();
        while let Some(word) = words.next() {
            let (option, value) = match word.split_once('=') {
                Some((option, value)) if option.starts_with("--") => {
                    (option.to_owned(), Some(value.to_owned()))
                }
                _ => (word.clone(), None),
            };
            let mut value = || value.clone().or_else(|| words.next()).ok_or(word.clone());
            match option.as_str() {
                "--" => {
                    own.parameters.extend(words);
                    break;
                }
                "-o" | "--options" => own.short = Some(value()?),
                "-l" | "--long" | "--longoptions" => {
                    let names = value()?;
                    own.long.extend(names.split([',', ' ']).map(str::to_owned));
                }
                "-n" | "--name" | "-s" | "--shell" => drop(value()?),
                "-u" | "--unquoted" => own.unquoted = true,
                "-q" | "--quiet" => own.quiet = true,
                "-a" | "--alternative" => return Err(word),
                other if other.starts_with('-') => return Err(word),
                _ => {
                    own.parameters.push(word);
                    own.parameters.extend(words);
                    break;
                }
            }
        }
        // Without `-o`, the first parameter is the short option string. If getopt is given no
        // options at all, the output is unquoted.
        if own.short.is_none() && !own.parameters.is_empty() {
            own.short = Some(own.parameters.remove(0));
            let is_old = arguments
                .first()
                .is_some_and(|first| !first.starts_with('-'));
            own.unquoted |= is_old;
            if own.parameters.first().is_some_and(|first| first == "--") && is_old {
                own.parameters.remove(0);
            }
        }
        Ok(own)
    }

    fn of_letter(&self, letter: char) -> Option<ValueRule> {
        let letters = self.short.as_deref().unwrap_or_default();
        let letters = letters.trim_start_matches(['+', '-']);
        let at = letters.find(letter).filter(|_| letter != ':')?;
        let rest = &letters[at + letter.len_utf8()..];
        Some(parse_value_rule(rest))
    }

    /// Looks up a long option by its name or an unambiguous prefix.
    fn of_name(&self, given: &str) -> Option<(&str, ValueRule)> {
        let all: Vec<(&str, ValueRule)> = self
            .long
            .iter()
            .map(|entry| {
                let name = entry.trim_end_matches(':');
                (name, parse_value_rule(&entry[name.len()..]))
            })
            .filter(|(name, _)| name.starts_with(given))
            .collect();
        match all[..] {
            [only] => Some(only),
            _ => all.into_iter().find(|(name, _)| *name == given),
        }
    }
}

/// Interprets the colons after an option name.
fn parse_value_rule(colons: &str) -> ValueRule {
    match colons.as_bytes() {
        [b':', b':', ..] => ValueRule::Optional,
        [b':', ..] => ValueRule::Needed,
        _ => ValueRule::None,
    }
}

/// Returns the line for `eval set --` and any error messages.
fn normalize_arguments(own: &GetoptSettings) -> (String, Vec<String>) {
    let (mut line, mut operands, mut wrong) = (String::new(), Vec::new(), Vec::new());
    let quoted = |text: &str| {
        if own.unquoted {
            text.to_owned()
        } else {
            format!("'{}'", text.replace('\'', "'\\''"))
        }
    };
    // Writing to a `String` cannot fail.
    let mut put = |option: &str, value: Option<&str>| {
        let _ = write!(line, " {option}");
        if let Some(value) = value {
            let _ = write!(line, " {}", quoted(value));
        }
    };
    let mut words = own.parameters.iter();
    while let Some(word) = words.next() {
        if word == "--" {
            operands.extend(words);
            break;
        }
        if let Some(long) = word.strip_prefix("--") {
            let (given, attached) = match long.split_once('=') {
                Some((given, value)) => (given, Some(value)),
                None => (long, None),
            };
            match own.of_name(given) {
                None => wrong.push(format!("unrecognized option '--{given}'")),
                Some((name, ValueRule::None)) if attached.is_some() => {
                    wrong.push(format!("option '--{name}' doesn't allow an argument"));
                }
                Some((name, ValueRule::None)) => put(&format!("--{name}"), None),
                Some((name, ValueRule::Optional)) => {
                    put(&format!("--{name}"), Some(attached.unwrap_or_default()));
                }
                Some((name, ValueRule::Needed)) => {
                    match attached.or_else(|| words.next().map(String::as_str)) {
                        Some(value) => put(&format!("--{name}"), Some(value)),
                        None => wrong.push(format!("option '--{name}' requires an argument")),
                    }
                }
            }
        } else if word.len() > 1 && word.starts_with('-') {
            let mut letters = word[1..].chars();
            while let Some(letter) = letters.next() {
                let rest = letters.as_str();
                let attached = (!rest.is_empty()).then_some(rest);
                match own.of_letter(letter) {
                    None => wrong.push(format!("invalid option -- '{letter}'")),
                    Some(ValueRule::None) => {
                        put(&format!("-{letter}"), None);
                        continue;
                    }
                    Some(ValueRule::Optional) => {
                        put(&format!("-{letter}"), Some(rest));
                    }
                    Some(ValueRule::Needed) => {
                        match attached.or_else(|| words.next().map(String::as_str)) {
                            Some(value) => put(&format!("-{letter}"), Some(value)),
                            None => {
                                wrong.push(format!("option requires an argument -- '{letter}'"))
                            }
                        }
                    }
                }
                if own.of_letter(letter).is_some() {
                    break;
                }
            }
        } else if own
            .short
            .as_ref()
            .is_some_and(|short| short.starts_with('+'))
        {
            operands.push(word);
            operands.extend(words);
            break;
        } else {
            operands.push(word);
        }
    }
    line.push_str(" --");
    for operand in operands {
        line.push(' ');
        line.push_str(&quoted(operand));
    }
    (line, wrong)
}

pub(super) fn getopt(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if matches!(call.arguments, [only] if only == "-T" || only == "--test") {
        return Ok(CommandStatus(4));
    }
    let own = match GetoptSettings::parse(call.arguments) {
        Ok(own) => own,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    let (line, wrong) = normalize_arguments(&own);
    if !own.quiet {
        for why in &wrong {
            call.complain(why)?;
        }
    }
    call.print(&format!("{line}\n"))?;
    Ok(CommandStatus::of(wrong.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses util-linux's getopt as the oracle.
    #[test]
    fn output_matches_the_real_getopt() {
        for arguments in [
            &[
                "-o",
                "ab:c::",
                "--long",
                "alpha,beta:,gamma::",
                "--",
                "x",
                "-a",
                "-bval",
                "--beta=it's",
                "y",
            ][..],
            &["-o", "+ab", "--", "-a", "x", "-b"],
            &[
                "-o",
                "ab:",
                "-l",
                "alpha",
                "--",
                "--al",
                "-b",
                "two words",
                "--",
                "-a",
            ],
            &[
                "-o",
                "c::",
                "--long=gamma::",
                "--",
                "-c",
                "-cx",
                "--gamma",
                "--gamma=1",
            ],
            &["ab:", "-a", "-b", "x", "y"],
            &[
                "-n", "me", "-l", "alpha:", "--", "+ab:", "--alpha", "1", "-b2", "y", "-a",
            ],
        ] {
            let real = std::process::Command::new("getopt")
                .args(arguments)
                .output()
                .unwrap();
            let arguments: Vec<String> = arguments.iter().map(|&word| word.to_owned()).collect();
            let (line, wrong) = normalize_arguments(&GetoptSettings::parse(&arguments).unwrap());
            assert_eq!(format!("{line}\n").as_bytes(), real.stdout, "{arguments:?}");
            assert_eq!(wrong.is_empty(), real.status.success(), "{arguments:?}");
        }
    }
}
