//! Renews the certificates of a node without replacing its system, which a different recipe or
//! version of imgbuild has built.
//!
//! If only the shared layers differ, the node gets the newly built node layer. Otherwise it keeps
//! its node layer, and a small layer with only the certificates is stacked on top. The next deploy
//! replaces both.

use super::node_files::LayerComparison;
use crate::node::loaded_ca::leaf_period;
use crate::node::{Generation, NodeState, RemoteNode};
use imgbuild_base::{AnyError, Body, Epoch, Failure, Kind, NodeName, Tree, TreePath, with_causes};
use imgbuild_cluster::live::PathRule;
use imgbuild_cluster::{CLOCK_FLOOR, ETCD_USERS, PACKAGES_LOCKED};
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_engine::project::epoch::system_time;
use imgbuild_formats::squashfs;
use imgbuild_system::boot::signed;
use std::collections::BTreeSet;
use std::io::Cursor;

/// A layer with a node's new certificates.
#[derive(Clone, Debug)]
pub(super) struct Renewal {
    pub(super) layer: Body,
    /// Whether this is a complete node layer.
    pub(super) is_whole: bool,
    /// The recipe's own PEM files that have changed. They are left to `deploy`.
    pub(super) skipped: Vec<String>,
}

/// Returns the generation that a node is running.
pub(super) fn running_generation<'s>(
    system: &NodeSystem,
    state: &'s NodeState,
) -> Result<&'s Generation, AnyError> {
    if state.protection.runs_changed_files {
        return Err(needs_full_deploy(format!(
            "the boot partition of {} was changed: it does not contain the running system",
            system.node
        )));
    }
    let running = state.generations.get(&state.running);
    running.ok_or_else(|| {
        needs_full_deploy(format!(
            "the boot partition of {} has no file list for the running generation",
            system.node
        ))
    })
}

/// Builds the error for a node that needs a full deploy before it can be renewed.
fn needs_full_deploy(why: String) -> AnyError {
    Failure::Recipe.error(why).hint(
        "deploy first: update the whole node with `imgbuild deploy NAME`, then run `imgbuild renew NAME` again",
    )
}

impl Renewal {
    /// Creates the renewal layer for a node. `withheld` lists files that the node may still have
    /// but that are no longer renewed.
    pub(super) fn new(
        node: &RemoteNode<'_>,
        state: &NodeState,
        system: &NodeSystem,
        withheld: &[String],
    ) -> Result<Self, AnyError> {
        let name = &system.node;
        let own = &system.own;
        let before = node.node_layer_entries(running_generation(system, state)?)?;
        let layers = LayerComparison::new(&before, own, &system.settings);
        let keys = own
            .iter()
            .filter(|(path, _)| layers.is_certificate(path.as_str()));
        let owners: BTreeSet<u32> = keys.map(|(_, entry)| entry.meta.uid).collect();
        let other = system.users.iter().find(|(user, uid)| {
            owners.contains(uid) && state.users.get(user.as_str()) != Some(*uid)
        });
        if let Some((user, _)) = other {
            // The keys would be owned by the wrong user.
            return Err(needs_full_deploy(format!(
                "the user {user} has a different UID on {name} than in the new system"
            )));
        }
        let changed = layers.changed_paths();
        check_holders(name, state, &layers, &changed)?;
        // The packages stay as old as they are.
        let is_renewed = |path: &&str| layers.is_renewable(path) && *path != PACKAGES_LOCKED;
        // An automatic update keeps the node layer, which may be too old to list its certificates.
        if let Some(layer) = system.layers.last()
            && before.rules.is_some()
            && changed.iter().all(is_renewed)
        {
            return Ok(Self {
                layer: layer.body.clone(),
                is_whole: true,
                skipped: Vec::new(),
            });
        }
        let gone = changed.iter().find(|path| {
            let is_named_so = [".crt", ".key", ".pem"]
                .iter()
                .any(|end| path.ends_with(end));
            let was_issued = before.rules.as_ref().map_or(is_named_so, |rules| {
                rules.paths.get(**path) == Some(&PathRule::Certificate)
            });
            was_issued && own.at(path).is_none() && !withheld.iter().any(|other| other == **path)
        });
        if let Some(path) = gone {
            // The old file would stay in place and expire.
            return Err(needs_full_deploy(format!(
                "{name} uses certificate files that are no longer in the recipe, such as /{path}"
            )));
        }
        let is_own_pem = |path: &&str| {
            !layers.is_certificate(path)
                && own
                    .file(path)
                    .is_some_and(|bytes| bytes.starts_with(b"-----BEGIN "))
        };
        let skipped = changed
            .into_iter()
            .filter(is_own_pem)
            .map(|path| format!("/{path}"));
        let layer = build_certificate_layer(own, &layers)
            .map_err(|error| Failure::Other.error(with_causes(&error)))?;
        Ok(Self {
            layer: match &system.boot_keys {
                Some(keys) => Body::new(signed::sign_layer(layer.bytes().to_vec(), keys)?),
                None => layer,
            },
            is_whole: false,
            skipped: skipped.collect(),
        })
    }
}

