//! Parameter expansion (POSIX 2.5, 2.6.2).

use super::state::{PROCESS_ID, Shell, Unwind};
use crate::pattern::Pattern;
use crate::syntax::Dialect;
use crate::syntax::ast::{Fallback, Parameter, ParameterOperation, ShellWord};
use crate::{encode, randomness};

/// The result of a parameter expansion.
pub(super) enum Expansion<'w> {
    Text(String),
    Fields(Vec<String>),
    /// The unexpanded `word` of `${x-word}`.
    Word(&'w ShellWord),
}

enum ParameterValue {
    Unset,
    Text(String),
    List(Vec<String>),
}

impl ParameterValue {
    fn is_null(&self) -> bool {
        match self {
            Self::Unset => true,
            Self::Text(text) => text.is_empty(),
            Self::List(values) => values.iter().all(String::is_empty) && values.len() < 2,
        }
    }

    fn is_unset(&self) -> bool {
        match self {
            Self::Unset => true,
            Self::Text(_) => false,
            Self::List(values) => values.is_empty(),
        }
    }

    fn map(self, change: impl Fn(&str) -> String) -> Self {
        match self {
            Self::Unset => Self::Unset,
            Self::Text(text) => Self::Text(change(&text)),
            Self::List(values) => Self::List(values.iter().map(|value| change(value)).collect()),
        }
    }
}

