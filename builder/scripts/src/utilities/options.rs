//! Command-line option parsing, following GNU getopt_long(3).

use super::rare_options::find_option;
use crate::{InterpretError, Invocation};

/// Whether a long option takes a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Takes {
    Nothing,
    /// `--name=value` or `--name value`.
    Value,
    /// An optional value, accepted only as `--name=value`.
    Maybe,
}

impl Takes {
    const fn from_colons(count: usize) -> Self {
        match count {
            0 => Self::Nothing,
            1 => Self::Value,
            _ => Self::Maybe,
        }
    }
}

/// The options that a command accepts.
#[derive(Clone, Copy, Debug)]
pub(super) struct OptionGrammar {
    /// Short option letters. One trailing colon marks a required value, and two mark an optional
    /// value that must be attached.
    pub(super) short: &'static str,
    /// Long option names, each mapped to its short letter.
    pub(super) long: &'static [(&'static str, char, Takes)],
    /// Whether options may follow operands.
    pub(super) anywhere: bool,
}

/// Parsed options and operands, in command-line order.
#[derive(Debug, Default)]
pub(super) struct ParsedOptions {
    given: Vec<(char, Option<String>)>,
    pub(super) operands: Vec<String>,
}

impl ParsedOptions {
    /// Parses an invocation's arguments.
    ///
    /// # Errors
    /// Returns [`InterpretError`] for an option that is not in `grammar`.
    pub(super) fn read(
        call: &Invocation<'_>,
        grammar: &OptionGrammar,
    ) -> Result<Self, InterpretError> {
        Self::read_from(call, call.arguments, grammar)
    }

    /// Parses `arguments` instead of the invocation's own arguments.
    pub(super) fn read_from(
        call: &Invocation<'_>,
        arguments: &[String],
        grammar: &OptionGrammar,
    ) -> Result<Self, InterpretError> {
        let mut options = Self::default();
        let mut words = arguments.iter();
        while let Some(word) = words.next() {
            if word == "--" {
                options.operands.extend(words.cloned());
                break;
            }
            if let Some(long) = word.strip_prefix("--") {
                let (name, value) = match long.split_once('=') {
                    Some((name, value)) => (name, Some(value.to_owned())),
                    None => (long, None),
                };
                let rare = find_rare(call, &format!("--{name}"));
                let Some((letter, takes)) = rare.or_else(|| grammar.find_long(name)) else {
                    return Err(call.unknown_argument(word));
                };
                let value = match (takes, value) {
                    (Takes::Value, None) => match words.next() {
                        Some(value) => Some(value.clone()),
                        None => return Err(call.unknown_argument(word)),
                    },
                    (_, value) => value,
                };
                options.given.push((letter, value));
            } else if word.len() > 1 && word.starts_with('-') {
                let mut letters = word[1..].chars();
                while let Some(letter) = letters.next() {
                    let rare = || find_rare(call, &format!("-{letter}"));
                    let Some((letter, takes)) = grammar.find_short(letter).or_else(rare) else {
                        return Err(call.unknown_argument(word));
                    };
                    if takes == Takes::Nothing {
                        options.given.push((letter, None));
                        continue;
                    }
                    let rest = letters.as_str();
                    let value = match (rest.is_empty(), takes) {
                        (false, _) => Some(rest.to_owned()),
                        (true, Takes::Value) => match words.next() {
                            Some(value) => Some(value.clone()),
                            None => return Err(call.unknown_argument(word)),
                        },
                        (true, _) => None,
                    };
                    options.given.push((letter, value));
                    break;
                }
            } else {
                options.operands.push(word.clone());
                if !grammar.anywhere {
                    options.operands.extend(words.cloned());
                    break;
                }
            }
        }
        Ok(options)
    }

    /// Whether any of the options in `letters` was given.
    pub(super) fn has(&self, letters: &str) -> bool {
        self.given
            .iter()
            .any(|(letter, _)| letters.contains(*letter))
    }

    /// Returns the last value given for an option.
    pub(super) fn value(&self, letter: char) -> Option<&str> {
        self.values(letter).last()
    }

    /// Returns all values given for an option.
    pub(super) fn values(&self, letter: char) -> impl Iterator<Item = &str> {
        self.given
            .iter()
            .filter(move |(own, _)| *own == letter)
            .filter_map(|(_, value)| value.as_deref())
    }

    /// Returns whichever option in `letters` was given last.
    pub(super) fn last_of(&self, letters: &str) -> Option<char> {
        self.given
            .iter()
            .rev()
            .map(|(letter, _)| *letter)
            .find(|letter| letters.contains(*letter))
    }
}

fn find_rare(call: &Invocation<'_>, option: &str) -> Option<(char, Takes)> {
    find_option(call, option).map(|(letter, colons)| (letter, Takes::from_colons(colons)))
}

impl OptionGrammar {
    fn find_short(&self, letter: char) -> Option<(char, Takes)> {
        if letter == ':' {
            return None;
        }
        let at = self.short.find(letter)?;
        let rest = &self.short[at + letter.len_utf8()..];
        let colons = rest.chars().take_while(|char| *char == ':').count();
        Some((letter, Takes::from_colons(colons)))
    }

    /// Looks up a long option by its name or an unambiguous prefix.
    fn find_long(&self, name: &str) -> Option<(char, Takes)> {
        let exact = self.long.iter().find(|(own, _, _)| *own == name);
        let mut abbreviated = self.long.iter().filter(|(own, _, _)| own.starts_with(name));
        exact
            .or_else(|| {
                let first = abbreviated.next()?;
                abbreviated
                    .all(|(_, letter, _)| *letter == first.1)
                    .then_some(first)
            })
            .map(|(_, letter, takes)| (*letter, *takes))
    }
}
