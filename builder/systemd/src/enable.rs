//! Enables units the way `systemctl enable` does.

use crate::files::{AliasLoopError, Definition, find};
use crate::install::{Install, InstallSectionError};
use crate::root::UnitFiles;
use crate::{ADMIN_DIR, NameParts};
use std::collections::BTreeSet;

/// A symlink that enables a unit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EnableLink {
    /// Path of the link, relative to the root.
    pub path: String,
    /// Absolute path of the unit file.
    pub target: String,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EnableError {
    #[error(
        "unit {0} cannot be enabled: it is neither below /etc/systemd/system nor below /usr/lib/systemd/system"
    )]
    Missing(String),
    #[error("unit {0} cannot be enabled: it has no [Install] section")]
    NoInstall(String),
    #[error("unit {0} cannot be enabled: it is masked")]
    Masked(String),
    #[error(
        "unit {0} cannot be enabled: it is a template without DefaultInstance=, so it needs an instance"
    )]
    NoInstance(String),
    #[error(transparent)]
    Find(#[from] AliasLoopError),
    /// The unit's `[Install]` section is invalid.
    #[error(transparent)]
    Install(#[from] InstallSectionError),
}

/// Returns the links that enable a unit according to its `[Install]` section, and those of its
/// `Also=` units, in creation order. Like systemctl, skips `Also=` units that are masked or have no
/// `[Install]` section.
pub fn enable(files: &impl UnitFiles, unit: &str) -> Result<Vec<EnableLink>, EnableError> {
    let mut made = Vec::new();
    let mut done = BTreeSet::new();
    let mut open = vec![unit.to_owned()];
    while let Some(next) = open.pop() {
        if !done.insert(next.clone()) {
            continue;
        }
        let asked_for = next == unit;
        let (name, path, file) = match find(files, &next)? {
            Some(Definition::Unit { name, path, file }) => (name, path, file),
            Some(Definition::Masked) if asked_for => return Err(EnableError::Masked(next)),
            Some(Definition::Masked) => continue,
            None => return Err(EnableError::Missing(next)),
        };
        let install = match Install::of(&file) {
            Some(install) => install,
            None if asked_for => return Err(EnableError::NoInstall(next)),
            None => continue,
        };
        let own = install.links(&name)?;
        let template = NameParts::of(&name).is_some_and(|parts| parts.is_template());
        if asked_for && template && own.is_empty() && !install.has_default_instance() {
            return Err(EnableError::NoInstance(next));
        }
        made.extend(own.into_iter().map(|link| to_file(&link, &path)));
        open.extend(install.also(&name)?);
    }
    Ok(made)
}

/// Returns the links that enable a unit according to `install`, ignoring the unit's own `[Install]`
/// section.
pub fn links(
    files: &impl UnitFiles,
    unit: &str,
    install: &Install,
) -> Result<Vec<EnableLink>, EnableError> {
    match find(files, unit)? {
        Some(Definition::Unit { name, path, .. }) => Ok(install
            .links(&name)?
            .into_iter()
            .map(|link| to_file(&link, &path))
            .collect()),
        Some(Definition::Masked) => Err(EnableError::Masked(unit.to_owned())),
        None => Err(EnableError::Missing(unit.to_owned())),
    }
}

fn to_file(link: &str, path: &str) -> EnableLink {
    EnableLink {
        path: format!("{ADMIN_DIR}/{link}"),
        target: format!("/{path}"),
    }
}
