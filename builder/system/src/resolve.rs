//! Stacks layers and resolves symlinks as the running system would.

use imgbuild_base::{Kind, Tree, TreePath, follow_links};

/// Applies an upper layer to `tree`. As in overlayfs, the device 0:0 removes a file.
pub(crate) fn apply_layer(tree: &mut Tree, layer: &Tree) {
    for (path, entry) in layer.iter() {
        match entry.kind {
            Kind::CharDevice { major: 0, minor: 0 } => drop(tree.remove(path)),
            _ => tree.put(path.clone(), entry.clone()),
        }
    }
}

/// Resolves `path` (absolute or relative to the root), following all symlinks. Returns `None` if a
/// component is missing, the links form a loop, or the result is the root.
pub fn resolve(tree: &Tree, path: &str) -> Option<TreePath> {
    follow_links(path, |path| tree.get(path).map(|it| &it.kind))
}

/// Like [`resolve`], but treats missing components as directories.
pub(crate) fn resolve_allowing_missing(tree: &Tree, path: &str) -> Option<TreePath> {
    follow_links(path, |path| {
        Some(tree.get(path).map_or(&Kind::Directory, |it| &it.kind))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta};

    #[test]
    fn resolves_symlinks_like_linux() {
        let path = |text| TreePath::new(text).unwrap();
        let mut tree = Tree::new();
        tree.put_file(path("usr/lib/x.so.1"), Meta::root(0o644, Epoch::ZERO), "");
        tree.put_link(path("lib"), "usr/lib", Epoch::ZERO);
        tree.put_link(path("usr/lib/x.so"), "../../lib/x.so.1", Epoch::ZERO);
        tree.put_link(path("abs"), "/lib", Epoch::ZERO);
        tree.put_link(path("round"), "round", Epoch::ZERO);
        for text in ["/lib/x.so", "abs/x.so", "usr/lib/../lib/./x.so"] {
            assert_eq!(resolve(&tree, text), Some(path("usr/lib/x.so.1")));
        }
        assert_eq!(resolve(&tree, "round"), None);
        assert_eq!(resolve(&tree, "lib/y"), None);
    }
}