/// Fails if a certificate would get the names of an edit that was not deployed. While the certificates are
/// not valid, no deploy can come first.
fn check_holders(
    node: &NodeName,
    state: &NodeState,
    layers: &LayerComparison<'_>,
    changed: &[&str],
) -> Result<(), AnyError> {
    // Without a record, a change of etcd's users is the only sign.
    let is_unrecorded = layers.old.credentials().is_none();
    let is_renamed =
        |path: &&&str| layers.has_new_holder(path) || is_unrecorded && **path == ETCD_USERS;
    let is_valid = leaf_period(state).is_none_or(|period| period.contains(system_time()));
    match changed.iter().find(is_renamed) {
        Some(path) if is_valid => Err(needs_full_deploy(format!(
            "the recipe has changed the names in /{path} since the last deploy to {node}"
        ))),
        _ => Ok(()),
    }
}

/// Builds a layer with only the certificates and their parent directories.
fn build_certificate_layer(
    own: &Tree,
    layers: &LayerComparison<'_>,
) -> Result<Body, squashfs::SquashWriteError> {
    let files: Vec<&TreePath> = own
        .iter()
        .map(|(path, _)| path)
        .filter(|path| layers.is_reissued(path.as_str()))
        .collect();
    let mut kept = BTreeSet::new();
    for file in files {
        let above = std::iter::successors(Some(file.clone()), TreePath::parent);
        kept.extend(above);
    }
    let mut tree = own.clone();
    tree.retain(|path, _| kept.contains(path));
    // These directories hide those of the node layer, and must not bring pending edits along.
    for (path, entry) in tree.iter_mut() {
        let old = layers.old.paths.get(path.as_str());
        if let (Kind::Directory, Some(permissions)) =
            (&entry.kind, old.and_then(|old| old.permissions))
        {
            (entry.meta.mode, entry.meta.uid, entry.meta.gid) = permissions;
        }
    }
    let floor = tree.at(CLOCK_FLOOR).map(|floor| floor.meta.mtime);
    let options = squashfs::SquashOptions::new(floor.unwrap_or(Epoch::ZERO));
    let mut bytes = Cursor::new(Vec::new());
    squashfs::write(&tree, &options, &mut bytes)?;
    Ok(Body::new(bytes.into_inner()))
}

#[cfg(test)]
mod tests {
    use super::super::new_generation::NewGeneration;
    use super::*;
    use crate::node::{BootAttempts, BootSelector, FileRole, LayerEntries};
    use imgbuild_base::Meta;
    use imgbuild_cluster::live::LIVE_RULES;

