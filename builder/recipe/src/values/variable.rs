//! Environment variables for the etcd process.

use super::{ValueError, value_error};
use serde::Serialize;
use std::str::FromStr;

/// A variable name (POSIX.1-2024 8.1: letters, digits and `_`, not starting with a digit). etcd's
/// own variables are not allowed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, derive_more::Display)]
#[serde(transparent)]
pub struct VariableName(String);

impl VariableName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for VariableName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if text.starts_with("ETCD_") {
            return Err(value_error(
                text,
                "allowed in [etcd.environment]: configure etcd in [etcd] and [etcd.options]",
            ));
        }
        let fine = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        let first = text.bytes().next();
        if first.is_some_and(|byte| !byte.is_ascii_digit()) && text.bytes().all(fine) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a variable name: expected letters, digits and '_'",
            ))
        }
    }
}

/// A variable value, limited to printable ASCII.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct VariableValue(String);

impl VariableValue {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for VariableValue {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if text.bytes().all(|byte| (b' '..=b'~').contains(&byte)) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a variable value: expected printable ASCII characters",
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_variable_names_and_values() {
        for good in ["GOMEMLIMIT", "GOGC", "_x1"] {
            assert!(good.parse::<VariableName>().is_ok(), "{good}");
        }
        for bad in ["", "1x", "A-B", "ETCD_NAME", "A B", "Ä"] {
            assert!(bad.parse::<VariableName>().is_err(), "{bad}");
        }
        assert!("200 MiB \"$x\"".parse::<VariableValue>().is_ok());
        for bad in ["a\nb", "ä", "\t"] {
            assert!(bad.parse::<VariableValue>().is_err(), "{bad:?}");
        }
    }
}
