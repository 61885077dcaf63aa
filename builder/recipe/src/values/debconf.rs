//! debconf questions and answers (debconf-devel(7)).

use super::{ValueError, serialize_as_text, value_error};
use std::str::FromStr;

serialize_as_text!(DebconfQuestion, DebconfAnswer);

/// A question name of the form `owner/question`, such as `tzdata/Areas`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct DebconfQuestion(String);

impl DebconfQuestion {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for DebconfQuestion {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"+-._".contains(&byte);
        let part = |part: &str| !part.is_empty() && part.bytes().all(plain);
        if text.contains('/') && text.split('/').all(part) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a debconf question: expected its owner and its name, such as \"tzdata/Areas\"",
            ))
        }
    }
}

/// The answer to a question. The debconf protocol limits it to one line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct DebconfAnswer(String);

impl DebconfAnswer {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for DebconfAnswer {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if text.bytes().any(|byte| byte.is_ascii_control()) {
            Err(value_error(text, "a debconf answer: expected one line"))
        } else {
            Ok(Self(text.to_owned()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn question_requires_an_owner() {
        assert!(good::<DebconfQuestion>(&[
            "tzdata/Zones/Europe",
            "postfix/main_mailer_type",
            "man-db/auto-update",
        ]));
        assert!(bad::<DebconfQuestion>(&[
            "",
            "Areas",
            "/Areas",
            "tzdata/",
            "tzdata/A b",
            "a//b",
        ]));
    }

    #[test]
    fn answer_must_be_one_line() {
        assert!(good::<DebconfAnswer>(&["", "Internet Site", "Zürich"]));
        assert!(bad::<DebconfAnswer>(&["a\nb", "\u{7f}"]));
    }
}
