//! A node's own layer over those below it.

use imgbuild_base::{Epoch, Meta, Tree, TreePath};

/// What a node will contain, with the layer that is its own.
#[derive(Debug)]
pub struct NodeFiles<'a> {
    pub(super) whole: Tree,
    pub(super) layer: &'a Tree,
}

impl<'a> NodeFiles<'a> {
    /// Lays a node's own layer over those below it. `programs` are those of layers between the two.
    #[must_use]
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
