//! Determines what a deploy changes on a node, and whether that needs a restart.

use super::credentials::CredentialChange;
use super::new_generation::NewGeneration;
use super::node_files::{Activation, LayerComparison, is_metadata};
use crate::node::{FileRole, Generation, LayerEntries};
use crate::stage::{ChangeOutline, DeployEffect, RebootCause, RebootReason, UnitAction};
use imgbuild_base::Digest;
use imgbuild_cluster::{CERTIFICATES_UNTIL, ETCD_USERS, trust};
use imgbuild_engine::images::layout::LayerFile;
use std::collections::{BTreeMap, BTreeSet};

const ETCD_UNIT: &str = "etcd.service";
/// Copies stay in the node's memory until it reboots.
const MAX_LIVE_BYTES: u64 = 16 << 20;
/// tmpfs allocates whole pages, which are at most this large on the supported boards.
const PAGE_SIZE: u64 = 16 << 10;

/// The changes that a deploy makes on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeChanges {
    /// Human-readable list of changes: `kernel`, labels of shared layers, and paths of files in the
    /// node layer.
    pub what: Vec<String>,
    pub(super) outline: ChangeOutline,
    pub effect: DeployEffect,
    /// Whether the kernel, the initramfs or the command line changes.
    pub(super) other_kernel: bool,
    /// Whether the new trusted CAs have none in common with those of the other members.
    pub(super) is_ca_untrusted: bool,
    /// Changed files in the node layer.
    pub(super) files: BTreeSet<String>,
    /// Directories that are created or removed with them.
    parents: BTreeSet<String>,
    /// The new layer's marks of its trusted CAs, changed or not.
    trust_marks: BTreeSet<String>,
    units: BTreeMap<String, UnitAction>,
    /// Whether a file changes that path units on the node may be watching: a certificate, or etcd's users.
    wakes_units: bool,
    pub(super) reboot_causes: BTreeSet<RebootCause>,
    /// The changed paths in the node layer that are not for `renew` to change.
    pub(super) edits: BTreeSet<String>,
    pub(super) credentials: CredentialChange,
}

impl NodeChanges {
    pub(super) fn new(effect: DeployEffect) -> Self {
        Self {
            what: Vec::new(),
            outline: ChangeOutline::default(),
            effect,
            other_kernel: false,
            is_ca_untrusted: false,
            files: BTreeSet::new(),
            parents: BTreeSet::new(),
            trust_marks: BTreeSet::new(),
            units: BTreeMap::new(),
            wakes_units: false,
            reboot_causes: BTreeSet::new(),
            edits: BTreeSet::new(),
            credentials: CredentialChange::default(),
        }
    }

    /// Compares the running generation with the target. `built` supplies the labels of the
    /// target's layers.
    pub(super) fn between(
        running: &Generation,
        target: &NewGeneration,
        built: &[LayerFile],
        layers: &LayerComparison<'_>,
    ) -> Self {
        let mut changes = Self::new(DeployEffect::Certificates);
        changes.add_shared_files(running, target, built);
        changes.add_trust(layers);
        changes.add_node_layer(layers, target.is_renewal);
        changes
    }

    /// Adds the changes of the node layer: for a renewal, only those of its certificates.
    fn add_node_layer(&mut self, layers: &LayerComparison<'_>, is_renewal: bool) {
        for path in layers.changed_paths() {
            if !is_renewal || layers.is_reissued(path) {
                self.add_path(path, layers);
            }
        }
        if !is_renewal {
            self.outline.add_credentials(layers);
        }
        if layers.old.rules.is_none() && !is_renewal {
            // Its changes are not known in full, so advice on single files would mislead.
            self.reboot_causes
                .retain(|cause| cause.reason == RebootReason::Image);
            self.require_reboot(RebootReason::OlderNode, None);
        }
        if self.effect == DeployEffect::Live && !self.fit_in_memory(layers) {
            self.require_reboot(RebootReason::TooLarge, None);
        }
    }

