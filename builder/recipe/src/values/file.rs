//! Value types for a node's files: source, owner and permissions.

use super::{ValueError, serialize_as_text, value_error};
use imgbuild_base::TreePath;
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

serialize_as_text!(FileMode, AccountName, AccountRef, SourcePath, LinkTarget);

/// Inline file content. The only control characters allowed are tabs and line breaks; other content
/// must come from a file next to the recipe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileText(String);

impl FileText {
    pub fn into_string(self) -> String {
        self.0
    }
}

impl FromStr for FileText {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let odd = |c: char| c.is_ascii_control() && !matches!(c, '\t' | '\n' | '\r');
        if text.contains(odd) {
            Err(value_error(
                text,
                "text: expected no control characters except tabs and line breaks; for other content, \
                 set `source` to a file next to the recipe",
            ))
        } else {
            Ok(Self(text.to_owned()))
        }
    }
}

/// File permission bits, including the set-user-ID, set-group-ID and sticky bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileMode(u16);

impl FileMode {
    /// The mode that visudo(8) expects.
    pub(crate) const SUDOERS: Self = Self(0o440);
    pub const DEFAULT: Self = Self(0o644);
    /// The default for a file that contains a secret.
    pub const PRIVATE: Self = Self(0o600);
    /// The default for a file that contains a secret for its group.
    pub const GROUP_PRIVATE: Self = Self(0o640);

    /// Adds the permission to execute for each class of users that can read.
    pub const fn executable(self) -> Self {
        Self(self.0 | (self.0 & 0o444) >> 2)
    }

    /// Removes the permission to write from the group and others.
    pub(crate) const fn without_shared_write(self) -> Self {
        Self(self.0 & !0o022)
    }

    /// Returns the permission bits, at most 0o7777.
    pub const fn bits(self) -> u16 {
        self.0
    }

    /// Whether the file is world-readable on the node.
    pub const fn is_public(self) -> bool {
        self.0 & 0o004 != 0
    }

    /// Whether the file is executable by its owner.
    pub const fn is_executable(self) -> bool {
        self.0 & 0o100 != 0
    }
}

impl fmt::Display for FileMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04o}", self.0)
    }
}

impl FromStr for FileMode {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let octal = text.bytes().all(|byte| matches!(byte, b'0'..=b'7'));
        let bits = u16::from_str_radix(text, 8)
            .ok()
            .filter(|&bits| octal && (3..=4).contains(&text.len()) && bits <= 0o7777)
            .ok_or_else(|| {
                value_error(
                    text,
                    "a file mode: expected three or four octal digits, such as 0644",
                )
            })?;
        let (owner, group, others) = (bits >> 6 & 7, bits >> 3 & 7, bits & 7);
        // Almost certainly an error, such as a common mode written in decimal (420 for 0644).
        if (group | others) & !owner != 0 {
            return Err(value_error(
                text,
                "a file mode: the group or others would have more permissions than the owner",
            ));
        }
        Ok(Self(bits))
    }
}

/// A user or group name that Debian's adduser accepts for a system account.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct AccountName(String);

impl AccountName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for AccountName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.');
        let starts_well = text
            .bytes()
            .next()
            .is_some_and(|byte| byte.is_ascii_alphabetic() || byte == b'_');
        if starts_well && text.len() <= 32 && text.bytes().all(plain) {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a user or group name: expected up to 32 letters, digits, '_', '-' and '.', beginning \
                 with a letter",
            ))
        }
    }
}

/// The user or group of a file: a name, or a number that needs no account on the node.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub struct AccountRef(String);

impl AccountRef {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn is_root(&self) -> bool {
        matches!(self.as_str(), "root" | "0")
    }
}

impl From<AccountName> for AccountRef {
    fn from(name: AccountName) -> Self {
        Self(name.0)
    }
}

impl FromStr for AccountRef {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text.parse::<u32>() {
            Ok(0xffff | u32::MAX) => {
                Err(value_error(text, "a usable ID: Linux reserves this number"))
            }
            Ok(id) if id.to_string() == text => Ok(Self(text.to_owned())),
            _ => text.parse::<AccountName>().map(Self::from),
        }
    }
}

/// A path on the build host. It is relative to the file that contains it, so that a recipe and its
/// files can be moved and shared together.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct SourcePath(String);

impl SourcePath {
    /// Resolves the path relative to `dir`.
    pub fn resolve_in(&self, dir: &Path) -> PathBuf {
        dir.join(&self.0)
    }
}

impl FromStr for SourcePath {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        // Allow `..` only at the start, for files that several recipes share.
        let mut down = text.trim_prefix("./");
        let mut path = String::new();
        while let Some(rest) = down.strip_prefix("../") {
            (down, path) = (rest, path + "../");
        }
        match TreePath::new(down) {
            Ok(rest) if !down.starts_with('/') && !text.contains(char::is_control) => {
                Ok(Self(path + rest.as_str()))
            }
            _ => Err(value_error(
                text,
                "a file next to the recipe: expected a path relative to the recipe's directory",
            )),
        }
    }
}

/// The target of a symbolic link: an absolute path on the node, or one relative to the link.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub struct LinkTarget(String);

impl FromStr for LinkTarget {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if text.is_empty() || text.len() >= 4096 || text.contains(char::is_control) {
            return Err(value_error(text, "a link target: expected a path"));
        }
        Ok(Self(text.to_owned()))
    }
}

/// A [`SourcePath`] that points to a Debian package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DebPath(pub SourcePath);

impl FromStr for DebPath {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text.parse() {
            Ok(path) if text.ends_with(".deb") => Ok(Self(path)),
            _ => Err(value_error(
                text,
                "a Debian package next to the recipe: expected a relative path that ends with .deb",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};

    #[test]
    fn parses_octal_modes() {
        let mode: FileMode = "0640".parse().unwrap();
        assert_eq!((mode.bits(), mode.to_string().as_str()), (0o640, "0640"));
        assert!(!mode.is_public());
        assert_eq!("4755".parse::<FileMode>().unwrap().bits(), 0o4755);
        assert!(bad::<FileMode>(&[
            "",
            "64",
            "0o644",
            "888",
            "17777",
            "+644",
            "rw-r--r--"
        ]));
    }

    #[test]
    fn text_rejects_control_characters() {
        assert!(good::<FileText>(&["", "a\tb\r\n", "ä"]));
        assert!(bad::<FileText>(&["\u{7}", "a\0"]));
    }

    #[test]
    fn validates_account_names() {
        assert!(good::<AccountName>(&[
            "root",
            "www-data",
            "_apt",
            "Debian-exim"
        ]));
        assert!(bad::<AccountName>(&[
            "",
            "0root",
            "a b",
            "a:b",
            &"x".repeat(33)
        ]));
    }

    #[test]
    fn deb_path_requires_deb_extension() {
        assert!(good::<DebPath>(&["a_1_all.deb", "../debs/a.deb"]));
        assert!(bad::<DebPath>(&["", "a", "/a.deb", "a.rpm"]));
    }

    #[test]
    fn source_path_is_relative_to_the_recipe() {
        let source: SourcePath = "./files/motd".parse().unwrap();
        assert_eq!(
            source.resolve_in(Path::new("recipes")),
            Path::new("recipes/files/motd")
        );
        let shared: SourcePath = "../../shared//motd".parse().unwrap();
        assert_eq!(shared.to_string(), "../../shared/motd");
        assert!(bad::<SourcePath>(&[
            "",
            ".",
            "..",
            "../",
            "/etc/motd",
            "..//etc/motd",
            "a/../b",
            "a\nb"
        ]));
    }
}
