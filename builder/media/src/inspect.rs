//! Identifies an image or card from its contents alone, without a recipe, lock or secret.

use crate::last_boot::LastBoot;
use crate::medium::Medium;
use crate::opened::{ENCRYPTED_NODE, FoundLayer, OpenedDisk};
use crate::signatures::DiskSignatures;
use imgbuild_base::{
    AnyError, Arch, ByteSize, Digest, Epoch, EtcdNote, Failure, Tree, TreePath, quoted, with_causes,
};
use imgbuild_cluster::identity::NODE_IDENTITY;
use imgbuild_formats::boot_partition::{LAYERS, is_node_layer};
use imgbuild_formats::source::Source;
use imgbuild_formats::squashfs::{self, ReadLimits};
use imgbuild_recipe::resolved::Board;
use serde::Deserialize;
use std::error::Error;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// Read limits for each layer. Only the files that are looked at count as content.
pub(crate) const LIMITS: ReadLimits = ReadLimits {
    content: 64 << 20,
    ..ReadLimits::GENEROUS
};

/// The size in bytes above which a file is not searched for certificates.
const MAX_FILE_SIZE: u64 = 1 << 20;

/// The most content that is read from a layer, however large it is, in bytes.
const MAX_CONTENT: u64 = 1 << 30;

/// Maximum disk size to decompress for inspection. Decompressing this much takes about ten seconds.
const MAX_UNPACKED_SIZE: ByteSize = ByteSize::mib(32 << 10);

const DEBIAN: &str = "etc/debian_version";

/// Inspects the image in a file or on a device.
pub fn inspect(path: &Path) -> Result<Inspection, AnyError> {
    if path.is_dir() {
        let error = Failure::Usage.error(format!("{} is a directory", path.display()));
        return Err(error.hint(match first_image_in(path) {
            Some(image) => format!("pass one of the images in it, such as {}", quoted(image)),
            None => "pass an image file or a block device".to_owned(),
        }));
    }
    let medium = Medium::open_any(path, MAX_UNPACKED_SIZE)?;
    let shown = path.display();
    let disk = OpenedDisk::new(&medium).map_err(|error| {
        if error.is_lost() {
            AnyError::from(error)
                .while_doing(format!("inspecting {shown}"))
                .hint("reflash it: `imgbuild flash NAME NODE --keep-state` keeps the node's data")
        } else {
            AnyError::from(error)
                .while_doing(format!("{shown} does not contain an imgbuild image"))
                .hint("pass a raw, .zst, .xz or qcow2 image, or a whole block device")
        }
    })?;
    Inspection::of(&disk, medium.size())
        .map_err(|error| error.while_doing(format!("inspecting {shown}")))
}

/// Returns the first image in a directory, in name order.
fn first_image_in(dir: &Path) -> Option<PathBuf> {
    let entries = fs_err::read_dir(dir).into_iter().flatten().flatten();
    let is_image = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        [".img", ".img.zst", ".img.xz", ".qcow2"]
            .iter()
            .any(|end| name.ends_with(end))
    };
    entries.map(|entry| entry.path()).filter(is_image).min()
}

/// The result of inspecting an image.
#[derive(Debug)]
pub struct Inspection {
    /// The size of the disk in bytes.
    pub size: u64,
    /// `MBR` or `GPT`.
    pub table: &'static str,
    /// Number of partitions; a card that has been booted also has the state partition.
    pub partitions: usize,
    /// The target board; `None` if the boot files match no known board.
    pub board: Option<&'static str>,
    /// The architecture, taken from the UEFI boot file or the layer names.
    pub arch: Option<String>,
    pub debian: Option<String>,
    pub etcd: Option<String>,
    /// The node that the image belongs to; `None` if it has no node layer.
    pub node: Option<NodeIdentity>,
    /// `None` if the node's layer cannot be read, or the recipe has replaced its /etc/hosts.
    pub address: Option<IpAddr>,
    /// The certificates in the node's layer.
    pub certificates: Vec<FoundCertificate>,
    /// The generation that boots: 0 is the one in the image, `imgbuild deploy` adds more.
    pub generation: u32,
    /// The layers, lowest first.
    pub layers: Vec<LayerReport>,
    /// `None` unless the cluster uses its own Secure Boot keys.
    pub signatures: Option<DiskSignatures>,
    /// Whether the node's layer has moved into its encrypted state.
    pub is_encrypted: bool,
    /// Node layers left on the boot partition even though the node's layer has moved to the
    /// encrypted state partition.
    pub exposed_layers: Vec<String>,
    pub last_boot: LastBoot,
}

/// The node that a layer belongs to.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub struct NodeIdentity {
    pub cluster: String,
    pub node: String,
}

impl std::fmt::Display for NodeIdentity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of the cluster {}", self.node, self.cluster)
    }
}