    /// Merges `other` into these changes.
    pub(super) fn merge(&mut self, other: Self) {
        self.raise_effect(other.effect);
        for what in other.what {
            if !self.what.contains(&what) {
                self.what.push(what);
            }
        }
        for (unit, action) in other.units {
            self.add_unit(unit, action);
        }
        self.outline.merge(other.outline);
        self.wakes_units |= other.wakes_units;
        self.other_kernel |= other.other_kernel;
        self.is_ca_untrusted |= other.is_ca_untrusted;
        self.edits.extend(other.edits);
        self.credentials.merge(other.credentials);
        self.files.extend(other.files);
        self.parents.extend(other.parents);
        self.trust_marks.extend(other.trust_marks);
        self.reboot_causes.extend(other.reboot_causes);
    }

    pub(super) fn require_reboot(&mut self, reason: RebootReason, change: Option<String>) {
        self.raise_effect(DeployEffect::Restart);
        self.what.extend(change.clone());
        self.reboot_causes.insert(RebootCause { reason, change });
    }

    /// Returns the units that are affected without a reboot.
    pub(super) fn affected_units(&self) -> BTreeMap<String, UnitAction> {
        match self.effect {
            DeployEffect::Live => self.units.clone(),
            DeployEffect::Etcd => [(ETCD_UNIT.to_owned(), UnitAction::Restart)].into(),
            _ => BTreeMap::new(),
        }
    }

    pub(super) fn spares_units(&self) -> bool {
        self.units.is_empty() && !self.wakes_units
    }

    pub(super) fn stops_etcd(&self) -> bool {
        self.affected_units().contains_key(ETCD_UNIT)
    }

    /// Whether a service other than etcd stops without a reboot.
    pub(super) fn stops_services(&self) -> bool {
        let stops = |(unit, action): (String, UnitAction)| {
            matches!(action, UnitAction::Restart | UnitAction::Stop)
                && unit != ETCD_UNIT
                && !matches!(unit.rsplit('.').next(), Some("timer" | "path"))
        };
        self.affected_units().into_iter().any(stops)
    }

    /// Returns the files to copy into the running system, in order.
    ///
    /// The agent takes a mark that is older than [`CERTIFICATES_UNTIL`] for that of a former CA, so
    /// all marks must be copied again after that file.
    pub(super) fn list_copied_files(&self) -> BTreeSet<String> {
        if self.files.contains(CERTIFICATES_UNTIL) {
            &self.files | &self.trust_marks
        } else {
            self.files.clone()
        }
    }

    /// Returns the input of the agent's `switch`.
    pub(super) fn switch_input(&self) -> String {
        let paths = (&self.list_copied_files() | &self.parents)
            .into_iter()
            .map(|path| format!("path {path}\n"));
        let units = self
            .units
            .iter()
            .map(|(unit, action)| format!("{} {unit}\n", action.verb()));
        paths.chain(units).chain(["end\n".to_owned()]).collect()
    }

    /// Keeps the more disruptive effect.
    fn raise_effect(&mut self, effect: DeployEffect) {
        self.effect = std::cmp::max_by_key(self.effect, effect, |effect| match effect {
            DeployEffect::Nothing => 0,
            DeployEffect::AwaitConfirmation => 1,
            DeployEffect::Certificates => 2,
            DeployEffect::Etcd => 3,
            DeployEffect::Live => 4,
            DeployEffect::Restart => 5,
        });
    }

    fn add_unit(&mut self, unit: String, action: UnitAction) {
        let known = self.units.entry(unit).or_insert(action);
        *known = action.max(*known);
    }

    pub(super) fn restart_etcd(&mut self) {
        self.raise_effect(DeployEffect::Etcd);
        self.add_unit(ETCD_UNIT.to_owned(), UnitAction::Restart);
    }