impl Shell<'_> {
    pub(super) fn expand_parameter<'w>(
        &mut self,
        parameter: &'w Parameter,
        quoted: bool,
    ) -> Result<Expansion<'w>, Unwind> {
        if matches!(parameter.operation, ParameterOperation::Bad) {
            return self.fail("Bad substitution");
        }
        let value = self.look_up_parameter(parameter, quoted)?;
        if let ParameterOperation::Fallback { kind, colon, word } = &parameter.operation {
            return self.apply_fallback(parameter, value, *kind, *colon, word);
        }
        if value.is_unset() && self.options.nounset && !matches!(parameter.name.as_str(), "@" | "*")
        {
            return self.fail(&format!("{}: parameter not set", parameter.name));
        }
        let value = match &parameter.operation {
            ParameterOperation::Length => return self.expand_length(parameter, &value),
            ParameterOperation::Remove {
                suffix,
                longest,
                pattern,
            } => {
                let pattern = Pattern::new(&self.expand_pattern(pattern)?);
                if let ParameterValue::Text(text) = &value {
                    self.world.budget.step(text.len() / 16, &self.process.at)?;
                }
                value.map(|text| remove_affix(text, &pattern, *suffix, *longest))
            }
            ParameterOperation::Substring { offset, length } => {
                self.take_substring(value, offset, length.as_ref())?
            }
            ParameterOperation::Replace { all, pattern, text } => {
                let pattern = self.expand_pattern(pattern)?;
                let text = self.expand_text(text)?;
                value.map(|value| replace_matches(value, &pattern, &text, *all))
            }
            ParameterOperation::Case { upper, all } => {
                value.map(|text| change_case(text, *upper, *all))
            }
            ParameterOperation::Plain
            | ParameterOperation::Fallback { .. }
            | ParameterOperation::Bad => value,
        };
        Ok(match value {
            ParameterValue::Unset => Expansion::Text(String::new()),
            ParameterValue::Text(text) => Expansion::Text(text),
            ParameterValue::List(values) => Expansion::Fields(values),
        })
    }

    fn apply_fallback<'w>(
        &mut self,
        parameter: &'w Parameter,
        value: ParameterValue,
        kind: Fallback,
        colon: bool,
        word: &'w ShellWord,
    ) -> Result<Expansion<'w>, Unwind> {
        let missing = if colon {
            value.is_null()
        } else {
            value.is_unset()
        };
        match (kind, missing) {
            (Fallback::Use, true) | (Fallback::Alternative, false) => Ok(Expansion::Word(word)),
            (Fallback::Alternative, true) => Ok(Expansion::Text(String::new())),
            (Fallback::Assign, true) => {
                let text = self.expand_text(word)?;
                if !crate::syntax::ast::is_name(&parameter.name) {
                    return self.fail(&format!("{}: bad variable name", parameter.name));
                }
                self.assign(&parameter.name, text.clone())?;
                Ok(Expansion::Text(text))
            }
            (Fallback::Fail, true) => {
                let mut message = self.expand_text(word)?;
                if message.is_empty() {
                    message = if colon {
                        "parameter not set or null".to_owned()
                    } else {
                        "parameter not set".to_owned()
                    };
                }
                self.fail(&format!("{}: {message}", parameter.name))
            }
            (Fallback::Use | Fallback::Assign | Fallback::Fail, false) => Ok(match value {
                ParameterValue::Unset => Expansion::Text(String::new()),
                ParameterValue::Text(text) => Expansion::Text(text),
                ParameterValue::List(values) => Expansion::Fields(values),
            }),
        }
    }

    fn look_up_parameter(
        &mut self,
        parameter: &Parameter,
        quoted: bool,
    ) -> Result<ParameterValue, Unwind> {
        let name = parameter.name.as_str();
        self.check_not_random(name)?;
        if let Some(index) = &parameter.index {
            return self.index_array(name, index, quoted);
        }
        Ok(match name {
            "@" => ParameterValue::List(self.positional.clone()),
            "*" if quoted => ParameterValue::Text(self.join_fields(&self.positional)),
            "*" => ParameterValue::List(self.positional.clone()),
            _ => match self.parameter_text(name) {
                Some(text) => ParameterValue::Text(text),
                None => ParameterValue::Unset,
            },
        })
    }

    /// Rejects the variables that bash fills with random numbers.
    pub(super) fn check_not_random(&mut self, name: &str) -> Result<(), Unwind> {
        let is_bash = self.dialect == Dialect::Bash || self.process.is_under_bash;
        if is_bash && matches!(name, "RANDOM" | "SRANDOM") {
            randomness::refuse_value(self.world, &self.process.at, &format!("${name}"))?;
        }
        Ok(())
    }

    /// Returns one or all elements of a bash array.
    fn index_array(
        &mut self,
        name: &str,
        index: &ShellWord,
        quoted: bool,
    ) -> Result<ParameterValue, Unwind> {
        let scalar = || self.parameter_text(name).map_or_default(|text| vec![text]);
        let values = self.arrays.get(name).cloned().unwrap_or_else(scalar);
        match index.as_literal() {
            Some("@") => return Ok(ParameterValue::List(values)),
            Some("*") if quoted => return Ok(ParameterValue::Text(self.join_fields(&values))),
            Some("*") => return Ok(ParameterValue::List(values)),
            _ => {}
        }
        let index = self.evaluate_arithmetic(index)?;
        let index = match usize::try_from(index) {
            Ok(index) => Some(index),
            Err(_) => i64::try_from(values.len())
                .ok()
                .and_then(|length| usize::try_from(length + index).ok()),
        };
        Ok(index
            .and_then(|index| values.get(index).cloned())
            .map_or(ParameterValue::Unset, ParameterValue::Text))
    }

    /// Joins values with the first character of IFS, as in `"$*"`.
    pub(super) fn join_fields(&self, values: &[String]) -> String {
        let separator = self
            .process
            .variables
            .get("IFS")
            .map_or(Some(' '), |ifs| ifs.chars().next());
        values.join(separator.map(String::from).as_deref().unwrap_or(""))
    }

    /// Returns the value of a variable, positional parameter or special parameter, if it is set.
    pub(super) fn parameter_text(&self, name: &str) -> Option<String> {
        Some(match name {
            "#" => self.positional.len().to_string(),
            "?" => self.status.0.to_string(),
            "$" => PROCESS_ID.to_string(),
            "!" => return self.background.map(|number| number.to_string()),
            "-" => self.options.letters(),
            "0" => self.name.clone(),
            "LINENO" if self.dialect == Dialect::Bash => self.process.at.line.to_string(),
            "PPID" => (PROCESS_ID - 1).to_string(),
            _ if name.starts_with(|char: char| char.is_ascii_digit()) => {
                let number: usize = name.parse().ok()?;
                return self.positional.get(number.checked_sub(1)?).cloned();
            }
            _ => {
                if let Some(array) = self.arrays.get(name) {
                    return array.first().cloned();
                }
                return self.process.variables.get(name).map(str::to_owned);
            }
        })
    }

    fn expand_length<'w>(
        &mut self,
        parameter: &Parameter,
        value: &ParameterValue,
    ) -> Result<Expansion<'w>, Unwind> {
        let length = match value {
            ParameterValue::Unset => 0,
            ParameterValue::Text(text) => encode(text).len(),
            ParameterValue::List(values) if parameter.index.is_some() => values.len(),
            ParameterValue::List(values) => values.len(),
        };
        Ok(Expansion::Text(length.to_string()))
    }

    fn take_substring(
        &mut self,
        value: ParameterValue,
        offset: &ShellWord,
        length: Option<&ShellWord>,
    ) -> Result<ParameterValue, Unwind> {
        let offset = self.evaluate_arithmetic(offset)?;
        let length = match length {
            Some(length) => Some(self.evaluate_arithmetic(length)?),
            None => None,
        };
        Ok(match value {
            ParameterValue::Unset => ParameterValue::Unset,
            ParameterValue::Text(text) => {
                let chars: Vec<char> = text.chars().collect();
                let (start, end) = substring_range(chars.len(), offset, length);
                ParameterValue::Text(chars[start..end].iter().collect())
            }
            ParameterValue::List(values) => {
                let (start, end) = substring_range(values.len(), offset, length);
                ParameterValue::List(values[start..end].to_vec())
            }
        })
    }
}

