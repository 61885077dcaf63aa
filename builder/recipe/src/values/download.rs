//! Value types for downloads and other artifacts.

use super::{ValueError, serialize_as_text, value_error, web};
use imgbuild_base::{Digest, TreePath};
use std::str::FromStr;

serialize_as_text!(ArtifactName, DownloadUrl, UrlWord);

/// The name of a download, program or container image. It becomes part of a layer's file name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct ArtifactName(String);

impl ArtifactName {
    /// In bytes. The names of all layers must fit into overlayfs's mount options.
    const LONGEST: usize = 32;

    /// Derives a name from arbitrary text, such as a file name.
    pub fn derive_from(text: &str) -> Self {
        let lower = text.to_ascii_lowercase();
        let words = lower.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
        let mut name = words.join("-");
        name.truncate(Self::LONGEST);
        name.parse().unwrap_or_else(|_| Self("unnamed".to_owned()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for ArtifactName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
        if (1..=Self::LONGEST).contains(&text.len()) && text.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a name of up to 32 lowercase letters, digits, '-' and '_'",
            ))
        }
    }
}

/// The http or https URL of a file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
pub struct DownloadUrl(String);

impl DownloadUrl {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the last component of the path.
    pub fn file_name(&self) -> &str {
        let path = self.0.split('?').next().unwrap_or_default();
        path.rsplit('/').next().unwrap_or_default()
    }
}

impl FromStr for DownloadUrl {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match web::parse_url(text) {
            Some(url) if url.path() != "/" || url.query().is_some() => Ok(Self(text.to_owned())),
            // The text may contain a password.
            _ => Err(value_error(
                text.rsplit('@').next().unwrap_or(text),
                "the http or https URL of a file",
            )),
        }
    }
}

/// The value of a placeholder: a version, or a maker's name for an architecture.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
pub struct UrlWord(String);

impl UrlWord {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for UrlWord {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._+~-".contains(&byte);
        if !text.is_empty() && text.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a word of letters, digits, '.', '_', '+', '~' and '-'",
            ))
        }
    }
}

/// The value of `{arch}`. It may be empty, because some makers name only the rarer architectures.
#[derive(Clone, Debug)]
pub(crate) struct ArchWord(pub(crate) String);

impl FromStr for ArchWord {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if !text.is_empty() {
            text.parse::<UrlWord>()?;
        }
        Ok(Self(text.to_owned()))
    }
}

/// A SHA-256 as makers publish it: in either case, and possibly after `sha256:`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Checksum(pub(crate) Digest);

impl FromStr for Checksum {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let digits = text.trim_prefix("sha256:");
        let digest = digits.to_ascii_lowercase().parse();
        digest
            .map(Self)
            .map_err(|_| value_error(text, "a SHA-256 of 64 hexadecimal digits"))
    }
}

/// The name of a member of an archive, which may contain placeholders. `.` is the whole archive.
#[derive(Clone, Debug)]
pub(crate) struct MemberName(pub(crate) String);

impl FromStr for MemberName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let is_path = matches!(text, "." | "./") || TreePath::new(text).is_ok();
        let is_odd = |c: char| c.is_control() || matches!(c, ' ' | '*');
        if is_path && !text.starts_with('/') && !text.contains(is_odd) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a file or directory in an archive: expected a relative path without spaces or \
                 wildcards, or \".\" for everything",
            ))
        }
    }
}
