//! Generations as they lie on a node's boot partition, and what chooses between them.

use imgbuild_base::Digest;
use imgbuild_formats::boot_partition::{
    BootAttempts, CERTIFICATES_EXTENSION, FileRole, ListedFile,
};

/// What chooses a generation when the node starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Loader {
    /// systemd-boot, by the names of its entries (systemd-boot(7), "Boot counting").
    SystemdBoot,
    /// GRUB, which a PC's BIOS started, by its environment block.
    Grub,
    /// The initramfs, which has a Raspberry Pi's firmware start another kernel where that is needed.
    /// Nothing rolls back from a kernel that does not reach its initramfs.
    Firmware,
    /// The initramfs, which stacks other layers on the kernel that there is.
    #[default]
    None,
}

impl Loader {
    /// Reads the agent's word for it.
    pub(super) fn parse(word: &str) -> Self {
        match word {
            "systemd-boot" => Self::SystemdBoot,
            "grub" => Self::Grub,
            "firmware" => Self::Firmware,
            _ => Self::None,
        }
    }
}

/// A generation on a node's boot partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Generation {
    /// Role, digest and path of each of its files. Those of generation 0 are what came with the image.
    pub parts: Vec<(FileRole, Digest, String)>,
    /// Whether it may be started; `None` when nothing starts it.
    pub tries: Option<BootAttempts>,
    /// The kernel's command line, where systemd-boot has it.
    pub words: String,
    /// Whether the node rolled back to it on request.
    pub is_back: bool,
}

/// How many layers are the node's own, where `highest` is the path of the highest.
pub(crate) fn own_layers(highest: &str) -> usize {
    match highest.ends_with(CERTIFICATES_EXTENSION) {
        true => 2,
        false => 1,
    }
}

impl Generation {
    /// What it has in common with other nodes, and the node's own layers, lowest first.
    pub(crate) fn split(&self) -> (&[ListedFile], &[ListedFile]) {
        let own = self.parts.last().map_or(0, |(.., path)| own_layers(path));
        self.parts.split_at(self.parts.len().saturating_sub(own))
    }

    /// The digests of the layers that it has in common with other nodes, lowest first.
    pub(crate) fn shared_layers(&self) -> Vec<Digest> {
        let (shared, _) = self.split();
        let layers = shared.iter().filter(|(role, ..)| *role == FileRole::Layer);
        layers.map(|(_, digest, _)| *digest).collect()
    }

    /// The digests of its files of one kind.
    pub(crate) fn digests(&self, role: FileRole) -> Vec<Digest> {
        let parts = self.parts.iter().filter(|(of, ..)| *of == role);
        parts.map(|(_, digest, _)| *digest).collect()
    }
}
