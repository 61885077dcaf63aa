//! Files on the boot partition.

use bytes::Bytes;
use imgbuild_base::{Epoch, Meta, Tree, TreePath};

/// The EFI stub. It is never written to a disk: signing combines it with the kernel and initramfs
/// into one file.
pub(super) const STUB: &str = "linux.efi.stub";

pub(super) struct BootPartition {
    pub(super) tree: Tree,
    pub(super) epoch: Epoch,
}

impl BootPartition {
    pub(super) fn put_file(&mut self, path: &str, bytes: impl Into<Bytes>) {
        if let Ok(path) = TreePath::new(path) {
            self.tree
                .put_file(path, Meta::root(0o644, self.epoch), bytes);
        }
    }
}
