//! The recipe's own mounts, from /etc/fstab and from units: guards for their mount points
//! (`overlays/node/guard.service`), and a warning about disks that are not encrypted.

use crate::layer::LayerTree;
use crate::lower_layers::LowerLayers;
use crate::template::{Template, overlay};
use crate::{ComposeNodeError, quote};
use imgbuild_base::{Kind, Tree, TreePath, follow_links};
use imgbuild_recipe::resolved::{Node, System};
use imgbuild_systemd::{ADMIN_DIR, Mount, UnitFile, escaped};
use minijinja::context;
use std::collections::BTreeSet;
use std::fmt::Write as _;

const GUARD: Template = overlay!("node/guard.service");

/// The list of guarded mount points, for `sync-state`.
const GUARDED: &str = "usr/lib/imgbuild/guarded";

/// File systems that cannot be missing. An overlay may also need the files at its mount point.
const ALWAYS_PRESENT: [&str; 4] = ["tmpfs", "ramfs", "hugetlbfs", "overlay"];
const KERNEL_DIRS: [&str; 3] = ["dev", "proc", "sys"];
/// Devices that are in memory, or that the recipe may have encrypted.
const NOT_PLAIN: [&str; 3] = ["/dev/mapper/", "/dev/zram", "/dev/ram"];

pub(crate) struct NodeMount {
    mount: Mount,
    /// The mount point without symbolic links. `None` for swap space.
    pub(crate) path: Option<TreePath>,
    is_automatic: bool,
}

impl NodeMount {
    /// Whether it is the bind mount of a directory with `persist`.
    fn is_persistent(&self) -> bool {
        (self.path.as_ref()).is_some_and(|path| self.mount.source == format!("/var/persist/{path}"))
    }

    /// Returns the mount point if it needs a guard. An automount is its own guard.
    fn find_guarded_path(&self) -> Option<&TreePath> {
        let (mount, path) = (&self.mount, self.path.as_ref()?);
        let is_own_source = mount.source.starts_with('/')
            && !mount.source.starts_with("//")
            && TreePath::new(&mount.source).is_ok_and(|source| source.is_within(path.as_str()));
        let is_exempt = self.is_automatic
            || self.is_persistent()
            || is_own_source
            || ALWAYS_PRESENT.contains(&mount.file_system.as_str())
            || KERNEL_DIRS.iter().any(|dir| path.is_within(dir));
        (!is_exempt).then_some(path)
    }
}

/// Lists the mounts and swap spaces of /etc/fstab and of the units in /etc.
pub(crate) fn list_mounts(layer: &Tree, below: &LowerLayers) -> Vec<NodeMount> {
    let find_kind = |path: &TreePath| layer.get(path).map(|it| &it.kind).or(below.kind(path));
    let read_text = |path: &str| match find_kind(&TreePath::new(path).ok()?)? {
        Kind::File(body) => Some(String::from_utf8_lossy(body.bytes())),
        _ => None,
    };
    let mut mounts: Vec<Mount> =
        Mount::list_fstab(&read_text("etc/fstab").unwrap_or_default()).collect();
    let paths = layer.iter().chain(below.entries()).map(|(path, _)| path);
    let units: BTreeSet<&TreePath> = paths
        .filter(|path| path.is_within(ADMIN_DIR))
        .filter(|path| matches!(path.name().rsplit('.').next(), Some("mount" | "swap")))
        // The initramfs has mounted it.
        .filter(|path| path.name() != "var.mount")
        .collect();
    let texts = units.iter().filter_map(|path| read_text(path.as_str()));
    mounts.extend(texts.map(|text| Mount::from_unit(&UnitFile::parse(&text))));
    let resolve_mount = |mount: Mount| {
        // A unit's specifiers are known only on the node.
        let has_path =
            !mount.is_swap() && mount.target.starts_with('/') && !mount.target.contains('%');
        // As in systemd-fstab-generator(8), missing parts count as directories.
        let find_or_assume = |path: &TreePath| find_kind(path).or(Some(&Kind::Directory));
        let path = has_path.then(|| follow_links(&mount.target, find_or_assume));
        let path = path.flatten();
        let has_automount = |path: &TreePath| {
            read_text(&format!("{ADMIN_DIR}/{}.automount", escaped(path.as_str()))).is_some()
        };
        NodeMount {
            is_automatic: mount.has_option("x-systemd.automount")
                || path.as_ref().is_some_and(has_automount),
            mount,
            path,
        }
    };
    mounts.into_iter().map(resolve_mount).collect()
}

