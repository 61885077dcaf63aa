//! Files on the boot partition.

use bytes::Bytes;
use imgbuild_base::{Epoch, Meta, Tree, TreePath};

/// Starts the first generation where the loader has no entries (GRUB, a Raspberry Pi's firmware). Each later
/// generation has its own file.
pub const FIRST_START: &str = "loader/factory.cfg";

/// The kernel on the boot partition.
pub const KERNEL: &str = "vmlinuz";

pub const INITRAMFS: &str = "initrd.img";

/// Its command line, which the firmware of a Raspberry Pi reads.
pub const PI_COMMAND_LINE: &str = "cmdline.txt";

/// The same of a VM, by which it is compared with others: each boot loader has it in its own file.
pub const VM_COMMAND_LINE: &str = "loader/cmdline.txt";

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
