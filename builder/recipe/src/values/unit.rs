//! Names of systemd drop-ins.

use super::{ValueError, serialize_as_text, value_error};
use std::str::FromStr;

serialize_as_text!(DropInName);

/// A drop-in name, without the `.conf` extension.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct DropInName(String);

impl DropInName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for DropInName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        if (1..=64).contains(&text.len()) && text.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a drop-in name: expected up to 64 letters, digits, '-' and '_', without .conf",
            ))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn validates_drop_in_names() {
        assert!(good::<DropInName>(&["limits", "10-more_memory"]));
        assert!(bad::<DropInName>(&["", "a.conf", "a/b", "a b"]));
    }
}
