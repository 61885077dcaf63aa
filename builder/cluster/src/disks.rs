//! Data disks: the script `overlays/node/disks`, its table, and two units for each disk.

use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use crate::template::{Template, overlay};
use crate::{ComposeNodeError, mounts, state};
use imgbuild_base::Digest;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{DataDisk, Node};
use imgbuild_recipe::values::DiskId;
use imgbuild_systemd::{ADMIN_DIR, escaped};
use minijinja::context;
use std::fmt::Write as _;

const SERVICE: Template = overlay!("node/disk.service");
const MOUNT: Template = overlay!("node/disk.mount");
const SCRIPT: Template = overlay!("node/disks");
/// The files that the script sources.
const PARTS: [Template; 6] = [
    overlay!("node/disks.d/search"),
    overlay!("initramfs/encrypted"),
    overlay!("initramfs/state"),
    overlay!("initramfs/state-content"),
    overlay!("initramfs/state-device"),
    overlay!("install/examine"),
];

const PROGRAM: &str = "usr/lib/imgbuild/disks";

/// The longest serial number of a virtio disk (`VIRTIO_BLK_ID_BYTES` in Linux).
const SERIAL_LENGTH: usize = 20;

/// Returns the UUID of a disk's file system or LUKS header: the start of the SHA-256 of
/// `disk/CLUSTER/NODE/NAME`. Changing this would make nodes lose their disks.
pub fn derive_uuid(recipe: &Recipe, node: &Node, disk: &DataDisk) -> String {
    let text = format!("disk/{}/{}/{}", recipe.cluster.name, node.name, disk.name);
    let hex = Digest::of(text.as_bytes()).to_string();
    let groups = [0..8, 8..12, 12..16, 16..20, 20..32];
    groups.map(|group| &hex[group]).join("-")
}

/// Returns a serial number that the node accepts for a disk, whatever its selector is.
pub fn derive_test_serial(recipe: &Recipe, node: &Node, disk: &DataDisk) -> String {
    derive_uuid(recipe, node, disk)[..SERIAL_LENGTH].to_owned()
}

/// Adds the disks of a node. Must run after the recipe's files and units have been added.
pub(crate) fn add(
    layer: &mut LayerTree,
    recipe: &Recipe,
    node: &Node,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    if node.system.disks.is_empty() {
        return Ok(());
    }
    let others = mounts::list_mounts(layer.as_tree(), below);
    let mut table = String::new();
    for disk in &node.system.disks {
        if others.iter().any(|it| it.path.as_ref() == Some(&disk.path)) {
            return Err(ComposeNodeError::MountedTwice(disk.path.clone()));
        }
        state::create_all(layer, &disk.path, below)?;
        add_units(layer, disk)?;
        let uuid = derive_uuid(recipe, node, disk);
        let selector = disk.selector.as_ref().map_or("", DiskId::as_str);
        let _ = writeln!(table, "{} {uuid} /{} {selector}", disk.name, disk.path);
    }
    layer.add_file(PROGRAM, 0o755, Owner::ROOT, SCRIPT.text)?;
    for part in PARTS {
        let name = part.name.rsplit('/').next().unwrap_or(part.name);
        layer.add_text(&format!("{PROGRAM}.d/{name}"), part.text.to_owned())?;
    }
    layer.add_text(&format!("{PROGRAM}.d/table"), table)
}

fn add_units(layer: &mut LayerTree, disk: &DataDisk) -> Result<(), ComposeNodeError> {
    let service = format!("imgbuild-disk-{}.service", disk.name);
    let mount = format!("{}.mount", escaped(disk.path.as_str()));
    let values = context! {
        service => &service,
        name => disk.name.as_str(),
        path => disk.path.absolute(),
        parent => mounts::quote_parent(&disk.path),
    };
    layer.add_text(
        &format!("{ADMIN_DIR}/{service}"),
        SERVICE.render(values.clone())?,
    )?;
    layer.add_text(&format!("{ADMIN_DIR}/{mount}"), MOUNT.render(values)?)?;
    // Only wanted: a missing disk should make the node unhealthy, not unreachable.
    layer.add_link(
        &format!("{ADMIN_DIR}/local-fs.target.wants/{mount}"),
        &format!("/{ADMIN_DIR}/{mount}"),
    )
}
