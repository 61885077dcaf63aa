//! Value parsers for command-line arguments. Their errors describe the expected input.

use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use clap::{Arg, Command, Error};
use std::ffi::OsStr;
use std::time::Duration;

/// Parses an integer from `least` to `most`, inclusive.
pub(super) fn number_parser<T>(least: u64, most: u64) -> impl TypedValueParser<Value = T>
where
    T: TryFrom<u64> + Clone + Send + Sync + 'static,
{
    StringValueParser::new().try_map(move |text| {
        let number: Option<u64> = text.parse().ok();
        let number = number.filter(|number| (least..=most).contains(number));
        number
            .and_then(|number| T::try_from(number).ok())
            .ok_or_else(|| format!("expected a whole number from {least} to {most}"))
    })
}

/// Parses a duration in weeks, days, hours or minutes, such as `30d`. The default unit is days.
pub(super) fn parse_age(text: &str) -> Result<Duration, String> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let (number, unit) = text.split_at(digits);
    let seconds = match unit {
        "w" => 7 * 86_400,
        "d" | "" => 86_400,
        "h" => 3600,
        "m" => 60,
        _ => 0,
    };
    let number = number.parse().ok().filter(|_| seconds > 0);
    number
        .and_then(|number: u64| number.checked_mul(seconds))
        .map(Duration::from_secs)
        .ok_or_else(|| "expected a number of days, or a duration such as 30d, 2w or 12h".to_owned())
}

/// A parser for a fixed set of keywords.
#[derive(Clone)]
pub(super) struct WordParser<T: 'static> {
    /// The accepted values.
    pub(super) all: &'static [T],
    /// Returns a value's keyword.
    pub(super) word: fn(T) -> &'static str,
    /// Returns a hint for a common but unsupported keyword.
    pub(super) other: fn(&str) -> Option<String>,
}

impl<T: Copy + Send + Sync + 'static> TypedValueParser for WordParser<T> {
    type Value = T;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<T, Error> {
        let Self { all, word, other } = self.clone();
        let parser = StringValueParser::new().try_map(move |text| {
            all.iter()
                .copied()
                .find(|one| word(*one) == text)
                .ok_or_else(|| {
                    let words: Vec<&str> = all.iter().map(|one| word(*one)).collect();
                    let expected = format!("expected {}", words.join(" or "));
                    other(&text).unwrap_or(expected)
                })
        });
        parser.parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let words = self
            .all
            .iter()
            .map(|one| PossibleValue::new((self.word)(*one)));
        Some(Box::new(words))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_ages_with_units() {
        let days = |days: u64| Ok(Duration::from_secs(days * 86_400));
        assert_eq!(parse_age("30"), days(30));
        assert_eq!(parse_age("30d"), days(30));
        assert_eq!(parse_age("2w"), days(14));
        assert_eq!(parse_age("48h"), days(2));
        for bad in ["", "d", "30 days", "-1", "1y", "99999999999999999999"] {
            assert!(parse_age(bad).is_err(), "{bad}");
        }
    }
}
