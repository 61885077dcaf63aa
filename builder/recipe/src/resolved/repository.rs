//! Third-party apt repositories.

use crate::values::{MirrorUrl, RepositoryComponent, RepositoryName, RepositorySuite, SourcePath};
use serde::Serialize;
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Repository {
    pub name: RepositoryName,
    pub url: MirrorUrl,
    pub suite: RepositorySuite,
    /// Empty for a flat repository.
    pub components: Vec<RepositoryComponent>,
    /// The repository's signing key.
    pub signed_by: SourcePath,
}

/// Formats the repository as in /etc/apt/sources.list (sources.list(5)), without the key.
impl fmt::Display for Repository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.url, self.suite)?;
        self.components
            .iter()
            .try_for_each(|component| write!(f, " {component}"))
    }
}
