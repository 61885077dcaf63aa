//! Generations on a node's boot partition, and the boot loaders that select them.

use super::ca_period::CaPeriod;
use imgbuild_base::Digest;
use imgbuild_cluster::credentials::CredentialId;
use imgbuild_formats::boot_partition::{
    BootAttempts, CERTIFICATES_EXTENSION, FileRole, ListedFile,
};
use std::collections::BTreeSet;

/// The mechanism that selects a generation at boot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BootSelector {
    /// systemd-boot, using the names of its entries (systemd-boot(7), "Boot counting").
    SystemdBoot,
    /// GRUB on a BIOS machine, using its environment block.
    Grub,
    /// The initramfs, which makes the Raspberry Pi firmware load a different kernel if needed. A
    /// kernel that fails before its initramfs cannot be rolled back.
    Firmware,
    /// The initramfs, which selects only the layers. The kernel is fixed.
    #[default]
    None,
}

impl BootSelector {
    /// Parses the name that the agent reports.
    pub(super) fn parse(word: &str) -> Self {
        match word {
            "systemd-boot" => Self::SystemdBoot,
            "grub" => Self::Grub,
            "firmware" => Self::Firmware,
            _ => Self::None,
        }
    }
}

/// How far a generation has come. `agent.d/states` defines these.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum GenerationState {
    #[default]
    Staged,
    Trial,
    /// It was healthy. Older agents do not report whether it has also booted.
    Confirmed,
    Booted,
    Rejected,
}

impl GenerationState {
    const ALL: [Self; 5] = [
        Self::Staged,
        Self::Trial,
        Self::Confirmed,
        Self::Booted,
        Self::Rejected,
    ];

    /// A state that a later agent adds counts as not confirmed.
    pub(super) fn parse(word: &str) -> Self {
        let found = Self::ALL.into_iter().find(|state| state.as_str() == word);
        found.unwrap_or_default()
    }

    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }

    pub const fn is_confirmed(self) -> bool {
        matches!(self, Self::Confirmed | Self::Booted)
    }
}

/// The trial of a generation that was confirmed without a reboot, and has now booted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstBoot {
    /// It falls back unless it confirms itself in time.
    Timed,
    /// The timer is stopped until the other nodes are back. Only protocols 6 and 7 have this.
    WaitingForPeers,
}

/// A generation on a node's boot partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Generation {
    /// The role, digest and path of each file. For generation 0, these are the files that shipped
    /// with the image.
    pub parts: Vec<(FileRole, Digest, String)>,
    /// Remaining boot attempts, or `None` if the generation has no boot entry.
    pub tries: Option<BootAttempts>,
    /// The kernel command line from its systemd-boot entry, if any.
    pub words: String,
    /// Whether the node rolled back to it on request.
    pub is_rollback: bool,
    pub state: GenerationState,
    /// The generation that boots instead if this one's first boot fails.
    pub fallback: Option<u32>,
    /// `NAME TIME`, if an automatic update installed it.
    pub release: Option<String>,
    /// Identifies the deploy that installed it. Older versions did not record that.
    pub deploy: Option<String>,
    /// The credentials that this and earlier deploys have taken away from the node.
    pub revoked: BTreeSet<CredentialId>,
    /// Covers every CA certificate that etcd may have loaded, if this generation came without a reboot.
    /// Older versions did not record that.
    pub loaded_ca: Option<CaPeriod>,
}

/// Returns the number of node layers, given the path of the topmost layer.
pub(crate) fn count_node_layers(highest: &str) -> usize {
    if highest.ends_with(CERTIFICATES_EXTENSION) {
        2
    } else {
        1
    }
}

impl Generation {
    /// Splits the files into the shared ones and the node layers, lowest first.
    pub(crate) fn split_shared(&self) -> (&[ListedFile], &[ListedFile]) {
        let own = self
            .parts
            .last()
            .map_or(0, |(.., path)| count_node_layers(path));
        self.parts.split_at(self.parts.len().saturating_sub(own))
    }

    /// Returns the digests of the shared layers, lowest first.
    pub fn shared_layers(&self) -> Vec<Digest> {
        let (shared, _) = self.split_shared();
        shared
            .iter()
            .filter(|(role, ..)| *role == FileRole::Layer)
            .map(|(_, digest, _)| *digest)
            .collect()
    }

    /// Returns the digests of the files with this role.
    pub(crate) fn digests(&self, role: FileRole) -> Vec<Digest> {
        self.parts
            .iter()
            .filter(|(of, ..)| *of == role)
            .map(|(_, digest, _)| *digest)
            .collect()
    }
}
