//! Enabling units, as `systemctl enable` does.

use crate::files::{AliasLoopError, Definition, UnitFiles, find};
use crate::install::{Install, InstallSectionError};
use crate::{ADMIN_DIR, NameParts};
use std::collections::BTreeSet;

/// A link that enables a unit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EnableLink {
    /// Where it is, below the root.
    pub path: String,
    /// The unit's file, from the root.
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
    /// Its `[Install]` section.
    #[error(transparent)]
    Install(#[from] InstallSectionError),
}

/// The links that enable a unit as its own `[Install]` section says, and the units that its
/// `Also=` names, in the order of their making. A unit of `Also=` that is masked or has no
/// `[Install]` section is passed over, as systemctl does.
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

/// The links by which these others start a unit, whatever its own `[Install]` section says.
pub fn links(
    files: &impl UnitFiles,
    unit: &str,
    install: &Install,
) -> Result<Vec<EnableLink>, EnableError> {
    match find(files, unit)? {
        Some(Definition::Unit { name, path, .. }) => {
            let links = install.links(&name)?.into_iter();
            Ok(links.map(|link| to_file(&link, &path)).collect())
        }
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
