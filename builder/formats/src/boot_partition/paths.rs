//! File names, relative to the root of the boot partition.

use imgbuild_base::Digest;

/// The kernel of generation 0.
pub const KERNEL: &str = "vmlinuz";
/// The kernel, initramfs and command line of generation 0 in one file, signed with the cluster's own keys.
pub const UNIFIED_KERNEL: &str = "EFI/imgbuild/linux.efi";
/// The initramfs of generation 0.
pub const INITRAMFS: &str = "initrd.img";
/// The kernel command line of generation 0 on a Raspberry Pi.
pub const PI_COMMAND_LINE: &str = "cmdline.txt";
/// The kernel command line of generation 0 on a VM. Boot loaders do not read it: they have their own copies.
pub const VM_COMMAND_LINE: &str = "loader/cmdline.txt";
/// The owner's options for the initramfs, one on each line. Images do not have this file.
pub const BOOT_OPTIONS: &str = "imgbuild.txt";
/// The start file of generation 0, for GRUB or a Raspberry Pi's firmware.
pub const FIRST_START: &str = "loader/factory.cfg";

/// The directory with the layers of generation 0, which are stacked in the order of their names.
pub const LAYERS: &str = "layers";
/// The directory with the files of later generations.
pub const STORE: &str = "store";
/// The directory with the node layers of an encrypted node. It lives on the encrypted state
/// partition, although file lists refer to it as if it were on the boot partition.
pub const PRIVATE: &str = "private";

/// Name prefixes of the shared layers in generation 0. They determine the stacking order.
pub const BASE_LAYER: &str = "00-base";
pub const MODULES_LAYER: &str = "05-modules";
pub const ETCD_LAYER: &str = "10-etcd";
/// Name prefix of the layers of downloads, programs and container images.
pub const ARTIFACT_LAYER_PREFIX: &str = "12-";
pub const PUBLIC_FILES_LAYER: &str = "15-files";
/// Name prefix of the node layer in generation 0. It sorts after all shared layers.
pub const NODE_LAYER_PREFIX: &str = "20-";
/// File extension of a layer that contains only renewed certificates and is stacked on top of the
/// node layer.
pub const CERTIFICATES_EXTENSION: &str = "certificates.squashfs";

/// Whether `name` is the file name of generation 0's node layer.
pub fn is_node_layer(name: &str) -> bool {
    name.starts_with(NODE_LAYER_PREFIX)
}

/// Returns the path of a generation's file list. Generation 0 has none.
pub fn list_path(generation: u32) -> String {
    format!("generations/{generation}")
}

/// Returns the path for a new file in [`STORE`] or [`PRIVATE`].
pub fn stored_path(directory: &str, digest: Digest, extension: &str) -> String {
    format!("{directory}/{:.20}.{extension}", digest.to_string())
}