/// Converts an offset and a length to a range. Negative values count from the end.
fn substring_range(count: usize, offset: i64, length: Option<i64>) -> (usize, usize) {
    let count = i64::try_from(count).unwrap_or(i64::MAX);
    let start = if offset < 0 {
        (count + offset).max(0)
    } else {
        offset.min(count)
    };
    let end = match length {
        None => count,
        Some(length) if length < 0 => (count + length).max(start),
        Some(length) => start.saturating_add(length).min(count),
    };
    (
        usize::try_from(start).unwrap_or(0),
        usize::try_from(end).unwrap_or(0),
    )
}

fn remove_affix(text: &str, pattern: &Pattern, suffix: bool, longest: bool) -> String {
    if suffix {
        let length = pattern.match_suffix(text, longest).unwrap_or(0);
        text[..text.len() - length].to_owned()
    } else {
        let length = pattern.match_prefix(text, longest).unwrap_or(0);
        text[length..].to_owned()
    }
}

fn replace_matches(value: &str, pattern: &str, text: &str, all: bool) -> String {
    if let Some(prefix) = pattern.strip_prefix('#') {
        return match Pattern::new(prefix).match_prefix(value, true) {
            Some(length) => format!("{text}{}", &value[length..]),
            None => value.to_owned(),
        };
    }
    if let Some(suffix) = pattern.strip_prefix('%') {
        return match Pattern::new(suffix).match_suffix(value, true) {
            Some(length) => format!("{}{text}", &value[..value.len() - length]),
            None => value.to_owned(),
        };
    }
    let pattern = Pattern::new(pattern);
    let mut result = String::new();
    let mut rest = value;
    while let Some((start, end)) = pattern.find(rest) {
        result.push_str(&rest[..start]);
        result.push_str(text);
        rest = &rest[end..];
        if !all {
            break;
        }
    }
    result.push_str(rest);
    result
}

fn change_case(text: &str, upper: bool, all: bool) -> String {
    let change = |text: &str| {
        if upper {
            text.to_uppercase()
        } else {
            text.to_lowercase()
        }
    };
    let first = text.chars().next().map_or(0, char::len_utf8);
    if all {
        change(text)
    } else {
        format!("{}{}", change(&text[..first]), &text[first..])
    }
}
