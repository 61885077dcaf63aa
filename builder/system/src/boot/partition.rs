//! Files on the boot partition.

use bytes::Bytes;
use imgbuild_base::{Epoch, Meta, Tree, TreePath};

/// Not on any disk: signing replaces it, the kernel and the initramfs by one file.
pub(super) const STUB: &str = "linux.efi.stub";

pub(super) struct BootPartition {
    pub(super) tree: Tree,
    pub(super) epoch: Epoch,
}

impl BootPartition {
    pub(super) fn put(&mut self, path: &str, bytes: impl Into<Bytes>) {
        if let Ok(path) = TreePath::new(path) {
            self.tree
                .put_file(path, Meta::root(0o644, self.epoch), bytes);
        }
    }
}
