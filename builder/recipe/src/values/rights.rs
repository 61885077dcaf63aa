//! etcd role names and key patterns.

use super::{ValueError, serialize_as_text, wrong};
use std::str::FromStr;

serialize_as_text!(RoleName, KeyPattern);

/// The name of a role: 1 to 64 letters, digits, '-', '_' and '.'.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct RoleName(String);

impl RoleName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for RoleName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let first = text.bytes().next();
        if first.is_some_and(|byte| byte.is_ascii_alphanumeric())
            && text.len() <= 64
            && text.bytes().all(plain)
        {
            Ok(Self(text.to_owned()))
        } else {
            Err(wrong(
                text,
                "the name of a role: expected up to 64 letters, digits, '-', '_' and '.'",
            ))
        }
    }
}

/// A single etcd key, or a key prefix followed by `*`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct KeyPattern(String);

impl KeyPattern {
    /// Returns the prefix, or `None` for a single key.
    pub fn prefix(&self) -> Option<&str> {
        self.0.strip_suffix('*')
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for KeyPattern {
    type Err = ValueError;

    /// Rejects a key that ends with a slash, since it was probably intended as a prefix.
    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/._:@=+,%-".contains(&byte);
        let keys = text.strip_suffix('*').unwrap_or(text);
        if !text.is_empty() && !text.ends_with('/') && keys.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(wrong(text, "an etcd key, or a prefix followed by '*'"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{bad, good};
    use super::*;

    #[test]
    fn validates_role_names() {
        assert!(good::<RoleName>(&["app", "team-a.read_only", "1"]));
        assert!(bad::<RoleName>(&["", "-x", "a b", "a:b", &"x".repeat(65)]));
    }

    #[test]
    fn parses_key_patterns() {
        assert!(good::<KeyPattern>(&["*", "/app/*", "/app", "a:b@c"]));
        let wrong = ["", "/app/", "/a*/b", "**", "a b", "a\"", "a\\", "ä"];
        assert!(bad::<KeyPattern>(&wrong));
        let prefix = |text: &str| {
            let keys: KeyPattern = text.parse().unwrap();
            keys.prefix().map(str::to_owned)
        };
        assert_eq!(prefix("/app/*").as_deref(), Some("/app/"));
        assert_eq!(prefix("*").as_deref(), Some(""));
        assert_eq!(prefix("/app"), None);
    }
}
