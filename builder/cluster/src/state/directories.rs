//! Directories from the recipe's `[[directory]]` sections.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use imgbuild_base::{Kind, TreePath};
use imgbuild_recipe::resolved::{Directory, Lifetime};
use std::fmt::Write as _;

/// Named to sort first, because the first entry for a path wins (tmpfiles.d(5)).
const TMPFILES: &str = "etc/tmpfiles.d/00-imgbuild-directories.conf";

pub(super) fn create(
    layer: &mut LayerTree,
    directories: &[Directory],
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    directories
        .iter()
        .filter(|directory| directory.lifetime != Lifetime::Temporary)
        .try_for_each(|directory| create_all(layer, &directory.path, below))
}

/// Adds a directory and its parents to the layer. Those that exist keep their owner and mode.
pub(crate) fn create_all(
    layer: &mut LayerTree,
    path: &TreePath,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    for dir in path.ancestors().chain([path.clone()]) {
        match layer.kind(&dir).or_else(|| below.kind(&dir)) {
            None => layer.add_directory(dir.as_str(), 0o755, Owner::ROOT)?,
            Some(Kind::Directory) => {
                if let Some(meta) = below.meta(&dir) {
                    layer.add_directory_with_meta(dir, meta);
                }
            }
            Some(other) => {
                let kind = other.describe();
                return Err(ComposeNodeError::Through(path.clone(), dir, kind));
            }
        }
    }
    Ok(())
}

/// Whether the layer's /etc/fstab mounts something at the absolute path `dir`.
pub(super) fn has_fstab_entry(layer: &LayerTree, dir: &str) -> Result<bool, ComposeNodeError> {
    Ok(match layer.kind(&TreePath::new("etc/fstab")?) {
        Some(Kind::File(body)) => String::from_utf8_lossy(body.bytes())
            .lines()
            .filter(|line| !line.trim_start().starts_with('#'))
            .filter_map(|line| line.split_whitespace().nth(1))
            .any(|place| place.trim_end_matches('/') == dir),
        _ => false,
    })
}

/// Applies the owners and modes that the recipe sets, in the layer and again at every boot.
pub(super) fn set_permissions(
    layer: &mut LayerTree,
    directories: &[Directory],
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let mut tmpfiles = String::new();
    for directory in directories {
        let Directory {
            path,
            user,
            group,
            mode,
            lifetime,
            ..
        } = directory;
        let existing = layer.meta_of(path);
        let mut owner = match user {
            Some(user) => below
                .resolve_login(user.as_str())
                .map_err(|error| error.in_section(format!("[[directory]] {}", path.absolute())))?,
            None => existing.map_or(Owner::ROOT, |meta| Owner {
                uid: meta.uid,
                gid: meta.gid,
            }),
        };
        if let Some(group) = group {
            owner.gid = below.resolve_owner("root", group.as_str())?.gid;
        }
        let usual = existing.map_or(0o755, |meta| meta.mode);
        let bits = mode.map_or(usual, |mode| mode.bits());
        let is_temporary = *lifetime == Lifetime::Temporary;
        if !is_temporary {
            layer.add_directory(path.as_str(), bits, owner)?;
        }
        if is_temporary || user.is_some() || group.is_some() || mode.is_some() {
            // A value with a colon applies only when the directory is created.
            let unless = |is_set: bool| if is_set { "" } else { ":" };
            let _ = writeln!(
                tmpfiles,
                "d /{path} {}{bits:04o} {}{} {}{}",
                unless(mode.is_some()),
                unless(user.is_some()),
                owner.uid,
                unless(user.is_some() || group.is_some()),
                owner.gid,
            );
        }
    }
    if tmpfiles.is_empty() {
        return Ok(());
    }
    layer.add_text(TMPFILES, tmpfiles)
}
