//! Directories and files that outlive a reboot: those in /var, in home directories, and in
//! directories with `persist = true`.
//!
//! The layer contains them at their usual paths. At boot, `sync-state` in `overlays/base` copies
//! them to the state partition, and keeps them up to date unless the node has changed them.

mod directories;
mod homes;
mod persist;

pub(crate) use directories::create_all;
pub use persist::list_persistent_directories;

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use imgbuild_base::{Kind, Meta, TreePath};
use imgbuild_recipe::resolved::System;
use imgbuild_systemd::escaped;
use std::collections::BTreeSet;
use std::fmt::Write as _;

/// Describes the recipe's files that are copied at boot. Nothing reads it: it makes `deploy`
/// restart the node for any change to them, even of a mode or a certificate.
pub const INVENTORY: &str = "usr/lib/imgbuild/state-files";

/// Lists the paths that automatic updates may lose, for the agent.
pub(crate) const DISPOSABLE: &str = "usr/lib/imgbuild/disposable";

pub(crate) fn add_disposable(
    layer: &mut LayerTree,
    paths: &[String],
) -> Result<(), ComposeNodeError> {
    if paths.is_empty() {
        return Ok(());
    }
    layer.add_text(DISPOSABLE, paths.join("\n") + "\n")
}

/// Adds directories, home directories and mounts. Must run after the recipe's files have been
/// added; `generated` has the paths that the layer had before.
pub(crate) fn add(
    layer: &mut LayerTree,
    system: &System,
    below: &LowerLayers,
    generated: &BTreeSet<TreePath>,
) -> Result<(), ComposeNodeError> {
    directories::create(layer, &system.directories, below)?;
    homes::add(layer, system, below)?;
    directories::set_permissions(layer, &system.directories, below)?;
    // A directory that persists by default must not displace the recipe's own mount there.
    let mut kept = Vec::new();
    for directory in &system.directories {
        let unit = format!("{}.mount", escaped(directory.path.as_str()));
        let has_own_mount = directories::has_fstab_entry(layer, &directory.path.absolute())?
            || system.units.iter().any(|own| own.name.as_str() == unit);
        let is_default = !directory.is_persist_set || directory.path.as_str() == "srv";
        if !(has_own_mount && is_default) {
            kept.push(directory);
        }
    }
    let mounts = persist::mount_points(kept.into_iter());
    persist::add(layer, &mounts, generated)?;

    let mut inventory = String::new();
    for (path, entry) in layer.entries() {
        if system.is_persistent(path) && !generated.contains(path) {
            let Meta { mode, uid, gid, .. } = entry.meta;
            let content = match &entry.kind {
                Kind::File(body) => body.digest().to_string(),
                _ => "-".to_owned(),
            };
            let _ = writeln!(inventory, "{mode:04o} {uid} {gid} {content} /{path}");
        }
    }
    if inventory.is_empty() {
        return Ok(());
    }
    layer.add_file(INVENTORY, 0o600, Owner::ROOT, inventory)
}
