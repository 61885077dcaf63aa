//! A node layer merged with the layers below it.

use imgbuild_base::{Epoch, Meta, Tree, TreePath};

/// A node's merged file tree, together with its node layer.
#[derive(Debug)]
pub struct NodeFiles<'a> {
    pub(super) whole: Tree,
    pub(super) layer: &'a Tree,
}

impl<'a> NodeFiles<'a> {
    /// Overlays a node layer on the layers below it. `programs` are the binaries in intermediate
    /// layers.
    pub fn new(below: &Tree, programs: &[TreePath], layer: &'a Tree) -> Self {
        let mut whole = below.clone();
        for path in programs {
            whole.put_file(path.clone(), Meta::root(0o755, Epoch::ZERO), "");
        }
        for (path, entry) in layer.iter() {
            whole.put(path.clone(), entry.clone());
        }
        Self { whole, layer }
    }
}
