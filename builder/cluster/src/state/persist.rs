//! Bind mounts for directories with `persist = true`. Rendered from `overlays/node/persist.*`.

use crate::ComposeNodeError;
use crate::layer::LayerTree;
use crate::sshd::ROOT_KEYS;
use crate::template::{Template, overlay};
use imgbuild_base::{Kind, Tree, TreePath};
use imgbuild_recipe::resolved::{Directory, Lifetime};
use imgbuild_systemd::{ADMIN_DIR, escaped};
use minijinja::context;
use std::collections::BTreeSet;

const MOUNT: Template = overlay!("node/persist.mount");
const SERVICE: &str = include_str!("../../../../overlays/node/persist.service");

/// The directory of the lists that `sync-state` reads.
const LISTS: &str = "usr/lib/imgbuild/persist";

/// With [`ROOT_KEYS`], the paths that decide which keys sshd accepts for root by default.
const ROOT_LOGIN: [&str; 2] = ["root/.ssh", "root/.ssh/authorized_keys2"];

/// Returns the absolute paths that a node layer mounts from /var/persist.
pub fn list_persistent_directories(layer: &Tree) -> Vec<String> {
    let list = layer.file(&format!("{LISTS}/directories"));
    let list = String::from_utf8_lossy(list.map_or(&[], |bytes| bytes));
    let paths = list.lines().filter_map(|line| line.strip_prefix('.'));
    paths.map(str::to_owned).collect()
}

/// Returns the persistent directories that are not inside another one.
pub(super) fn mount_points<'a>(
    directories: impl Iterator<Item = &'a Directory>,
) -> BTreeSet<&'a TreePath> {
    let all: BTreeSet<&TreePath> = directories
        .filter(|directory| directory.lifetime == Lifetime::Persistent)
        .map(|directory| &directory.path)
        .collect();
    let is_outermost = |path: &&TreePath| !path.ancestors().any(|dir| all.contains(&dir));
    all.iter().copied().filter(is_outermost).collect()
}

/// Adds the mounts. Files in them that imgbuild has `generated`, such as certificates, always
/// follow the image.
pub(super) fn add(
    layer: &mut LayerTree,
    mounts: &BTreeSet<&TreePath>,
    generated: &BTreeSet<TreePath>,
) -> Result<(), ComposeNodeError> {
    if mounts.is_empty() {
        return Ok(());
    }
    let mut managed = generated.clone();
    managed.retain(|path| layer.kind(path) != Some(&Kind::Directory));
    if managed.contains(&TreePath::new(ROOT_KEYS)?) {
        for path in ROOT_LOGIN {
            managed.insert(TreePath::new(path)?);
        }
    }
    managed.retain(|path| mounts.iter().any(|dir| path.is_within(dir.as_str())));
    let managed = format_path_list(managed.iter());
    layer.add_text(&format!("{LISTS}/managed"), managed)?;
    let directories = format_path_list(mounts.iter().copied());
    layer.add_text(&format!("{LISTS}/directories"), directories)?;
    let service = format!("{ADMIN_DIR}/imgbuild-persist.service");
    layer.add_text(&service, SERVICE.to_owned())?;
    for path in mounts {
        let unit = format!("{}.mount", escaped(path.as_str()));
        let file = format!("{ADMIN_DIR}/{unit}");
        layer.add_text(&file, MOUNT.render(context! { path => path.absolute() })?)?;
        // Only wanted: a failure should make the node unhealthy, not unreachable.
        let link = format!("{ADMIN_DIR}/local-fs.target.wants/{unit}");
        layer.add_link(&link, &format!("/{file}"))?;
    }
    Ok(())
}

fn format_path_list<'a>(paths: impl Iterator<Item = &'a TreePath>) -> String {
    paths.map(|path| format!("./{path}\n")).collect()
}
