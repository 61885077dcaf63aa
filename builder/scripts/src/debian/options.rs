//! Option parsing in the style of getopt_long(3).

/// An option that a command accepts.
#[derive(Clone, Copy, Debug)]
pub(super) struct KnownOption {
    /// The long name, which is used for lookups. An option without one uses its letter.
    pub(super) name: &'static str,
    pub(super) letter: Option<char>,
    pub(super) takes_value: bool,
}

/// Declares an option that takes no value.
pub(super) const fn flag(name: &'static str, letter: Option<char>) -> KnownOption {
    KnownOption {
        name,
        letter,
        takes_value: false,
    }
}

pub(super) const fn value(name: &'static str, letter: Option<char>) -> KnownOption {
    KnownOption {
        name,
        letter,
        takes_value: true,
    }
}

/// The parsed arguments of an invocation.
#[derive(Clone, Debug, Default)]
pub(super) struct CallArguments {
    given: Vec<(&'static str, String)>,
    /// Positional arguments, in order.
    pub(super) operands: Vec<String>,
}

impl CallArguments {
    /// Splits arguments into options and operands. On an unknown option or a missing value, returns
    /// the offending argument as the error.
    pub(super) fn parse(arguments: &[String], known: &[KnownOption]) -> Result<Self, String> {
        let mut options = Self::default();
        let mut rest = arguments.iter();
        while let Some(argument) = rest.next() {
            if argument == "--" {
                options.operands.extend(rest.cloned());
                break;
            }
            if let Some(long) = argument.strip_prefix("--") {
                let (name, given) = match long.split_once('=') {
                    Some((name, value)) => (name, Some(value.to_owned())),
                    None => (long, None),
                };
                let found = known
                    .iter()
                    .find(|known| known.name == name)
                    .ok_or_else(|| argument.clone())?;
                let value = match (found.takes_value, given) {
                    (false, None) => String::new(),
                    (false, Some(_)) => return Err(argument.clone()),
                    (true, Some(value)) => value,
                    (true, None) => rest.next().ok_or_else(|| argument.clone())?.clone(),
                };
                options.given.push((found.name, value));
            } else if argument.len() > 1 && argument.starts_with('-') {
                options.parse_short_options(argument, known, &mut rest)?;
            } else {
                options.operands.push(argument.clone());
            }
        }
        Ok(options)
    }

    /// Parses short options: `-abc`, `-bVALUE` or `-b VALUE`.
    fn parse_short_options<'a>(
        &mut self,
        argument: &str,
        known: &[KnownOption],
        rest: &mut impl Iterator<Item = &'a String>,
    ) -> Result<(), String> {
        for (at, letter) in argument[1..].char_indices() {
            let found = known
                .iter()
                .find(|known| known.letter == Some(letter))
                .ok_or_else(|| argument.to_owned())?;
            if !found.takes_value {
                self.given.push((found.name, String::new()));
                continue;
            }
            let attached = &argument[1 + at + letter.len_utf8()..];
            let value = match attached {
                "" => rest.next().ok_or_else(|| argument.to_owned())?.clone(),
                attached => attached.to_owned(),
            };
            self.given.push((found.name, value));
            break;
        }
        Ok(())
    }

    /// Whether an option was given.
    pub(super) fn has(&self, name: &str) -> bool {
        self.given.iter().any(|(given, _)| *given == name)
    }

    /// Returns the last value given for an option.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        let mut given = self.given.iter().rev();
        let (_, value) = given.find(|(given, _)| *given == name)?;
        Some(value)
    }

    /// Returns the operand at index `at`.
    pub(super) fn operand(&self, at: usize) -> Option<&str> {
        self.operands.get(at).map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [KnownOption; 3] = [
        flag("quiet", Some('q')),
        value("home", Some('d')),
        flag("system", Some('r')),
    ];

    fn parse(arguments: &[&str]) -> Result<CallArguments, String> {
        let arguments: Vec<String> = arguments.iter().map(|&text| text.to_owned()).collect();
        CallArguments::parse(&arguments, &KNOWN)
    }

    #[test]
    fn parses_long_and_short_options() {
        let options = parse(&["-rqd/a", "--home", "/b", "name", "--home=/c", "--", "-x"]).unwrap();
        assert!(options.has("quiet") && options.has("system"));
        assert_eq!(options.value("home"), Some("/c"));
        assert_eq!(options.operands, ["name", "-x"]);
    }

    #[test]
    fn error_names_the_offending_argument() {
        assert_eq!(parse(&["-rx"]).unwrap_err(), "-rx");
        assert_eq!(parse(&["--what=1"]).unwrap_err(), "--what=1");
        assert_eq!(parse(&["--home"]).unwrap_err(), "--home");
    }
}
