use super::option::OptionKind;
use serde::Serialize;

/// The value of an etcd option.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum OptionValue {
    Flag(bool),
    Number(u64),
    /// A printable ASCII string.
    Text(String),
    /// A duration, both as written and in nanoseconds, which the configuration file requires.
    Duration {
        #[serde(rename = "duration")]
        text: String,
        #[serde(skip)]
        nanoseconds: u64,
    },
    List(Vec<String>),
}

/// The reason that a value is invalid for its option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OptionValueError {
    /// The expected value, used as the span label.
    pub expected: String,
    pub help: String,
}

fn expected_error(what: impl Into<String>, help: impl Into<String>) -> OptionValueError {
    OptionValueError {
        expected: what.into(),
        help: help.into(),
    }
}

impl OptionKind {
    /// Describes the accepted values, as a noun phrase with an article.
    pub fn describe(self) -> String {
        match self {
            Self::Flag => "true or false".to_owned(),
            Self::Duration => "a duration in quotes".to_owned(),
            Self::Number(most) => format!("a whole number up to {most}"),
            Self::Text => "a string".to_owned(),
            Self::Path => "an absolute path in quotes".to_owned(),
            Self::Choice(words) => {
                let words: Vec<String> = words.iter().map(|word| format!("\"{word}\"")).collect();
                words.join(" or ")
            }
            Self::List | Self::Joined => "an array of strings".to_owned(),
            Self::Gates => "an array of `\"Name=true\"` or `\"Name=false\"`".to_owned(),
        }
    }

    /// Returns an example value, as TOML.
    pub const fn example(self) -> &'static str {
        match self {
            Self::Flag => "true",
            Self::Duration => "\"300ms\"",
            Self::Number(_) => "1000",
            Self::Text => "\"text\"",
            Self::Path => "\"/etc/etcd/revoked.pem\"",
            Self::Choice(_) => "one of these strings",
            Self::List | Self::Joined => "[\"one\", \"two\"]",
            Self::Gates => "[\"InitialCorruptCheck=true\"]",
        }
    }

    fn type_error(self) -> OptionValueError {
        expected_error(self.describe(), format!("for example {}", self.example()))
    }

    /// Validates a boolean value.
    ///
    /// # Errors
    /// Returns [`OptionValueError`] if the option has a different type.
    pub fn check_flag(self, value: bool) -> Result<OptionValue, OptionValueError> {
        match self {
            Self::Flag => Ok(OptionValue::Flag(value)),
            _ => Err(self.type_error()),
        }
    }

    /// Validates an integer value.
    ///
    /// # Errors
    /// Returns [`OptionValueError`] if the value is too large or the option has a different type.
    pub fn check_number(self, value: Option<u64>) -> Result<OptionValue, OptionValueError> {
        match (self, value) {
            (Self::Number(most), Some(value)) if value <= most => Ok(OptionValue::Number(value)),
            _ => Err(self.type_error()),
        }
    }

    /// Validates a string value.
    ///
    /// # Errors
    /// Returns [`OptionValueError`] if the value is malformed or the option has a different type.
    pub fn check_text(self, value: &str) -> Result<OptionValue, OptionValueError> {
        match self {
            Self::Text if is_printable(value) => Ok(OptionValue::Text(value.to_owned())),
            Self::Text => Err(expected_error(
                "printable ASCII characters",
                "use one line of ASCII text without tabs",
            )),
            Self::Path if is_printable(value) && value.starts_with('/') => {
                Ok(OptionValue::Text(value.to_owned()))
            }
            Self::Choice(words) if words.contains(&value) => {
                Ok(OptionValue::Text(value.to_owned()))
            }
            Self::Choice(words) => {
                let help = match crate::error::closest_match(value, words.iter().copied()) {
                    Some(word) => format!("did you mean \"{word}\"?"),
                    None => "one of these strings".to_owned(),
                };
                Err(expected_error(self.describe(), help))
            }
            Self::Duration => match parse_go_duration(value) {
                Some(nanoseconds) => Ok(OptionValue::Duration {
                    text: value.to_owned(),
                    nanoseconds,
                }),
                None => Err(expected_error(
                    "a number with a unit",
                    "units are ns, us, ms, s, m and h: \"300ms\", \"1h30m\"",
                )),
            },
            Self::List | Self::Joined | Self::Gates => Err(expected_error(
                self.describe(),
                format!("write it in brackets: [{value:?}]"),
            )),
            Self::Number(_) if value.parse::<u64>().is_ok() => Err(expected_error(
                self.describe(),
                format!("write it without quotes: {value}"),
            )),
            Self::Flag if matches!(value, "true" | "false") => Err(expected_error(
                self.describe(),
                format!("write it without quotes: {value}"),
            )),
            _ => Err(self.type_error()),
        }
    }

    /// Validates an array of strings.
    ///
    /// # Errors
    /// Returns [`OptionValueError`] if an element is malformed or the option has a different type.
    pub fn check_list(self, values: &[&str]) -> Result<OptionValue, OptionValueError> {
        let whole = |text: &&str| !text.is_empty() && is_printable(text) && !text.contains(',');
        match self {
            Self::List | Self::Joined | Self::Gates if !values.iter().all(whole) => {
                Err(expected_error(
                    "strings without commas",
                    "quote each item separately: [\"one\", \"two\"]",
                ))
            }
            Self::Gates if !values.iter().all(|text| is_gate(text)) => Err(self.type_error()),
            Self::List | Self::Joined | Self::Gates if values.is_empty() => Err(expected_error(
                "at least one string",
                "omit the option to use etcd's default",
            )),
            Self::List | Self::Joined | Self::Gates => Ok(OptionValue::List(
                values.iter().map(|&text| text.to_owned()).collect(),
            )),
            _ => Err(self.type_error()),
        }
    }
}