/// A certificate found in the node layer.
#[derive(Debug)]
pub struct FoundCertificate {
    pub file: String,
    pub subject: String,
    /// Start of the validity period, in seconds since the Unix epoch.
    pub from: Epoch,
    pub until: Epoch,
}

#[derive(Debug)]
pub struct LayerReport {
    pub name: String,
    /// Size in bytes.
    pub size: u64,
    pub sha256: Digest,
    /// Whether this is a node layer.
    pub own: bool,
    /// Whether the content matches its expected digest. See [`FoundLayer::matches_digest`].
    pub sound: bool,
}

impl Inspection {
    /// Inspects a disk of `size` bytes.
    pub fn of<S: Source>(disk: &OpenedDisk<S>, size: ByteSize) -> Result<Self, AnyError> {
        let mut found = Self::without_layers(disk, size);
        found.signatures = DiskSignatures::of(disk)?;
        // These files are padded, and a power cut may have damaged them.
        let read_note = |name| Some(disk.read_text(name).ok()??.trim_end().to_owned());
        found.last_boot.error = read_note("boot-error.txt");
        found.last_boot.report = read_note("last-boot.txt");
        let encrypted_node = disk.read_text(ENCRYPTED_NODE)?;
        found.is_encrypted = encrypted_node.is_some();
        for layer in disk.layers() {
            if found.is_encrypted && layer.is_own {
                continue;
            }
            found
                .add_layer(disk, layer)
                .map_err(|error| error.while_doing(format!("reading {}", layer.name)))?;
        }
        if let Some(text) = encrypted_node {
            found.node = serde_json::from_str(&text).ok();
            found.exposed_layers = disk
                .files()
                .filter_map(|(path, _)| path.as_str().strip_prefix(LAYERS)?.strip_prefix('/'))
                .filter(|name| is_node_layer(name))
                .map(str::to_owned)
                .collect();
        }
        Ok(found)
    }

    /// Fills in the fields that do not require reading the layers.
    fn without_layers<S: Source>(disk: &OpenedDisk<S>, size: ByteSize) -> Self {
        Self {
            size: size.get(),
            table: disk.partitions().kind(),
            partitions: disk.partitions().ranges().len(),
            board: detect_board(disk).map(Board::as_str),
            arch: arch_of_firmware(disk),
            debian: None,
            etcd: None,
            node: None,
            address: None,
            certificates: Vec::new(),
            generation: disk.generation(),
            layers: Vec::new(),
            signatures: None,
            is_encrypted: false,
            exposed_layers: Vec::new(),
            last_boot: LastBoot::default(),
        }
    }

    fn add_layer<S: Source>(
        &mut self,
        disk: &OpenedDisk<S>,
        layer: FoundLayer<'_>,
    ) -> Result<(), AnyError> {
        let sha256 = disk.hash_file(layer.content)?;
        let sound = layer.matches_digest(sha256);
        self.layers.push(LayerReport {
            name: layer.name.to_owned(),
            size: layer.content.size().get(),
            sha256,
            own: layer.is_own,
            sound,
        });
        self.arch = self
            .arch
            .take()
            .or_else(|| arch_from_layer_name(layer.name));
        if !sound {
            // A corrupt layer's content is not reliable, so skip it.
            return Ok(());
        }
        let wanted = |path: &TreePath, size| {
            let is_note = [NODE_IDENTITY, EtcdNote::PATH, DEBIAN].contains(&path.as_str());
            size <= MAX_FILE_SIZE && (layer.is_own || is_note)
        };
        let source = disk.file_source(layer.content);
        let mut limits = LIMITS.scaled_to(layer.content.size());
        limits.content = limits.content.min(MAX_CONTENT);
        let tree =
            squashfs::read_where(&source, &limits, wanted).map_err(|error| damage_error(&error))?;
        if layer.is_own {
            self.add_node_layer(&tree, layer.name)?;
        }
        let text = |path: &str| {
            let text = std::str::from_utf8(tree.file(path)?).ok()?;
            Some(text.trim().to_owned())
        };
        if let Some(version) = text(DEBIAN) {
            self.debian = Some(version);
        }
        if let Some(version) = text(EtcdNote::PATH).as_deref().and_then(etcd_version) {
            self.etcd = Some(version);
        }
        Ok(())
    }