    fn add_shared_files(
        &mut self,
        running: &Generation,
        target: &NewGeneration,
        built: &[LayerFile],
    ) {
        let is_other = |role| running.digests(role) != target.digests(role);
        // If the boot loader cannot select a kernel, the kernel is not part of the generation.
        let has_kernel = !target.digests(FileRole::Kernel).is_empty();
        self.other_kernel = has_kernel && KERNEL.into_iter().any(is_other);
        let kernel = self.other_kernel.then(|| "kernel".to_owned());
        let layers = changed_layers(&running.shared_layers(), &target.shared_layers(), built);
        for change in kernel.into_iter().chain(layers) {
            self.require_reboot(RebootReason::Image, Some(change));
        }
    }

    /// etcd reads its trusted CAs only at startup.
    fn add_trust(&mut self, layers: &LayerComparison<'_>) {
        self.outline.add_trust(layers);
        let [old, new] = [layers.old, &layers.new].map(LayerEntries::trusted_cas);
        self.trust_marks = new
            .iter()
            .map(|key| format!("{}/{key}", trust::DIR))
            .collect();
        if layers.is_member() && old != new {
            self.is_ca_untrusted = !old.is_empty() && old.is_disjoint(&new);
            self.restart_etcd();
        }
    }

    fn add_path(&mut self, path: &str, layers: &LayerComparison<'_>) {
        if !layers.is_renewable(path) {
            self.edits.insert(path.to_owned());
        }
        match layers.activation(path) {
            Activation::Parent => {
                self.parents.insert(path.to_owned());
                return;
            }
            Activation::Replace => {}
            Activation::Etcd => self.restart_etcd(),
            Activation::Live(units) => {
                self.raise_effect(DeployEffect::Live);
                for (unit, action) in units {
                    self.add_unit(unit, action);
                }
            }
            Activation::Reboot(reason) => {
                self.raise_effect(DeployEffect::Restart);
                let change = Some(path.to_owned());
                self.reboot_causes.insert(RebootCause { reason, change });
            }
        }
        self.wakes_units |= layers.is_certificate(path) || path == ETCD_USERS;
        self.files.insert(path.to_owned());
        self.outline.add_path(path, layers);
        if !is_metadata(path) {
            self.what.push(path.to_owned());
        }
    }

    fn fit_in_memory(&self, layers: &LayerComparison<'_>) -> bool {
        let bytes: u64 = self.files.iter().map(|path| layers.file_size(path)).sum();
        bytes <= MAX_LIVE_BYTES && bytes + PAGE_SIZE * self.files.len() as u64 <= layers.old.free
    }
}

/// Describes how two lists of shared layers differ. The result is empty only if they are equal, so
/// that every change leads to a trial boot.
///
/// Nodes record layer digests but not names, so layers are matched by digest.
fn changed_layers(old: &[Digest], new: &[Digest], built: &[LayerFile]) -> Vec<String> {
    let label = |digest: &Digest| {
        let layer = built.iter().find(|layer| layer.body.digest() == *digest);
        layer.map_or("a shared layer", |layer| &layer.label)
    };
    let mut changed: Vec<&str> = new
        .iter()
        .filter(|digest| !old.contains(digest))
        .map(label)
        .collect();
    if new.len() < old.len() {
        changed.push("a removed layer");
    } else if changed.is_empty() && old != new {
        changed.push("the order of layers");
    }
    changed.into_iter().map(str::to_owned).collect()
}