fn is_printable(text: &str) -> bool {
    text.bytes().all(|byte| (b' '..=b'~').contains(&byte))
}

fn is_gate(text: &str) -> bool {
    text.split_once('=').is_some_and(|(name, value)| {
        !name.is_empty()
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric())
            && matches!(value, "true" | "false")
    })
}

/// Parses a duration into nanoseconds like Go's `time.ParseDuration`. Returns `None` if it is
/// malformed, negative, or too large for Go (292 years). At most nine fractional digits are
/// accepted.
pub(crate) fn parse_go_duration(text: &str) -> Option<u64> {
    const UNITS: [(&str, u64); 6] = [
        ("ns", 1),
        ("us", 1_000),
        ("ms", 1_000_000),
        ("s", 1_000_000_000),
        ("m", 60_000_000_000),
        ("h", 3_600_000_000_000),
    ];
    if text == "0" {
        return Some(0);
    }
    let mut rest = text;
    let mut total = 0_u64;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.')?;
        let (number, after) = rest.split_at(digits);
        let end = after
            .find(|c: char| !c.is_ascii_lowercase())
            .unwrap_or(after.len());
        let (unit, after) = after.split_at(end);
        let (_, scale) = UNITS.iter().find(|(name, _)| *name == unit)?;
        let (whole, part) = number.split_once('.').unwrap_or((number, ""));
        if whole.is_empty() && part.is_empty() || part.len() > 9 || part.contains('.') {
            return None;
        }
        let whole: u64 = if whole.is_empty() {
            0
        } else {
            whole.parse().ok()?
        };
        total = total.checked_add(whole.checked_mul(*scale)?)?;
        if !part.is_empty() {
            let digits = u32::try_from(part.len()).ok()?;
            let fraction = part.parse::<u64>().ok()?.checked_mul(*scale);
            // Nine fractional digits of an hour overflow 64 bits, but that does not occur in
            // practice.
            total = total.checked_add(fraction? / 10_u64.pow(digits))?;
        }
        rest = after;
    }
    (!text.is_empty() && i64::try_from(total).is_ok()).then_some(total)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn parses_durations() {
        for (text, expected) in [
            ("0", Some(0)),
            ("0s", Some(0)),
            ("300ms", Some(300_000_000)),
            ("1h30m", Some(5_400_000_000_000)),
            ("1.5s", Some(1_500_000_000)),
            (".5m", Some(30_000_000_000)),
            ("2us", Some(2_000)),
            ("", None),
            ("5", None),
            ("s", None),
            ("-5s", None),
            ("5d", None),
            ("1..5s", None),
            ("5 s", None),
            ("9999999h", None),
        ] {
            assert_eq!(parse_go_duration(text), expected, "{text}");
        }
    }

    #[test]
    fn each_kind_accepts_only_its_own_type() {
        assert_eq!(
            OptionKind::Flag.check_flag(true),
            Ok(OptionValue::Flag(true))
        );
        assert!(OptionKind::Flag.check_number(Some(1)).is_err());
        let help = |kind: OptionKind, text: &str| kind.check_text(text).unwrap_err().help;
        assert_eq!(
            help(OptionKind::Flag, "true"),
            "write it without quotes: true"
        );
        assert_eq!(
            help(OptionKind::Number(9), "7"),
            "write it without quotes: 7"
        );
        assert_eq!(help(OptionKind::List, "a"), "write it in brackets: [\"a\"]");
        let words = OptionKind::Choice(&["json", "console"]);
        assert_eq!(help(words, "jsn"), "did you mean \"json\"?");
        assert_eq!(
            words.check_text("xml").unwrap_err().expected,
            "\"json\" or \"console\""
        );
        assert!(OptionKind::Number(9).check_number(Some(10)).is_err());
        assert!(OptionKind::Number(9).check_number(None).is_err());
        assert!(OptionKind::Path.check_text("etc/x").is_err());
        assert!(OptionKind::Text.check_text("a\nb").is_err());
        assert!(OptionKind::List.check_list(&["a,b"]).is_err());
        assert!(OptionKind::List.check_list(&[]).is_err());
        assert!(OptionKind::Gates.check_list(&["A=true", "B=false"]).is_ok());
        assert!(OptionKind::Gates.check_list(&["A=yes"]).is_err());
    }

    proptest! {
        #[test]
        fn duration_parsing_never_panics(text in "[0-9.hmsnu -]{0,30}") {
            let _ = parse_go_duration(&text);
        }
    }
}
