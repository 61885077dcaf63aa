//! Classifies units by the way that a change to them can take effect.

use imgbuild_systemd::{
    ADMIN_DIR, AliasLoopError, Definition, GENERATOR_DIR, Install, NameParts, UNIT_DIRS, UnitEntry,
    UnitFile, UnitFiles, find, is_starting_dir,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitState {
    pub kind: UnitKind,
    pub enabled: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UnitKind {
    /// It has no unit file, although a generator may create one.
    Missing,
    Masked,
    /// A service, timer or path that can be stopped and started again.
    Restartable,
    /// A service that runs on demand, for example by a timer. Its next run uses the new files.
    Job,
    /// A oneshot service that runs at boot, and has no `ExecStop=` to undo its work.
    Oneshot,
    /// It is ordered outside the normal part of the boot, or refuses to be restarted.
    Early,
    Template,
    /// Not a service, timer or path.
    Other,
}

/// A system's units, and the ways in which they start each other.
pub(super) struct UnitIndex<F> {
    files: F,
    /// Directories such as `multi-user.target.wants`.
    starting_dirs: BTreeSet<String>,
    /// Services that a timer starts.
    timed: BTreeSet<String>,
    /// Units that a service depends on.
    needed: BTreeSet<String>,
}

impl<F: UnitFiles> UnitIndex<F> {
    pub(super) fn new(files: F) -> Self {
        let mut names: BTreeSet<String> =
            UNIT_DIRS.iter().flat_map(|dir| files.names(dir)).collect();
        let (mut timed, mut needed) = (BTreeSet::new(), BTreeSet::new());
        for name in &names {
            let timer = name.strip_suffix(".timer");
            if (timer.is_some() || name.ends_with(".service"))
                && let Ok(Some(Definition::Unit { file, .. })) = find(&files, name)
            {
                let job = file.value("Timer", "Unit").map(str::to_owned);
                timed.extend(job.or_else(|| timer.map(|stem| format!("{stem}.service"))));
                for key in ["Wants", "Requires", "BindsTo"] {
                    needed.extend(file.words("Unit", key));
                }
            }
        }
        names.retain(|name| is_starting_dir(name));
        Self {
            files,
            starting_dirs: names,
            timed,
            needed,
        }
    }

    pub(super) fn unit_state(&self, unit: &str) -> Result<UnitState, AliasLoopError> {
        let is_supported = matches!(unit.rsplit('.').next(), Some("service" | "timer" | "path"));
        let definition = find(&self.files, unit)?;
        let enabled = match &definition {
            Some(Definition::Unit { path, file, .. }) => {
                self.is_linked(unit)
                    || path.starts_with(GENERATOR_DIR) && self.is_linked_at_boot(unit, file)
            }
            Some(Definition::Masked) | None => false,
        };
        let kind = match definition {
            _ if !is_supported => UnitKind::Other,
            _ if NameParts::of(unit).is_some_and(|parts| parts.is_template()) => UnitKind::Template,
            None => UnitKind::Missing,
            Some(Definition::Masked) => UnitKind::Masked,
            Some(Definition::Unit { file, .. }) => self.classify_unit(unit, &file, enabled),
        };
        Ok(UnitState { kind, enabled })
    }

    /// Whether the unit supports reloading. The service of an init script may.
    pub(super) fn may_reload(&self, unit: &str) -> Result<bool, AliasLoopError> {
        Ok(match find(&self.files, unit)? {
            Some(Definition::Unit { file, .. }) => {
                file.value("Service", "ExecReload").is_some()
                    || file.value("Service", "Type") == Some("notify-reload")
            }
            Some(Definition::Masked) | None => true,
        })
    }

    fn is_linked(&self, unit: &str) -> bool {
        self.starting_dirs.iter().any(|starting| {
            let entry = |dir: &&str| self.files.entry(&format!("{dir}/{starting}/{unit}"));
            matches!(UNIT_DIRS.iter().find_map(entry), Some(UnitEntry::Link(to)) if to != "/dev/null")
        })
    }

    /// podman applies the `[Install]` section of a Quadlet file, unless /etc overrides the links.
    fn is_linked_at_boot(&self, unit: &str, file: &UnitFile) -> bool {
        let links = Install::of(file).and_then(|install| install.links(unit).ok());
        links.iter().flatten().any(|link| {
            link.contains('/') && self.files.entry(&format!("{ADMIN_DIR}/{link}")).is_none()
        })
    }

    fn classify_unit(&self, unit: &str, file: &UnitFile, enabled: bool) -> UnitKind {
        let is_early = file.value("Unit", "DefaultDependencies").is_some()
            && !file.is_true("Unit", "DefaultDependencies");
        let is_oneshot = file.value("Service", "Type") == Some("oneshot");
        let is_on_demand =
            !enabled && !self.needed.contains(unit) && !file.is_true("Service", "RemainAfterExit");
        if is_early
            || file.is_true("Unit", "RefuseManualStart")
            || file.is_true("Unit", "RefuseManualStop")
        {
            UnitKind::Early
        } else if is_on_demand && (is_oneshot || self.timed.contains(unit)) {
            UnitKind::Job
        } else if is_oneshot && file.value("Service", "ExecStop").is_none() {
            UnitKind::Oneshot
        } else {
            UnitKind::Restartable
        }
    }
}
