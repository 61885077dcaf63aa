//! Handles package files under `/var`. On a node, the initially empty state partition is mounted
//! over `/var`. The initramfs keeps the layers' copy accessible, and systemd-tmpfiles copies
//! missing files from there.

use super::layout::known;
use imgbuild_base::{Epoch, Kind, Meta, Tree, TreePath};
use std::fmt::Write as _;

/// Path at which the initramfs exposes the layers' `/var`.
const LAYERS: &str = "/run/initramfs/var";
/// dpkg's database describes the layers, so it stays with them rather than in the state partition.
const DATABASE: &str = "var/lib/dpkg";
/// Named to sort last, because the first entry for a path wins (tmpfiles.d(5)).
const LIST: &str = "usr/lib/tmpfiles.d/zz-imgbuild-packages.conf";

/// Paths created by `overlays/base` or by systemd's own tmpfiles entries.
const CREATED_ELSEWHERE: [&str; 3] = ["var/run", "var/lock", "var/.updated"];

/// Writes the tmpfiles entries that populate `/var`, if there are any.
pub(super) fn put_list(tree: &mut Tree, epoch: Epoch) {
    let mut list = String::new();
    for (path, entry) in tree.below(&known("var")) {
        if !path.is_within(DATABASE)
            && !CREATED_ELSEWHERE.contains(&path.as_str())
            && let Some(line) = line(path, &entry.kind, entry.meta)
        {
            let _ = writeln!(list, "{line}");
        }
    }
    if !list.is_empty() {
        let _ = writeln!(list, "L+ /{DATABASE} - - - - {LAYERS}/lib/dpkg");
        let text = format!("# What packages have in /var, as their image has it.\n{list}");
        tree.put_file(known(LIST), Meta::root(0o644, epoch), text);
    }
}

fn line(path: &TreePath, kind: &Kind, meta: Meta) -> Option<String> {
    let Meta { mode, uid, gid, .. } = meta;
    let at = quoted(&path.absolute());
    let from = path.as_str().strip_prefix("var")?;
    match kind {
        Kind::Directory => Some(format!("d {at} {mode:04o} {uid} {gid}")),
        Kind::File(_) => {
            let from = quoted(&format!("{LAYERS}{from}"));
            Some(format!("C {at} {mode:04o} {uid} {gid} - {from}"))
        }
        Kind::Symlink(target) => Some(format!("L {at} - - - - {}", quoted(target))),
        Kind::CharDevice { .. } => None,
    }
}

/// Escapes a field for tmpfiles.d(5), where `%` starts a specifier and spaces separate fields.
fn quoted(text: &str) -> String {
    let text = text.replace('\\', "\\\\").replace('%', "%%");
    if text.contains([' ', '"', '\'']) {
        format!("\"{}\"", text.replace('"', "\\\""))
    } else {
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_tmpfiles_entries_for_package_files_in_var() {
        let mut tree = Tree::new();
        let path = |text| TreePath::new(text).unwrap();
        let meta = Meta::root(0o640, Epoch::ZERO).owned_by(7, 8);
        tree.put_file(path("var/lib/a/100% b"), meta, "x");
        tree.put_link(path("var/spool/a"), "../lib/a", Epoch::ZERO);
        tree.put_link(path("var/run"), "/run", Epoch::ZERO);
        tree.put_file(path("var/lib/dpkg/status"), meta, "x");
        put_list(&mut tree, Epoch::ZERO);
        let text = tree.file(LIST).unwrap();
        assert_eq!(
            String::from_utf8_lossy(text),
            "# What packages have in /var, as their image has it.\n\
             d /var/lib 0755 0 0\n\
             d /var/lib/a 0755 0 0\n\
             C \"/var/lib/a/100%% b\" 0640 7 8 - \"/run/initramfs/var/lib/a/100%% b\"\n\
             d /var/spool 0755 0 0\n\
             L /var/spool/a - - - - ../lib/a\n\
             L+ /var/lib/dpkg - - - - /run/initramfs/var/lib/dpkg\n"
        );
    }
}
