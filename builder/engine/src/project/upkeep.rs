//! The commands that renew a project's certificates and update its packages.
//!
//! Hints come from here, so that each names a command that works for the project. They use `NAME`
//! as a placeholder for the recipe.

use crate::project::Project;
use imgbuild_base::{DAY, Epoch, counted, date};

/// Three months. Debian publishes a point release about every two, and security fixes in between.
const OLD_PACKAGES_DAYS: u64 = 92;

/// The ways in which a project's lock and nodes can change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MaintenanceHints {
    /// The recipe's name, if it is built in. Only the lock of a copy can change.
    pub builtin: Option<String>,
    /// Whether all nodes have `access.deploy`.
    pub can_deploy: bool,
}

impl MaintenanceHints {
    pub fn of(project: &Project) -> Self {
        let is_builtin = project.lock_path().is_err();
        Self {
            builtin: is_builtin.then(|| project.name().to_owned()),
            can_deploy: project.recipe.nodes.iter().all(|node| node.access.deploy),
        }
    }

    /// Returns an instruction to run `commands`, which change the lock.
    pub fn change_lock_hint(&self, commands: &str) -> String {
        match &self.builtin {
            Some(name) => format!(
                "copy the built-in recipe with `imgbuild init --from {name}`, then run {commands}"
            ),
            None => format!("run {commands}"),
        }
    }

    /// Returns the instruction that gives running nodes new certificates.
    pub fn renew_nodes_hint(&self) -> String {
        self.change_lock_hint(if self.can_deploy {
            "`imgbuild renew NAME`"
        } else {
            "`imgbuild lock NAME --renew`, build again, and replace each node's layer (see \
             \"Renewing certificates\" in docs/certificates.md)"
        })
    }

    /// Returns the instruction that renews certificates, whether or not the nodes already run.
    pub fn renew_hint(&self) -> String {
        self.change_lock_hint(if self.can_deploy {
            "`imgbuild renew NAME` if the cluster is running, or else `imgbuild lock NAME --renew` \
             and build again"
        } else {
            "`imgbuild lock NAME --renew` and build again"
        })
    }
}

/// Describes the time at which packages were locked, if that is more than three months ago.
pub fn describe_old_lock(locked: Epoch, now: Epoch) -> Option<String> {
    let days = now.seconds().saturating_sub(locked.seconds()) / DAY;
    (days > OLD_PACKAGES_DAYS).then(|| format!("on {}, {} ago", date(locked), counted(days, "day")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lock_is_old_after_three_months() {
        let locked = Epoch::from_u32(1_790_000_000);
        let after =
            |days: u32| describe_old_lock(locked, Epoch::from_u32(1_790_000_000 + days * 86_400));
        assert_eq!(after(92), None);
        assert_eq!(after(93).unwrap(), "on 2026-09-21, 93 days ago");
        assert_eq!(describe_old_lock(locked, Epoch::ZERO), None);
    }
}
