//! Determines what a deploy changes on a node, and whether that needs a restart.

use super::new_generation::NewGeneration;
use super::node_files::{differing, is_certificate, is_live, is_stamp};
use crate::node::{FileRole, Generation};
use crate::stage::Effect;
use imgbuild_base::{Digest, Tree};
use imgbuild_cluster::{secrets, trust};
use imgbuild_engine::images::layout::LayerFile;
use std::collections::{BTreeMap, BTreeSet};

/// The changes that a deploy makes on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changes {
    /// Human-readable list of changes: `kernel`, labels of shared layers, and paths of files in the
    /// node layer.
    pub what: Vec<String>,
    pub effect: Effect,
    /// Whether the kernel, the initramfs or the command line changes.
    pub(super) other_kernel: bool,
    /// Changed files in the node layer.
    pub(super) files: BTreeSet<String>,
}

impl Changes {
    pub(super) const fn new(effect: Effect) -> Self {
        Self {
            what: Vec::new(),
            effect,
            other_kernel: false,
            files: BTreeSet::new(),
        }
    }

    /// Merges `other` into these changes, keeping the more disruptive effect.
    pub(super) fn include(&mut self, other: Self) {
        let rank = |effect: &Effect| match effect {
            Effect::Nothing => 0,
            Effect::AwaitConfirmation => 1,
            Effect::Certificates => 2,
            Effect::Etcd => 3,
            Effect::Restart => 4,
        };
        if rank(&other.effect) > rank(&self.effect) {
            self.effect = other.effect;
        }
        for what in other.what {
            if !self.what.contains(&what) {
                self.what.push(what);
            }
        }
        self.other_kernel |= other.other_kernel;
        self.files.extend(other.files);
    }

