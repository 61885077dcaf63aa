//! A node's files for a machine that already has an operating system (Debian, Ubuntu, Raspberry Pi
//! OS). They make it a cluster member, without touching its identity or network configuration.
//!
//! The machine's user IDs are unknown, so all files are owned by root, which keeps keys private
//! wherever they are unpacked. A unit that runs before etcd creates the etcd user and transfers
//! ownership of its files. Templates are in `overlays/etcd`.

use crate::layer::{LayerTree, Owner, SystemIds, plain_path};
use crate::template::{Template, overlay};
use crate::{ComposeNodeError, data_dir};
use imgbuild_base::{Epoch, Kind, Tree, TreePath};
use imgbuild_recipe::resolved::Etcd;
use minijinja::context;

const PREPARE: Template = overlay!("etcd/prepare.service");
const USER: Template = overlay!("etcd/sysusers.conf");
const BEFORE: &str = include_str!("../../../overlays/etcd/before.conf");

/// File that records the owners, in tmpfiles.d(5) format. It cannot be in /etc/tmpfiles.d, which
/// the system reads before the etcd user exists.
const OWNERS: &str = "usr/local/lib/imgbuild/etcd-owners.conf";

/// Placeholder IDs that mark etcd's files until they are reassigned to root. Any nonzero value
/// works.
pub(crate) const IDS: SystemIds = SystemIds {
    etcd: Owner { uid: 1, gid: 1 },
};

/// Directories that exist on every such machine, or that tar creates with suitable defaults.
/// Including them in an archive would overwrite their owner and mode.
const COMMON: [&str; 24] = [
    "etc",
    "etc/default",
    "etc/systemd",
    "etc/systemd/system",
    "etc/systemd/system/multi-user.target.wants",
    "etc/sysusers.d",
    "etc/tmpfiles.d",
    "opt",
    "srv",
    "usr",
    "usr/bin",
    "usr/lib",
    "usr/local",
    "usr/local/bin",
    "usr/local/lib",
    "usr/local/sbin",
    "usr/local/share",
    "usr/sbin",
    "usr/share",
    "usr/share/doc",
    "var",
    "var/lib",
    "var/local",
    "var/opt",
];

/// Removes the directories that target machines already have from a tree.
pub fn omit_common_files(tree: &mut Tree) {
    tree.retain(|path, entry| entry.kind != Kind::Directory || !COMMON.contains(&path.as_str()));
}

/// Converts a layer into an overlay. Entries meant for the etcd user must be owned by [`IDS`].
pub(crate) fn from_layer(
    mut layer: LayerTree,
    etcd: &Etcd,
    epoch: Epoch,
) -> Result<Tree, ComposeNodeError> {
    for dir in data_dir::directories(etcd) {
        layer.add_directory(dir.as_str(), 0o700, IDS.etcd)?;
    }
    let mut tree = layer.into_tree();
    let mut owners = String::from(
        "# Files of etcd's user; etcd-prepare.service applies this before etcd starts.\n",
    );
    for (path, entry) in tree.iter_mut() {
        let owner = (entry.meta.uid, entry.meta.gid);
        if owner != (IDS.etcd.uid, IDS.etcd.gid) {
            continue;
        }
        (entry.meta.uid, entry.meta.gid) = (Owner::ROOT.uid, Owner::ROOT.gid);
        owners.push_str(&tmpfiles_line(path, &entry.kind, entry.meta.mode)?);
    }
    let mut own = LayerTree::new(epoch);
    own.add_text(OWNERS, owners)?;
    let data = plain_path(&etcd.data_dir, "the data directory")?;
    let dirs = data_dir::directories(etcd)
        .map(|dir| plain_path(dir, "an etcd data directory"))
        .collect::<Result<Vec<_>, _>>()?
        .join(" ");
    own.add_text(
        "etc/sysusers.d/etcd.conf",
        USER.render(context! { data_dir => data })?,
    )?;
    let owners = format!("/{OWNERS}");
    own.add_text(
        "etc/systemd/system/etcd-prepare.service",
        PREPARE.render(context! { dirs, owners })?,
    )?;
    own.add_text(
        "etc/systemd/system/etcd.service.d/prepare.conf",
        BEFORE.to_owned(),
    )?;
    tree.merge(own.into_tree())?;
    omit_common_files(&mut tree);
    Ok(tree)
}

/// Formats a tmpfiles.d(5) line. Missing directories are created, while files only change owner.
fn tmpfiles_line(path: &TreePath, kind: &Kind, mode: u16) -> Result<String, ComposeNodeError> {
    let letter = match kind {
        Kind::Directory => 'd',
        Kind::File(_) | Kind::Symlink(_) | Kind::CharDevice { .. } => 'z',
    };
    let path = plain_path(path, "an etcd path")?;
    Ok(format!("{letter} {path} {mode:04o} etcd etcd\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::Meta;

    #[test]
    fn removes_only_common_directories() {
        let mut tree = Tree::new();
        let file = TreePath::new("etc/kubernetes/pki/ca.crt").unwrap();
        tree.put_file(file, Meta::root(0o644, Epoch::ZERO), "x");
        omit_common_files(&mut tree);
        let left: Vec<&str> = tree.iter().map(|(path, _)| path.as_str()).collect();
        assert_eq!(
            left,
            [
                "etc/kubernetes",
                "etc/kubernetes/pki",
                "etc/kubernetes/pki/ca.crt"
            ]
        );
    }
}
