//! The initial content of home directories.

use super::directories::{create_all, has_fstab_entry};
use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use imgbuild_base::{Entry, Kind, TreePath};
use imgbuild_recipe::resolved::{Account, System};
use std::collections::BTreeMap;

/// The files that a new home directory starts with; see useradd(8).
const SKELETON: &str = "etc/skel";
/// Users with a file here have their own systemd from boot to shutdown; see loginctl(1).
const LINGER: &str = "var/lib/systemd/linger";

pub(super) fn add(
    layer: &mut LayerTree,
    system: &System,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    // The node's own entries come second, and so replace those of packages.
    let skeleton: BTreeMap<String, Entry> = below
        .entries()
        .chain(layer.entries())
        .filter_map(|(path, entry)| {
            let name = path.as_str().strip_prefix(SKELETON)?.strip_prefix('/')?;
            Some((name.to_owned(), entry.clone()))
        })
        .collect();
    for account in &system.accounts {
        let owner = below.resolve_login(account.name.as_str())?;
        if account.can_log_in() {
            create_all(layer, &account.home, below)?;
        }
        if layer.contains(&account.home) {
            chown_home_directories(layer, system, account, owner)?;
        }
        if account.can_log_in() {
            copy_skeleton(layer, &skeleton, &account.home, owner)?;
        }
        let usual = TreePath::new(&format!("var/home/{}", account.name))?;
        let is_nested = account.home.is_within(usual.as_str());
        if layer.contains(&account.home) && !is_nested && !layer.contains(&usual) {
            layer.add_link(usual.as_str(), &account.home.absolute())?;
        }
        if account.linger {
            create_all(layer, &TreePath::new(LINGER)?, below)?;
            layer.add_text(&format!("{LINGER}/{}", account.name), String::new())?;
        }
    }
    keep_mount_point(layer, system)
}

/// Gives the user the home directory, and those that were created for the recipe's files in it.
fn chown_home_directories(
    layer: &mut LayerTree,
    system: &System,
    account: &Account,
    owner: Owner,
) -> Result<(), ComposeNodeError> {
    let implicit: Vec<TreePath> = layer
        .entries()
        .filter(|(path, entry)| {
            entry.kind == Kind::Directory
                && Account::owner_of(&system.accounts, path) == Some(account)
                && !system.files.iter().any(|file| file.covers(path))
        })
        .map(|(path, _)| path.clone())
        .collect();
    for dir in implicit {
        let is_private = matches!(dir.name(), ".ssh" | ".gnupg");
        layer.add_directory(dir.as_str(), if is_private { 0o700 } else { 0o755 }, owner)?;
    }
    layer.add_directory(account.home.as_str(), 0o700, owner)
}

fn copy_skeleton(
    layer: &mut LayerTree,
    skeleton: &BTreeMap<String, Entry>,
    home: &TreePath,
    owner: Owner,
) -> Result<(), ComposeNodeError> {
    for (name, entry) in skeleton {
        let path = home.join(name)?;
        let parent = path.parent().and_then(|parent| layer.kind(&parent));
        if layer.contains(&path) || parent != Some(&Kind::Directory) {
            continue;
        }
        let (path, mode) = (path.as_str(), entry.meta.mode);
        match &entry.kind {
            Kind::Directory => layer.add_directory(path, mode, owner)?,
            Kind::File(body) => layer.add_file(path, mode, owner, body.bytes().clone())?,
            Kind::Symlink(target) => layer.add_link(path, target)?,
            Kind::CharDevice { .. } => {}
        }
    }
    Ok(())
}

/// /home is a link, on which systemd mounts nothing. Recipes with such a mount get a directory.
fn keep_mount_point(layer: &mut LayerTree, system: &System) -> Result<(), ComposeNodeError> {
    let has_unit = system.units.iter().any(|unit| {
        let name = unit.name.as_str();
        matches!(unit.name.kind(), "mount" | "automount")
            && (name.starts_with("home.") || name.starts_with("home-"))
    });
    if has_unit || has_fstab_entry(layer, "/home")? {
        layer.add_directory("home", 0o755, Owner::ROOT)?;
    }
    Ok(())
}
