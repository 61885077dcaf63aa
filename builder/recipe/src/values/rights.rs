//! etcd role names and key patterns.

use super::{ValueError, serialize_as_text, value_error};
use std::str::FromStr;

serialize_as_text!(RoleName, KeyPattern, KeyGlob);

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
            Err(value_error(
                text,
                "a role name: expected up to 64 letters, digits, '-', '_' and '.'",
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
        let keys = text.trim_suffix('*');
        if !text.is_empty() && !text.ends_with('/') && keys.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "an etcd key, or a prefix followed by '*'",
            ))
        }
    }
}

/// A pattern for etcd keys, in which each `*` matches any text.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub struct KeyGlob(String);

impl KeyGlob {
    /// Returns the text before the first `*`.
    pub fn prefix(&self) -> &str {
        self.0.split('*').next().unwrap_or_default()
    }

    pub fn matches(&self, key: &[u8]) -> bool {
        let mut parts = self.0.split('*').skip(1).map(str::as_bytes);
        let Some(last) = self.0.rsplit_once('*').map(|(_, last)| last.as_bytes()) else {
            return key == self.0.as_bytes();
        };
        let rest = key.strip_prefix(self.prefix().as_bytes());
        let rest = rest.and_then(|rest| {
            parts.try_fold(rest, |rest, part| {
                (0..=rest.len()).find_map(|at| rest[at..].strip_prefix(part))
            })
        });
        rest.is_some() && key.ends_with(last)
    }
}

impl FromStr for KeyGlob {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if text.chars().any(|c| c.is_ascii_control()) {
            Err(value_error(
                text,
                "a key pattern without control characters",
            ))
        } else if text.chars().all(|c| c == '*') {
            Err(value_error(
                text,
                "a pattern for some keys, such as /app/*/leader",
            ))
        } else {
            Ok(Self(text.to_owned()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{bad, good};
    use super::*;

    #[test]
    fn glob_matches_whole_keys() {
        assert!(bad::<KeyGlob>(&["", "*", "**", "a\n"]));
        for (glob, key, expected) in [
            ("/a", &b"/a"[..], true),
            ("/a", b"/ab", false),
            ("/a/*/x", b"/a/b/x/\xff/x", true),
            ("/a/*/x", b"/a/x", false),
            ("/a/*/x", b"/a/b/xy", false),
            ("*b*c*", b"bc", true),
            ("*b*c*", b"cb", false),
            ("a?", b"ab", false),
        ] {
            let glob: KeyGlob = glob.parse().unwrap();
            assert_eq!(glob.matches(key), expected, "{glob} {key:?}");
        }
    }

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
