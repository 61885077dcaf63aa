//! The cluster as libvirt sees it: machines and their network.

use imgbuild_base::Arch;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Encryption, Node};

/// The storage pool that libvirt's own tools use.
pub(super) const POOL: &str = "default";
/// Memory of a machine in MiB: twice of what suffices.
pub(in crate::images::formats) const MEMORY: u32 = 512;

/// A node as libvirt sees it.
pub(super) struct LibvirtGuest<'a> {
    pub(super) node: &'a Node,
    /// The image's file in the output directory.
    pub(super) image: &'a str,
    /// The name of the machine and of its disk: libvirt's names are the host's, not the
    /// cluster's.
    pub(super) name: String,
    pub(super) mac: String,
}

/// The cluster as libvirt sees it.
pub(super) struct LibvirtCluster<'a> {
    pub(super) recipe: &'a Recipe,
    pub(super) name: &'a str,
    /// What libvirt calls the images' format.
    pub(super) driver: &'static str,
    /// The features by which libvirt selects the firmware, each with `yes` or `no`.
    pub(super) firmware: &'static [(&'static str, &'static str)],
    /// Files that the images build upon.
    pub(super) bases: Vec<&'a str>,
    pub(super) guests: Vec<LibvirtGuest<'a>>,
}

/// The address of a node's network card: the one by which the node finds it, or one that
/// follows from the node's name, as in `imgbuild run`.
pub(in crate::images::formats) fn mac(node: &Node) -> String {
    let own = node.network.mac.map(|mac| mac.octets());
    let octets = own.unwrap_or_else(|| node.name.mac());
    octets.map(|octet| format!("{octet:02x}")).join(":")
}

/// What libvirt calls an architecture, and the machine that is emulated.
pub(in crate::images::formats) const fn machine(arch: Arch) -> (&'static str, &'static str) {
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

    /// The name of its disk in the pool.
    pub(super) fn volume(&self, cluster: &LibvirtCluster<'_>) -> String {
        format!("{}.{}", self.name, cluster.driver)
    }
}