/// The files that determine how the kernel boots.
const KERNEL: [FileRole; 3] = [FileRole::Kernel, FileRole::Initramfs, FileRole::CommandLine];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deploy::generation_file::GenerationFile;
    use imgbuild_base::{Body, Epoch, Meta, Tree, TreePath};
    use imgbuild_cluster::live::LIVE_RULES;

    const UNIT: &str = "etc/systemd/system/etcd.service";

    fn own(files: &[(&str, &str)]) -> Tree {
        let mut tree = Tree::new();
        let rules =
            r#"{"paths": {"etc/kubernetes/pki/etcd/server.crt": "certificate"}, "units": {}}"#;
        for (path, text) in files.iter().chain(&[(LIVE_RULES, rules)]) {
            let path = TreePath::new(path).unwrap();
            tree.put_file(path, Meta::root(0o644, Epoch::ZERO), (*text).to_owned());
        }
        tree
    }

    /// Computes the changes between two node layers, with `kernel` as the target kernel.
    fn changes(kernel: &str, before: &[(&str, &str)], after: &[(&str, &str)]) -> NodeChanges {
        changes_with(&[UNIT], kernel, before, after)
    }

    /// Like `changes`, for a node whose etcd reads `settings`.
    fn changes_with(
        settings: &[&str],
        kernel: &str,
        before: &[(&str, &str)],
        after: &[(&str, &str)],
    ) -> NodeChanges {
        let digest = |text: &str| Digest::of(text.as_bytes());
        let running = Generation {
            parts: [
                FileRole::Kernel,
                FileRole::Layer,
                FileRole::Layer,
                FileRole::Layer,
            ]
            .map(|role| (role, digest(role.name()), role.name().to_owned()))
            .into(),
            ..Generation::default()
        };
        let target = NewGeneration::for_tests(vec![
            GenerationFile::for_tests(FileRole::Kernel, digest(kernel)),
            GenerationFile::for_tests(FileRole::Layer, digest("layer")),
            GenerationFile::for_tests(FileRole::Layer, digest("layer")),
            GenerationFile::for_tests(FileRole::Layer, digest("own")),
        ]);
        let (before, after) = (LayerEntries::from_tree(&own(before)), own(after));
        let settings = settings.iter().map(ToString::to_string).collect();
        let layers = LayerComparison::new(&before, &after, &settings);
        NodeChanges::between(&running, &target, &[], &layers)
    }

    /// Compares two systems that differ only in their shared layers. Each string serves as both a
    /// layer's label and its content.
    fn layer_changes(old: &[&'static str], new: &[&'static str]) -> (DeployEffect, Vec<String>) {
        let digests = |layers: &[&str]| -> Vec<Digest> {
            layers
                .iter()
                .chain(&["own"])
                .map(|text| Digest::of(text.as_bytes()))
                .collect()
        };
        let running = Generation {
            parts: digests(old)
                .into_iter()
                .map(|digest| (FileRole::Layer, digest, digest.to_string()))
                .collect(),
            ..Generation::default()
        };
        let target = NewGeneration::for_tests(
            digests(new)
                .into_iter()
                .map(|digest| GenerationFile::for_tests(FileRole::Layer, digest))
                .collect(),
        );
        let built: Vec<LayerFile> = new
            .iter()
            .map(|&text| LayerFile {
                name: String::new(),
                label: text.to_owned(),
                body: Body::new(text),
            })
            .collect();
        let (own, settings) = (own(&[]), BTreeSet::new());
        let before = LayerEntries::from_tree(&own);
        let layers = LayerComparison::new(&before, &own, &settings);
        let found = NodeChanges::between(&running, &target, &built, &layers);
        (found.effect, found.what)
    }

    #[test]
    fn any_shared_layer_change_requires_trial_boot() {
        let old = ["base", "modules", "etcd", "extra"];
        let cases: [(&[&str], &[&str]); 7] = [
            (&["base 2", "modules", "etcd", "extra"], &["base 2"]),
            (&["base", "modules", "etcd 2", "extra"], &["etcd 2"]),
            (&["base", "modules", "etcd", "extra 2"], &["extra 2"]),
            (&["base", "new", "modules", "etcd", "extra"], &["new"]),
            (&["base", "modules", "etcd"], &["a removed layer"]),
            (&["base 2", "etcd", "extra"], &["base 2", "a removed layer"]),
            (
                &["base", "modules", "extra", "etcd"],
                &["the order of layers"],
            ),
        ];
        for (new, expected) in cases {
            let (effect, what) = layer_changes(&old, new);
            assert_eq!(effect, DeployEffect::Restart, "{new:?}");
            assert_eq!(what, expected);
        }
        assert_eq!(
            layer_changes(&old, &old),
            (DeployEffect::Certificates, vec![])
        );
    }

    #[test]
    fn picks_the_least_disruptive_effect() {
        let certificate = "etc/kubernetes/pki/etcd/server.crt";
        let (old, new) = (
            "-----BEGIN CERTIFICATE-----\n1",
            "-----BEGIN CERTIFICATE-----\n2",
        );
        let [first, second] = ["1", "2"].map(|key| format!("{}/{key}", trust::DIR));
        let before = [
            ("etc/hostname", "a"),
            (UNIT, "ExecStart=etcd"),
            (certificate, old),
            ("etc/own.pem", old),
            (ETCD_USERS, "role a"),
            (&first, ""),
        ];
        let with = |path: &'static str, text: &'static str| {
            before
                .iter()
                .map(|&(known, old)| {
                    if known == path {
                        (known, text)
                    } else {
                        (known, old)
                    }
                })
                .collect::<Vec<_>>()
        };
        let effect = |kernel, after: &[(&str, &str)]| changes(kernel, &before, after).effect;
        let found = changes("kernel", &before, &with(certificate, new));
        assert_eq!(found.effect, DeployEffect::Certificates);
        assert_eq!(found.what, [certificate]);
        assert_eq!(
            effect("kernel", &with(ETCD_USERS, "role b")),
            DeployEffect::Certificates
        );
        assert_eq!(
            effect("kernel", &with("etc/own.pem", new)),
            DeployEffect::Restart
        );
        assert_eq!(
            effect("kernel", &with(UNIT, "ExecStart=etcd --x")),
            DeployEffect::Etcd
        );
        assert_eq!(
            effect("kernel", &with("etc/hostname", "b")),
            DeployEffect::Restart
        );
        let found = changes("other", &before, &with(certificate, new));
        assert_eq!(
            (found.effect, &*found.what[0]),
            (DeployEffect::Restart, "kernel")
        );

        // Add a second CA, then replace the first.
        let both: Vec<_> = before.iter().copied().chain([(&*second, "")]).collect();
        assert_eq!(effect("kernel", &both), DeployEffect::Etcd);
        let other: Vec<_> = both
            .iter()
            .copied()
            .filter(|(path, _)| *path != first)
            .collect();
        assert!(changes("kernel", &before, &other).is_ca_untrusted);
        assert!(!changes("kernel", &both, &other).is_ca_untrusted);
        assert_eq!(changes("kernel", &both, &other).effect, DeployEffect::Etcd);
    }

    #[test]
    fn marks_of_cas_are_copied_after_a_new_expiry() {
        let mark = format!("{}/1", trust::DIR);
        let [before, after] = ["1", "2"].map(|until| [(CERTIFICATES_UNTIL, until), (&mark, "")]);
        let found = changes("kernel", &before, &after);
        assert_eq!(found.effect, DeployEffect::Certificates);
        assert_eq!(
            found.switch_input(),
            format!("path {CERTIFICATES_UNTIL}\npath {mark}\nend\n")
        );
        assert_eq!(changes("kernel", &after, &after).switch_input(), "end\n");
    }

    /// On a member, a new CA would restart etcd.
    #[test]
    fn nodes_without_etcd_accept_a_new_ca_without_a_restart() {
        let [first, second] = ["1", "2"].map(|key| format!("{}/{key}", trust::DIR));
        let found = changes_with(&[], "kernel", &[(&first, "")], &[(&second, "")]);
        assert_eq!(found.effect, DeployEffect::Certificates);
    }
}