/// Returns the directory above `path`, as a word of a unit file.
pub(crate) fn quote_parent(path: &TreePath) -> String {
    quote::unit_word(&path.parent().map_or("/".to_owned(), |dir| dir.absolute()))
}

/// Adds a guard for each mount that may be missing. Must run after all mounts have been added.
pub(crate) fn add_guards(
    layer: &mut LayerTree,
    system: &System,
    below: &LowerLayers,
) -> Result<(), ComposeNodeError> {
    let mounts = list_mounts(layer.as_tree(), below);
    let list_paths = |is_wanted: fn(&NodeMount) -> bool| {
        let wanted = mounts.iter().filter(move |mount| is_wanted(mount));
        wanted.filter_map(|mount| mount.path.as_ref())
    };
    let is_disk = |path: &TreePath| system.disks.iter().any(|disk| disk.path == *path);
    // `sync-state` reads the image's files of a persistent directory through its path.
    let hides_image = |path: &TreePath| {
        list_paths(NodeMount::is_persistent).any(|dir| dir.is_within(path.as_str()))
    };
    let guarded = mounts.iter().filter_map(NodeMount::find_guarded_path);
    let guarded: BTreeSet<&TreePath> = guarded.filter(|path| !hides_image(path)).collect();
    let mut list = String::new();
    for &path in &guarded {
        // A guard inside another mount must wait for that, perhaps until the network is up.
        let is_early = !list_paths(|mount| !mount.is_persistent())
            .any(|outer| outer != path && path.is_within(outer.as_str()) && !is_disk(outer));
        add_guard(layer, path, is_early)?;
        let kind = if is_disk(path) { "disk" } else { "mount" };
        let _ = writeln!(list, "{kind} /{path}");
    }
    if list.is_empty() {
        return Ok(());
    }
    layer.add_text(GUARDED, list)
}

fn add_guard(
    layer: &mut LayerTree,
    path: &TreePath,
    is_early: bool,
) -> Result<(), ComposeNodeError> {
    let name = escaped(path.as_str());
    let unit = format!("imgbuild-guard@{name}.service");
    let text = GUARD.render(context! { is_early, parent => quote_parent(path) })?;
    layer.add_text(&format!("{ADMIN_DIR}/{unit}"), text)?;
    let wanted_by = if is_early {
        "local-fs.target".to_owned()
    } else {
        format!("{name}.mount")
    };
    layer.add_link(
        &format!("{ADMIN_DIR}/{wanted_by}.wants/{unit}"),
        &format!("/{ADMIN_DIR}/{unit}"),
    )
}

/// Returns a warning for each local disk to which an encrypted node would write in the clear.
pub(crate) fn warn_about_plain_disks(
    node: &Node,
    below: &LowerLayers,
    layer: &Tree,
) -> Vec<String> {
    if !node.image.encrypt.is_on() {
        return Vec::new();
    }
    let is_plain = |NodeMount { mount, .. }: &NodeMount| {
        mount.is_on_block_device()
            && !mount.has_option("ro")
            && !NOT_PLAIN.iter().any(|it| mount.source.starts_with(it))
    };
    let describe_risk = |NodeMount { mount, .. }: NodeMount| {
        let Mount { source, target, .. } = &mount;
        if mount.is_swap() {
            format!(
                "the swap space on {source} is not encrypted, although /var is, and may receive keys: \
                 use a swap file in /var"
            )
        } else {
            format!(
                "{target} is on {source}, which is not encrypted, although /var is: use a [[disk]], \
                 which is encrypted too"
            )
        }
    };
    let mounts = list_mounts(layer, below).into_iter();
    mounts.filter(is_plain).map(describe_risk).collect()
}
