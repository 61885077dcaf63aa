//! A node layer merged with the layers below it.

use crate::resolve::apply_layer;
use imgbuild_base::{Epoch, Kind, Meta, Tree, TreePath};
use imgbuild_recipe::NodeFileError;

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
        apply_layer(&mut whole, layer);
        Self { whole, layer }
    }

    /// Iterates over the text files of the node layer whose path `is_wanted`. The others are not read.
    pub(super) fn text_files(
        &self,
        is_wanted: impl Fn(&TreePath) -> bool,
    ) -> impl Iterator<Item = (&'a TreePath, &'a str)> {
        self.layer
            .iter()
            .filter(move |(path, _)| is_wanted(path))
            .filter_map(|(path, entry)| match &entry.kind {
                Kind::File(body) => Some((path, std::str::from_utf8(body.bytes()).ok()?)),
                _ => None,
            })
    }
}

/// Problems of a node's services.
#[derive(Debug, Default)]
pub struct ServiceReview {
    /// These can never work.
    pub errors: Vec<NodeFileError>,
    /// They quote only names and paths, because other values may contain secrets.
    pub warnings: Vec<NodeFileError>,
}

impl ServiceReview {
    pub(super) fn add_error(
        &mut self,
        path: &TreePath,
        problem: String,
        instead: impl Into<String>,
    ) {
        let (path, instead) = (path.clone(), instead.into());
        self.errors.push(NodeFileError {
            path,
            problem,
            instead,
        });
    }

    pub(super) fn add_warning(
        &mut self,
        path: &TreePath,
        problem: String,
        instead: impl Into<String>,
    ) {
        let (path, instead) = (path.clone(), instead.into());
        self.warnings.push(NodeFileError {
            path,
            problem,
            instead,
        });
    }
}
