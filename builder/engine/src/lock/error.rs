//! Errors in reading or using a lock.

use imgbuild_base::{Classified, ErrorClass, Failure};
use imgbuild_recipe::resolved::Machine;
use imgbuild_recipe::{InputDifference, ReadLockError};

#[derive(Debug, thiserror::Error)]
pub enum LockError {
    #[error("reading the lock {name}")]
    Read { name: String, source: ReadLockError },
    #[error(transparent)]
    Encode(#[from] toml::ser::Error),
    #[error("the lock does not match the recipe:{}", format_differences(.0))]
    OtherRecipe(Vec<InputDifference>),
    #[error(
        "the lock has no etcd {} from source {source_key:?}",
        version.as_deref().unwrap_or_default()
    )]
    NoEtcd {
        version: Option<String>,
        /// The source as written in a recipe.
        source_key: &'static str,
    },
    #[error("the lock has no packages for nodes with {}", .0.join(", "))]
    NoSet(Vec<String>),
    #[error("the lock has no packages for {0}")]
    NoMachine(Machine),
    #[error("Debian's etcd would be {} on {}, but {} on {}", one.1, one.0, other.1, other.0)]
    TwoEtcds {
        one: (Machine, String),
        other: (Machine, String),
    },
    #[error("nodes would get different versions of {package}: {one} and {other}")]
    TwoVersions {
        package: String,
        one: String,
        other: String,
    },
}

fn format_differences(differences: &[InputDifference]) -> String {
    differences.iter().map(|one| format!("\n  {one}")).collect()
}

impl Classified for LockError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Read { source: ReadLockError::Newer(_), .. } => {
                Failure::Lock.hint("upgrade imgbuild: a newer version has written the lock")
            }
            Self::Read { .. } => Failure::Lock.hint(
                "restore the last good one from version control or a backup. After a merge conflict, \
                 take the side that the nodes run, and run `imgbuild lock NAME`: see docs/teams.md",
            ),
            Self::NoEtcd { .. } | Self::NoSet(_) | Self::NoMachine(_) => {
                Failure::Lock.hint("lock the recipe again with `imgbuild lock`")
            }
            Self::TwoVersions { .. } => Failure::Recipe
                .hint("the packages in `node.packages` must all work with one version"),
            Self::TwoEtcds { .. } => Failure::Lock.hint(
                "run `imgbuild lock NAME --update etcd-server --update etcd-client`, or set \
                 `source = \"build\"` in [etcd]",
            ),
            Self::OtherRecipe(_) => Failure::Lock.into(),
            Self::Encode(_) => Failure::Other.into(),
        }
    }
}
