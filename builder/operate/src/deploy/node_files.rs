//! Compares two node layers, and finds out how each changed path can take effect.

use crate::node::{EntryContent, LayerEntries};
use crate::stage::{RebootReason, UnitAction};
use imgbuild_base::{Kind, Tree};
use imgbuild_cluster::live::{LIVE_RULES, LiveRules, PathRule, UnitKind, UnitState};
use imgbuild_cluster::{
    AFTER_RESTART, BEFORE_RESTART, CERTIFICATES_FROM, CERTIFICATES_UNTIL, CLOCK_FLOOR, ETCD_USERS,
    LOCK_TIME, PACKAGES_LOCKED, is_token_key, secrets, trust,
};
use std::collections::BTreeSet;
use std::mem::discriminant;

/// The way in which a changed path takes effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Activation {
    /// Replacing it is enough, and needs no trial.
    Replace,
    /// It is a parent of other changed paths, and is created or removed with them.
    Parent,
    /// etcd reads it when it starts.
    Etcd,
    /// It is replaced on trial, with these actions.
    Live(Vec<(String, UnitAction)>),
    Reboot(RebootReason),
}

/// The running node layer and the new one.
pub(super) struct LayerComparison<'a> {
    pub(super) old: &'a LayerEntries,
    pub(super) new: LayerEntries,
    tree: &'a Tree,
    /// The files that only etcd reads, at startup. Empty for non-members.
    settings: &'a BTreeSet<String>,
}

/// Whether the file is certificate metadata: issue time, expiry or trusted CAs.
fn is_stamp(path: &str) -> bool {
    let stamps = [
        CLOCK_FLOOR,
        CERTIFICATES_FROM,
        CERTIFICATES_UNTIL,
        LOCK_TIME,
        "etc/.updated",
    ];
    stamps.contains(&path) || path.starts_with(trust::DIR)
}

/// Whether the file only describes other files.
pub(super) fn is_metadata(path: &str) -> bool {
    is_stamp(path) || secrets::is_marker(path) || [LIVE_RULES, PACKAGES_LOCKED].contains(&path)
}

fn path_rule<'l>(layer: &'l LayerEntries, path: &str) -> Option<&'l PathRule> {
    layer.rules.as_ref()?.paths.get(path)
}

impl<'a> LayerComparison<'a> {
    pub(super) fn new(
        old: &'a LayerEntries,
        tree: &'a Tree,
        settings: &'a BTreeSet<String>,
    ) -> Self {
        Self {
            old,
            new: LayerEntries::from_tree(tree),
            tree,
            settings,
        }
    }

    pub(super) fn changed_paths(&self) -> Vec<&str> {
        self.old.changed_in(&self.new)
    }

    pub(super) fn is_member(&self) -> bool {
        !self.settings.is_empty()
    }

    /// Returns the size of a new file in bytes, or 0 for other paths.
    pub(super) fn file_size(&self, path: &str) -> u64 {
        match self.tree.at(path).map(|entry| &entry.kind) {
            Some(Kind::File(body)) => body.bytes().len() as u64,
            _ => 0,
        }
    }

    /// Whether imgbuild has issued the file as a certificate or key, or it is their metadata.
    pub(super) fn is_certificate(&self, path: &str) -> bool {
        is_stamp(path) || path_rule(&self.new, path) == Some(&PathRule::Certificate)
    }

    /// Whether the file is a certificate or key that the node already has, or their metadata. An older
    /// layer may lack files that this version issues for the same recipe.
    pub(super) fn is_reissued(&self, path: &str) -> bool {
        let is_known =
            is_stamp(path) || self.old.contains(path) || self.old.credentials().is_none();
        is_known && self.is_certificate(path)
    }

    /// Whether the file is a certificate that would get different names or purposes.
    pub(super) fn has_new_holder(&self, path: &str) -> bool {
        let holders =
            [self.old, &self.new].map(|layer| layer.credentials()?.certificates.get(path));
        matches!(holders, [Some(old), Some(new)] if old != new)
    }

    /// Whether `renew` may change the path.
    pub(super) fn is_renewable(&self, path: &str) -> bool {
        if self.is_certificate(path) {
            let is_live = !matches!(self.activation(path), Activation::Reboot(_));
            return is_live && self.is_reissued(path) && !self.has_new_holder(path);
        }
        match self.activation(path) {
            Activation::Replace => is_metadata(path) && !secrets::is_marker(path),
            Activation::Parent => true,
            Activation::Etcd | Activation::Live(_) | Activation::Reboot(_) => false,
        }
    }