    /// Returns the generation as the node would report it after the deploy.
    fn stored(target: &NewGeneration) -> Generation {
        let parts = target.parts.iter();
        Generation {
            parts: parts
                .map(|part| (part.role, part.digest, part.path.clone()))
                .collect(),
            tries: Some(BootAttempts::Unlimited),
            words: "quiet imgbuild.generation=1 imgbuild.trial=600".to_owned(),
            ..Generation::default()
        }
    }

    #[test]
    fn renewal_keeps_the_running_layers() {
        let digest = |text: &str| imgbuild_base::Digest::of(text.as_bytes());
        let parts = [
            FileRole::Kernel,
            FileRole::Layer,
            FileRole::Layer,
            FileRole::Layer,
        ]
        .into_iter()
        .zip([
            ("kernel", "vmlinuz"),
            ("base", "layers/00-base"),
            ("etcd", "layers/10-etcd"),
            ("own", "layers/20-own"),
        ]);
        let first = Generation {
            parts: parts
                .map(|(role, (name, path))| (role, digest(name), path.to_owned()))
                .collect(),
            tries: Some(BootAttempts::Unlimited),
            words: "quiet".to_owned(),
            state: crate::node::GenerationState::Booted,
            ..Generation::default()
        };
        let state = NodeState {
            loader: BootSelector::SystemdBoot,
            ..NodeState::default()
        };
        let renew = |running: &Generation, text: &'static str, is_whole| {
            let layer = Body::new(text);
            let target = NewGeneration::renewed(
                running,
                &Renewal {
                    layer,
                    is_whole,
                    skipped: Vec::new(),
                },
                &state,
            );
            assert!(target.has_same_system(running) && !target.has_same_files(running));
            stored(&target)
        };
        let names = |generation: &Generation| -> Vec<_> {
            generation
                .parts
                .iter()
                .map(|(_, digest, _)| *digest)
                .collect()
        };
        let all = |names: &[&str]| names.iter().map(|name| digest(name)).collect::<Vec<_>>();

        let second = renew(&first, "new", false);
        assert_eq!(
            names(&second),
            all(&["kernel", "base", "etcd", "own", "new"])
        );
        let third = renew(&second, "newer", false);
        assert_eq!(
            names(&third),
            all(&["kernel", "base", "etcd", "own", "newer"])
        );
        let whole = renew(&third, "all", true);
        assert_eq!(names(&whole), all(&["kernel", "base", "etcd", "all"]));

        // The node can still roll back to its previous generation.
        let state = NodeState {
            running: 1,
            generations: [(0, first), (1, second)].into(),
            ..state
        };
        assert_eq!(state.fallback_generation(1), Some(0));
    }

    #[test]
    fn certificate_layer_contains_only_certificates() {
        let mut own = Tree::new();
        for (path, text) in [
            ("etc/hostname", "a"),
            ("etc/pki/a.crt", "-----BEGIN CERTIFICATE-----\n"),
            ("etc/ssh/key", "-----BEGIN OPENSSH PRIVATE KEY-----\n"),
            ("etc/pki/own.crt", "-----BEGIN CERTIFICATE-----\n"),
            (
                LIVE_RULES,
                r#"{"paths": {"etc/pki/a.crt": "certificate"}, "units": {}}"#,
            ),
            (CLOCK_FLOOR, ""),
        ] {
            let path = TreePath::new(path).unwrap();
            own.put_file(path, Meta::root(0o644, Epoch::ZERO), text);
        }
        let (old, settings) = (LayerEntries::default(), BTreeSet::new());
        let layer =
            build_certificate_layer(&own, &LayerComparison::new(&old, &own, &settings)).unwrap();
        let tree = squashfs::read(layer.bytes()).unwrap();
        let files: Vec<&str> = tree
            .iter()
            .filter(|(_, entry)| matches!(entry.kind, Kind::File(_)))
            .map(|(path, _)| path.as_str())
            .collect();
        assert_eq!(files, ["etc/pki/a.crt", CLOCK_FLOOR]);
    }
}
