//! Generations as they lie on a node's boot partition, and what chooses between them.

use imgbuild_base::Digest;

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

/// What a file is in a generation. They are listed in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileRole {
    /// The kernel; in a unified kernel image, with its initramfs. A Raspberry Pi's device trees follow it.
    Kernel,
    /// Its initramfs, where that is its own file.
    Initramfs,
    /// Its command line, where that is its own file.
    CommandLine,
    /// What a loader without entries of its own is told to start all that.
    Start,
    /// A layer of the root file system; the lowest comes first.
    Layer,
}

impl FileRole {
    const ALL: [Self; 5] = [
        Self::Kernel,
        Self::Initramfs,
        Self::CommandLine,
        Self::Start,
        Self::Layer,
    ];

    /// Its name in a generation's list.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Kernel => "kernel",
            Self::Initramfs => "initramfs",
            Self::CommandLine => "command-line",
            Self::Start => "start",
            Self::Layer => "layer",
        }
    }

    /// Other lines of a list are none of its files.
    pub(super) fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.name() == name)
    }

    /// What a file is that came with the image.
    pub(super) fn of_first(path: &str) -> Option<Self> {
        use imgbuild_system::boot::{
            FIRST_START, INITRAMFS, KERNEL, PI_COMMAND_LINE, VM_COMMAND_LINE,
        };
        match path {
            KERNEL => Some(Self::Kernel),
            INITRAMFS => Some(Self::Initramfs),
            PI_COMMAND_LINE | VM_COMMAND_LINE => Some(Self::CommandLine),
            FIRST_START => Some(Self::Start),
            _ => match path.split_once('/')? {
                ("layers", _) => Some(Self::Layer),
                ("private", name) if name.starts_with("20-") => Some(Self::Layer),
                ("EFI", _) => Some(Self::Kernel),
                _ => None,
            },
        }
    }
}

/// How often a generation may still be started before the one before it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BootAttempts {
    /// It was confirmed as healthy.
    Unlimited,
    Some(u32),
}

/// Role, digest and path of a file.
pub(crate) type ListedFile = (FileRole, Digest, String);

/// A generation on a node's boot partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Generation {
    /// FileRole, digest and path of each of its files. Those of generation 0 are what came with the image.
    pub parts: Vec<(FileRole, Digest, String)>,
    /// Whether it may be started; `None` when nothing starts it.
    pub tries: Option<BootAttempts>,
    /// The kernel's command line, where systemd-boot has it.
    pub words: String,
    /// Whether the node rolled back to it on request.
    pub is_back: bool,
}

/// How the path of a layer ends that has nothing but renewed certificates. It lies above the node's own
/// layer, which an older imgbuild has made.
pub(crate) const CERTIFICATES: &str = "certificates.squashfs";

/// How many layers are the node's own, where `highest` is the path of the highest.
pub(crate) fn own_layers(highest: &str) -> usize {
    match highest.ends_with(CERTIFICATES) {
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