    /// Records the identity and certificates in a node layer.
    fn add_node_layer(&mut self, tree: &Tree, name: &str) -> Result<(), AnyError> {
        let identity: NodeIdentity = tree
            .file(NODE_IDENTITY)
            .and_then(|text| serde_json::from_slice(text).ok())
            .ok_or_else(|| {
                Failure::Verify.error(format!(
                    "/{NODE_IDENTITY} does not identify a node and cluster"
                ))
            })?;
        if let Some(first) = &self.node {
            let error = Failure::Verify.error(format!(
                "it has two node layers, for {} and {}; the last is {name}",
                first.node, identity.node
            ));
            return Err(
                error.hint("a node with two of them does not boot: keep only one in layers/")
            );
        }
        self.node = Some(identity);
        self.address = read_address(tree);
        let mut last = None;
        for (path, certificate) in imgbuild_cluster::find_certificates(tree) {
            // Report only the leaf certificate, which comes before its issuers in the file.
            if last.replace(path) == Some(path) {
                continue;
            }
            let validity = certificate.validity();
            self.certificates.push(FoundCertificate {
                file: format!("/{path}"),
                subject: certificate.subject().to_owned(),
                from: validity.not_before(),
                until: validity.not_after(),
            });
        }
        Ok(())
    }

    /// Fails if a layer does not match its digest.
    pub fn check_layers(&self) -> Result<(), AnyError> {
        let Some(layer) = self.layers.iter().find(|layer| !layer.sound) else {
            return Ok(());
        };
        Err(Failure::Verify.error(format!(
            "{} is damaged: the SHA-256 of its content is {}",
            layer.name, layer.sha256
        )))
    }

    /// Returns the earliest expiry time of the certificates.
    pub fn earliest_expiry(&self) -> Option<Epoch> {
        self.certificates.iter().map(|one| one.until).min()
    }
}

/// Returns the time in a `file` of the topmost layer, which is the node's own or one of renewed certificates.
pub(crate) fn read_time<S: Source>(disk: &OpenedDisk<S>, file: &str) -> Option<Epoch> {
    let layer = disk.layers().into_iter().last()?;
    let wanted = |path: &TreePath, size| path.as_str() == file && size <= MAX_FILE_SIZE;
    let tree = squashfs::read_where(&disk.file_source(layer.content), &LIMITS, wanted).ok()?;
    let text = std::str::from_utf8(tree.file(file)?).ok()?;
    text.trim().parse().ok().map(Epoch::from_u32)
}

/// Returns the address that a node layer gives its own host name.
fn read_address(layer: &Tree) -> Option<IpAddr> {
    let text = |path| std::str::from_utf8(layer.file(path)?).ok();
    let name = text("etc/hostname")?.trim();
    text("etc/hosts")?.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        let address: IpAddr = words.next()?.parse().ok()?;
        (!address.is_loopback() && words.any(|word| word == name)).then_some(address)
    })
}

fn damage_error(error: &dyn Error) -> AnyError {
    Failure::Verify.error(with_causes(error))
}

/// Detects the board from the boot files.
fn detect_board<S: Source>(disk: &OpenedDisk<S>) -> Option<Board> {
    disk.files().find_map(|(path, _)| {
        let path = path.as_str();
        match path {
            "bootcode.bin" | "start.elf" | "start4.elf" => Some(Board::RaspberryPi),
            "EFI/BOOT/BOOTX64.EFI" | "EFI/BOOT/BOOTAA64.EFI" => Some(Board::Vm),
            _ => None,
        }
    })
}

/// Detects the architecture from the name of the UEFI boot file (UEFI 3.5.1.1).
fn arch_of_firmware<S: Source>(disk: &OpenedDisk<S>) -> Option<String> {
    let arch = disk.files().find_map(|(path, _)| match path.as_str() {
        "EFI/BOOT/BOOTX64.EFI" => Some(Arch::Amd64),
        "EFI/BOOT/BOOTAA64.EFI" => Some(Arch::Arm64),
        _ => None,
    });
    arch.map(|arch| arch.to_string())
}

/// Extracts the architecture from a layer name: `00-base-amd64-0123abcd.squashfs` → `amd64`.
fn arch_from_layer_name(layer: &str) -> Option<String> {
    let known = |word: &&str| word.parse::<Arch>().is_ok();
    layer.split('-').find(known).map(str::to_owned)
}

/// Extracts the upstream or Debian package version of etcd from the note that records the origin of
/// its binaries.
fn etcd_version(note: &str) -> Option<String> {
    let note: EtcdNote = serde_json::from_str(note).ok()?;
    note.upstream_version()
        .map(|version| version.to_string())
        .or_else(|| note.debian_version().map(str::to_owned))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_arch_and_etcd_version() {
        assert_eq!(
            arch_from_layer_name("00-base-armhf-0123abcd.squashfs").as_deref(),
            Some("armhf")
        );
        assert_eq!(arch_from_layer_name("notes.squashfs"), None);
        let release = r#"{"origin":{"source":"release","version":"3.6.16"}}"#;
        assert_eq!(etcd_version(release).as_deref(), Some("3.6.16"));
        let debian = r#"{"origin":{"packages":{"etcd-server=3.5.16-4":"00"}}}"#;
        assert_eq!(etcd_version(debian).as_deref(), Some("3.5.16-4"));
        for other in ["", "[]", r#"{"origin":{"packages":[]}}"#] {
            assert_eq!(etcd_version(other), None, "{other}");
        }
    }
}
