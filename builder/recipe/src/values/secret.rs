//! Names of secrets.

use super::{ValueError, serialize_as_text, value_error};
use std::str::FromStr;

serialize_as_text!(SecretName);

/// The name of a secret: up to 63 lowercase letters, digits, '-' and '_', beginning with a letter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct SecretName(String);

impl SecretName {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether `name` refers to this secret. Templates write '_' for '-', which would subtract.
    pub fn matches(&self, name: &str) -> bool {
        self.0.replace('-', "_") == name.replace('-', "_")
    }
}

impl FromStr for SecretName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |c: char| matches!(c, 'a'..='z' | '0'..='9' | '-' | '_');
        if text.starts_with(|c: char| c.is_ascii_lowercase())
            && text.len() <= 63
            && text.chars().all(plain)
        {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a secret name: expected up to 63 of a-z, 0-9, '-' and '_', beginning with a letter",
            ))
        }
    }
}
