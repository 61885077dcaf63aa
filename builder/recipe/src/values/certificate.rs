//! Names of certificates and their files.

use super::{ValueError, value_error};
use serde::Serialize;
use std::str::FromStr;

const PLACEHOLDERS: [&str; 3] = ["{name}", "{hostname}", "{address}"];

/// A name in a certificate's subject: 1 to 64 printable ASCII characters (RFC 5280 A.1).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, derive_more::Display)]
#[serde(transparent)]
pub struct SubjectName(String);

impl SubjectName {
    /// Whether the name contains a placeholder, and so differs between nodes.
    pub(crate) fn is_per_node(&self) -> bool {
        PLACEHOLDERS.iter().any(|it| self.0.contains(it))
    }

    /// Replaces the placeholders with a node's name, host name and address.
    pub(crate) fn expand_placeholders(&self, values: [&str; 3]) -> Result<Self, ValueError> {
        let pairs = PLACEHOLDERS.into_iter().zip(values);
        let text = pairs.fold(self.0.clone(), |text, (from, to)| text.replace(from, to));
        text.parse()
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for SubjectName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let printable = text.bytes().all(|byte| (b' '..=b'~').contains(&byte));
        if printable && (1..=64).contains(&text.len()) && text.trim() == text {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a certificate name: expected 1 to 64 printable ASCII characters",
            ))
        }
    }
}

/// The path of a certificate or key relative to the PKI directory, without special characters.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, derive_more::Display)]
#[serde(transparent)]
pub struct PkiFileName(String);

impl PkiFileName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for PkiFileName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._+-".contains(&byte);
        let part =
            |part: &str| !part.is_empty() && !part.starts_with('.') && part.bytes().all(plain);
        if text.split('/').all(part) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a file name: expected letters, digits, '.', '_', '+', '-', and '/' between directories",
            ))
        }
    }
}

/// The path of a user-supplied file as written in the recipe, relative to the recipe's directory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(transparent)]
pub struct UserFilePath(String);

impl UserFilePath {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for UserFilePath {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if text.is_empty() || text.chars().any(char::is_control) {
            Err(value_error(text, "a file path"))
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
    fn validates_subject_names_and_paths() {
        assert!(good::<SubjectName>(&[
            "prometheus",
            "system:node:e1",
            "O'Neil & Co."
        ]));
        assert!(bad::<SubjectName>(&[
            "",
            " a",
            "a\nb",
            "Zürich",
            &"x".repeat(65)
        ]));
        assert!(good::<PkiFileName>(&[
            "ca.pem",
            "etcd/server.crt",
            "a_b-c+d"
        ]));
        assert!(bad::<PkiFileName>(&[
            "",
            "/ca.pem",
            "../ca.pem",
            "a//b",
            ".hidden",
            "a b"
        ]));
        assert!(good::<UserFilePath>(&[
            "ca.crt",
            "../our ca/ca.crt",
            "/etc/ca.crt"
        ]));
        assert!(bad::<UserFilePath>(&["", "a\0b"]));
    }
}