    pub(super) fn activation(&self, path: &str) -> Activation {
        let [old, new] = [self.old, &self.new].map(|layer| Some(&layer.paths.get(path)?.content));
        let changes_type = old
            .zip(new)
            .is_some_and(|(old, new)| discriminant(old) != discriminant(new));
        let is_file = new.or(old) != Some(&EntryContent::Directory);
        // A path unit watches etcd's users.
        let is_users = path == ETCD_USERS && new.is_some();
        if changes_type || [old, new].contains(&Some(&EntryContent::Device)) {
            return Activation::Reboot(RebootReason::FileType);
        } else if path.contains('\n') {
            // Agents read one path per line.
            return Activation::Reboot(RebootReason::System);
        } else if self.is_certificate(path) && is_token_key(path) && old.is_some() {
            return Activation::Etcd;
        } else if is_file
            && (self.is_certificate(path) || is_metadata(path) || is_users || is_hook(path))
        {
            return Activation::Replace;
        } else if self.settings.contains(path) && old.is_some() {
            return Activation::Etcd;
        }
        let owner = if new.is_some() { &self.new } else { self.old };
        match path_rule(owner, path) {
            Some(PathRule::Readers { restart, reload }) => {
                let restart = restart
                    .iter()
                    .map(|unit| (unit.clone(), UnitAction::Restart));
                let reload = reload.iter().map(|unit| (unit.clone(), UnitAction::Reload));
                Activation::Live(restart.chain(reload).collect())
            }
            Some(PathRule::Unit(unit)) => self.unit_activation(unit),
            Some(PathRule::Undeclared) => Activation::Reboot(RebootReason::UndeclaredFile),
            Some(PathRule::Persistent) => Activation::Reboot(RebootReason::PersistentFile),
            None if old.xor(new).is_some() && has_children(owner, path) => Activation::Parent,
            // The users of a removed certificate are unknown.
            Some(PathRule::Certificate) | None => Activation::Reboot(RebootReason::System),
        }
    }

    fn unit_activation(&self, unit: &str) -> Activation {
        let states = |rules: &Option<LiveRules>| rules.as_ref()?.units.get(unit).copied();
        let (old, new) = match (states(&self.old.rules), states(&self.new.rules)) {
            (Some(old), Some(new)) => (old.with, new.with),
            (Some(old), None) => (old.with, old.without),
            (None, Some(new)) => (new.without, new.with),
            (None, None) => return Activation::Reboot(RebootReason::System),
        };
        match unit_action(old, new) {
            Ok(None) => Activation::Live(Vec::new()),
            Ok(Some(action)) => Activation::Live(vec![(unit.to_owned(), action)]),
            Err(reason) => Activation::Reboot(reason),
        }
    }
}

/// The agent reads these each time. They get no trial, so that a deploy can always repair them.
fn is_hook(path: &str) -> bool {
    [BEFORE_RESTART, AFTER_RESTART].contains(&path)
}

fn has_children(layer: &LayerEntries, dir: &str) -> bool {
    let prefix = format!("{dir}/");
    let mut later = layer.paths.range(prefix.clone()..);
    later
        .next()
        .is_some_and(|(path, _)| path.starts_with(&prefix))
}

/// Decides what happens to a unit whose files have changed.
const fn unit_action(old: UnitState, new: UnitState) -> Result<Option<UnitAction>, RebootReason> {
    use UnitKind::{Early, Job, Masked, Missing, Oneshot, Other, Restartable, Template};
    Ok(match (old.kind, new.kind) {
        (Other | Template, _) | (_, Other | Template) => return Err(RebootReason::UnitType),
        (Early, _) | (_, Early) => return Err(RebootReason::EarlyUnit),
        (Oneshot, _) => return Err(RebootReason::OneshotUnit),
        _ if new.enabled && !old.enabled => Some(UnitAction::Start),
        (Job, _) | (Masked, Job) | (Missing, Job | Oneshot | Restartable) => None,
        (_, Masked) | (Restartable, Missing | Job) => Some(UnitAction::Stop),
        _ if old.enabled && !new.enabled => Some(UnitAction::Stop),
        _ => Some(UnitAction::Restart),
    })
}
