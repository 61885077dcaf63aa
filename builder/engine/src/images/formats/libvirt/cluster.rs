//! The libvirt view of a cluster: its VMs and their network.

use imgbuild_base::Arch;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Encryption, Node};

/// The default storage pool of libvirt's tools.
pub(super) const POOL: &str = "default";
/// VM memory in MiB, twice the required amount.
pub(in crate::images::formats) const MEMORY: u32 = 512;

/// A node's libvirt VM.
pub(super) struct LibvirtGuest<'a> {
    pub(super) node: &'a Node,
    /// File name of the image in the output directory.
    pub(super) image: &'a str,
    /// Name of the VM and its disk. libvirt names are scoped to the host, not the cluster.
    pub(super) name: String,
    pub(super) mac: String,
}

pub(super) struct LibvirtCluster<'a> {
    pub(super) recipe: &'a Recipe,
    pub(super) name: &'a str,
    /// libvirt's name for the image format.
    pub(super) driver: &'static str,
    /// Features that libvirt uses to select the firmware, each set to `yes` or `no`.
    pub(super) firmware: &'static [(&'static str, &'static str)],
    /// Backing files of the images.
    pub(super) bases: Vec<&'a str>,
    pub(super) guests: Vec<LibvirtGuest<'a>>,
}

/// Returns a node's MAC address: the configured one, or one derived from the node's name as in
/// `imgbuild run`.
pub(in crate::images::formats) fn mac_address(node: &Node) -> String {
    let octets = node
        .network
        .first_mac()
        .map(|mac| mac.octets())
        .unwrap_or_else(|| node.name.mac());
    octets.map(|octet| format!("{octet:02x}")).join(":")
}

/// Returns libvirt's architecture name and machine type.
pub(in crate::images::formats) const fn arch_and_machine(
    arch: Arch,
) -> (&'static str, &'static str) {
    match arch {
        Arch::Amd64 => ("x86_64", "q35"),
        Arch::Arm64 => ("aarch64", "virt"),
        Arch::Armhf => ("armv7l", "virt"),
    }
}

impl LibvirtGuest<'_> {
    pub(super) fn has_tpm(&self) -> bool {
        self.node.image.encrypt == Encryption::Tpm2
    }

    /// Returns the name of the guest's volume in the storage pool.
    pub(super) fn volume_name(&self, cluster: &LibvirtCluster<'_>) -> String {
        format!("{}.{}", self.name, cluster.driver)
    }
}
