//! Value types for third-party apt repositories (see sources.list(5)).

use super::{SourcePath, ValueError, serialize_as_text, value_error};
use imgbuild_base::PackageOrigin;
use std::str::FromStr;

serialize_as_text!(RepositoryName, RepositorySuite, RepositoryComponent);

/// The name of a repository in a recipe and its lock. The lock records it in the field that holds
/// the suite for Debian's packages.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct RepositoryName(String);

impl RepositoryName {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for RepositoryName {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
        let starts_well = text.bytes().next().is_some_and(letter);
        let right = text
            .bytes()
            .all(|byte| letter(byte) || b"._-".contains(&byte));
        if !starts_well || !right || text.len() > 32 {
            return Err(value_error(
                text,
                "a repository name: expected up to 32 of a-z, 0-9, '-', '.' and '_', such as docker",
            ));
        }
        if PackageOrigin::of_suite(text) != PackageOrigin::Repository(text) {
            return Err(value_error(
                text,
                "a repository name: Debian's suites and `local` are reserved; use the vendor's name",
            ));
        }
        Ok(Self(text.to_owned()))
    }
}

/// A repository's suite, or a directory in a flat repository.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub struct RepositorySuite(String);

impl RepositorySuite {
    /// Returns the directory of the signed release file, relative to the repository URL.
    pub fn dir(&self) -> String {
        match self.0.strip_suffix('/') {
            Some(dir) => dir.to_owned(),
            None => format!("dists/{}", self.0),
        }
    }

    /// Whether this is a flat repository, with the packages and their index in one directory.
    pub fn is_flat(&self) -> bool {
        self.0.ends_with('/')
    }
}

/// Whether `text` consists of names separated by single slashes, without `..`.
fn is_path(text: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"._~-".contains(&byte);
    text.split('/').all(|part| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric()) && part.bytes().all(plain)
    })
}

impl FromStr for RepositorySuite {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let path = text.trim_prefix("./");
        match path.trim_suffix('/') {
            "" if text.ends_with('/') => Ok(Self("/".to_owned())),
            name if is_path(name) => Ok(Self(path.to_owned())),
            _ => Err(value_error(
                text,
                "a suite: expected its name, such as trixie or stable; or `/` for a repository without \
                 suites",
            )),
        }
    }
}

/// A component of a suite, such as `main`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, derive_more::Display)]
pub struct RepositoryComponent(String);

impl RepositoryComponent {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for RepositoryComponent {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        if is_path(text) && !text.contains(|c: char| c.is_ascii_uppercase() || c == '~') {
            Ok(Self(text.to_owned()))
        } else {
            Err(value_error(
                text,
                "a component: expected one name, such as main; write several as separate strings",
            ))
        }
    }
}

/// The path of an OpenPGP key file next to the recipe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SigningKeyPath(pub SourcePath);

impl FromStr for SigningKeyPath {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        match text.parse() {
            Ok(path) if !text.contains("://") && !text.starts_with('-') => Ok(Self(path)),
            _ => Err(value_error(
                text,
                "a key file next to the recipe: save the key there, and use its relative path",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::values::testing::{bad, good};
    use std::assert_matches;

    #[test]
    fn rejects_invalid_and_reserved_names() {
        assert!(good::<RepositoryName>(&[
            "docker",
            "k8s",
            "k8s-1.35",
            "node_24.x"
        ]));
        assert!(bad::<RepositoryName>(&[
            "",
            "-a",
            "Docker",
            "a b",
            "local",
            "trixie-pgdg",
            "trixie-security"
        ]));
    }

    #[test]
    fn parses_suites_components_and_key_paths() {
        let dir = |text: &str| text.parse::<RepositorySuite>().unwrap().dir();
        assert_eq!(dir("trixie-pgdg"), "dists/trixie-pgdg");
        assert_eq!(
            dir("bookworm/mongodb-org/8.0"),
            "dists/bookworm/mongodb-org/8.0"
        );
        assert_eq!((dir("/"), dir("./")), (String::new(), String::new()));
        assert_eq!(
            (dir("binary/"), dir("./binary/")),
            ("binary".to_owned(), "binary".to_owned())
        );
        assert!(bad::<RepositorySuite>(&[
            "",
            "..",
            "a/../b",
            "/a",
            "$(lsb_release -cs)",
            "a//",
            "a b"
        ]));
        assert!(good::<RepositoryComponent>(&["main", "non-free", "7.0"]));
        assert!(good::<SigningKeyPath>(&["docker.asc", "keys/grafana.gpg"]));
        assert!(bad::<SigningKeyPath>(&[
            "https://apt.grafana.com/gpg.key",
            "/etc/apt/keyrings/docker.asc",
            "-----BEGIN PGP PUBLIC KEY BLOCK-----"
        ]));
        assert!(bad::<RepositoryComponent>(&[
            "",
            "main stable",
            "/",
            "Main"
        ]));
    }

    #[test]
    fn every_suite_is_recognised_as_debian() {
        for suite in crate::resolved::Suite::ALL {
            let origin = PackageOrigin::of_suite(suite.as_str());
            assert_matches!(origin, PackageOrigin::Debian { .. }, "{suite}");
        }
    }
}