    /// Compares the running generation with the target. `before` lists the files in the running
    /// node layer, and `own` is the new node layer. `settings` lists the files in it that only etcd
    /// reads, at startup; it is empty for non-members. `built` supplies the labels of the target's
    /// layers.
    pub(super) fn between(
        running: &Generation,
        target: &NewGeneration,
        built: &[LayerFile],
        before: &BTreeMap<String, String>,
        own: &Tree,
        settings: &BTreeSet<String>,
    ) -> Result<Self, UntrustedCa> {
        let mut files = differing(before, own);
        if target.is_renewal {
            files.retain(|path| is_certificate(path, own));
        }
        let mut what = Vec::new();
        let is_other = |role| running.digests(role) != target.digests(role);
        // If the boot loader cannot select a kernel, the kernel is not part of the generation.
        let has_kernel = !target.digests(FileRole::Kernel).is_empty();
        let other_kernel = has_kernel && KERNEL.into_iter().any(is_other);
        if other_kernel {
            what.push("kernel".to_owned());
        }
        let (old, new) = (running.shared_layers(), target.shared_layers());
        what.extend(changed_layers(&old, &new, built));
        let trusted = trust::of(before.keys().map(String::as_str));
        let trusts = trust::of_layer(own);
        let is_member = !settings.is_empty();
        if is_member && !trusted.is_empty() && trusted.is_disjoint(&trusts) {
            return Err(UntrustedCa);
        }
        let is_setting = |path: &String| settings.contains(path) && before.contains_key(path);
        let effect = if !what.is_empty() {
            Effect::Restart
        } else if files.iter().all(|path| is_live(path, own)) && (!is_member || trusted == trusts) {
            Effect::Certificates
        } else if files
            .iter()
            .all(|path| is_live(path, own) || is_setting(path))
        {
            // etcd reads its trusted CAs only at startup.
            Effect::Etcd
        } else {
            Effect::Restart
        };
        let is_shown = |path: &&String| !is_stamp(path) && !secrets::is_marker(path);
        what.extend(files.iter().filter(is_shown).cloned());
        Ok(Self {
            what,
            effect,
            other_kernel,
            files,
        })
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

/// The new trusted CAs have none in common with those of the other members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct UntrustedCa;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deploy::generation_file::GenerationFile;
    use imgbuild_base::{Body, Epoch, Kind, Meta, TreePath};
    use imgbuild_cluster::ETCD_USERS;

    const UNIT: &str = "etc/systemd/system/etcd.service";

    fn own(files: &[(&str, &str)]) -> Tree {
        let mut tree = Tree::new();
        for (path, text) in files {
            let path = TreePath::new(path).unwrap();
            tree.put_file(path, Meta::root(0o644, Epoch::ZERO), (*text).to_owned());
        }
        tree
    }

    /// Computes the changes between two node layers, with `kernel` as the target kernel.
    fn changes(
        kernel: &str,
        before: &[(&str, &str)],
        after: &[(&str, &str)],
    ) -> Result<Changes, UntrustedCa> {
        changes_with(&[UNIT], kernel, before, after)
    }

    /// Like `changes`, for a node whose etcd reads `settings`.
    fn changes_with(
        settings: &[&str],
        kernel: &str,
        before: &[(&str, &str)],
        after: &[(&str, &str)],
    ) -> Result<Changes, UntrustedCa> {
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
            tries: None,
            words: String::new(),
            is_rollback: false,
        };
        let target = NewGeneration::for_tests(vec![
            GenerationFile::for_tests(FileRole::Kernel, digest(kernel)),
            GenerationFile::for_tests(FileRole::Layer, digest("layer")),
            GenerationFile::for_tests(FileRole::Layer, digest("layer")),
            GenerationFile::for_tests(FileRole::Layer, digest("own")),
        ]);
        let before = own(before);
        let sums = before.iter().filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => Some((path.to_string(), body.digest().to_string())),
            _ => None,
        });
        let settings = settings.iter().map(ToString::to_string).collect();
        Changes::between(
            &running,
            &target,
            &[],
            &sums.collect(),
            &own(after),
            &settings,
        )
    }

    /// Compares two systems that differ only in their shared layers. Each string serves as both a
    /// layer's label and its content.
    fn layer_changes(old: &[&'static str], new: &[&'static str]) -> (Effect, Vec<String>) {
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
            tries: None,
            words: String::new(),
            is_rollback: false,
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
        let (before, own, settings) = (BTreeMap::new(), Tree::new(), BTreeSet::new());
        let found = Changes::between(&running, &target, &built, &before, &own, &settings).unwrap();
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
            assert_eq!(effect, Effect::Restart, "{new:?}");
            assert_eq!(what, expected);
        }
        assert_eq!(layer_changes(&old, &old), (Effect::Certificates, vec![]));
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
        let effect =
            |kernel, after: &[(&str, &str)]| changes(kernel, &before, after).unwrap().effect;
        let found = changes("kernel", &before, &with(certificate, new)).unwrap();
        assert_eq!(found.effect, Effect::Certificates);
        assert_eq!(found.what, [certificate]);
        assert_eq!(
            effect("kernel", &with(ETCD_USERS, "role b")),
            Effect::Certificates
        );
        assert_eq!(
            effect("kernel", &with(certificate, "no certificate")),
            Effect::Restart
        );
        assert_eq!(
            effect("kernel", &with(UNIT, "ExecStart=etcd --x")),
            Effect::Etcd
        );
        assert_eq!(
            effect("kernel", &with("etc/hostname", "b")),
            Effect::Restart
        );
        let found = changes("other", &before, &with(certificate, new)).unwrap();
        assert_eq!((found.effect, &*found.what[0]), (Effect::Restart, "kernel"));

        // Add a second CA, then replace the first.
        let both: Vec<_> = before.iter().copied().chain([(&*second, "")]).collect();
        assert_eq!(effect("kernel", &both), Effect::Etcd);
        let other: Vec<_> = both
            .iter()
            .copied()
            .filter(|(path, _)| *path != first)
            .collect();
        assert_eq!(changes("kernel", &before, &other), Err(UntrustedCa));
        assert_eq!(
            changes("kernel", &both, &other).unwrap().effect,
            Effect::Etcd
        );
    }
    /// On a member, a new CA would restart etcd.
    #[test]
    fn nodes_without_etcd_accept_a_new_ca_without_a_restart() {
        let [first, second] = ["1", "2"].map(|key| format!("{}/{key}", trust::DIR));
        let found = changes_with(&[], "kernel", &[(&first, "")], &[(&second, "")]).unwrap();
        assert_eq!(found.effect, Effect::Certificates);
    }
}
