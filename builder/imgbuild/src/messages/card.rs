//! JSON output of the commands for cards and images.

use schemars::JsonSchema;
use serde::Serialize;
use std::path::PathBuf;

/// A disk attached to this machine.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Candidate {
    /// Its device.
    pub(crate) path: PathBuf,
    /// The manufacturer's model name.
    pub(crate) model: String,
    /// Its size in bytes; zero for a reader without a card.
    pub(crate) size: u64,
    /// Whether it is removable, like a card or a USB stick.
    pub(crate) removable: bool,
    /// Whether it is write-protected.
    pub(crate) read_only: bool,
    /// Its partitions' names.
    pub(crate) partitions: Vec<String>,
    /// The ways in which it is currently in use.
    pub(crate) uses: Vec<String>,
    /// The reason that `flash` rejects it; null if it is accepted.
    pub(crate) refusal: Option<String>,
}

/// A medium that was written and read back.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Flash {
    /// A description of the data written.
    pub(crate) what: String,
    /// The device.
    pub(crate) device: PathBuf,
    /// Bytes written.
    pub(crate) written: u64,
    /// Bytes zeroed before writing, so that an encrypted node's disk retains no data from earlier
    /// use.
    pub(crate) erased: u64,
    /// Duration in seconds, including verification.
    pub(crate) seconds: f64,
}

/// A disk of a machine that runs a rescue system.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct InstallDisk {
    /// The device name, which can change at each boot.
    pub(crate) name: String,
    /// The serial number or WWID, for `--disk`; null if the disk has no unique one.
    pub(crate) id: Option<String>,
    /// The manufacturer's model name.
    pub(crate) model: String,
    /// In bytes.
    pub(crate) size: u64,
    /// Whether writing it needs `--erase`.
    pub(crate) has_data: bool,
    /// The reason that it cannot be written; null if it can.
    pub(crate) refusal: Option<String>,
}

/// An installation over ssh.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Install {
    /// The node's name.
    pub(crate) node: String,
    /// The device name of its disk in the rescue system.
    pub(crate) disk: String,
    /// Bytes written; zero with `--dry-run`, or if the disk already contained the image.
    pub(crate) written: u64,
    /// The last stage that was reached.
    pub(crate) stage: InstallStage,
}

/// A stage of an installation.
#[derive(Clone, Copy, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum InstallStage {
    /// The machine is suitable (`--dry-run`).
    Checked,
    /// The disk is written and verified (`--no-reboot`).
    Written,
    /// The machine is rebooting. Without `access.deploy`, the node cannot be queried.
    Rebooting,
    /// The node runs, and waits for other nodes or for `imgbuild member`.
    Booted,
    /// The node has no problems.
    Healthy,
}

/// A node layer.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct NodeLayer {
    /// The node that the layer belongs to.
    pub(crate) node: String,
    /// The file.
    pub(crate) path: PathBuf,
    /// Its SHA-256.
    pub(crate) sha256: String,
    /// Its size in bytes.
    pub(crate) size: u64,
}

/// The description of an image or a card.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Inspection {
    /// The size of the disk in bytes.
    pub(crate) size: u64,
    /// `MBR` or `GPT`.
    pub(crate) table: &'static str,
    /// Number of partitions; a card that has been booted also has the state partition.
    pub(crate) partitions: usize,
    /// The board that it boots on; null if the boot files match no known board.
    pub(crate) board: Option<&'static str>,
    /// The architecture in the names of its layers.
    pub(crate) arch: Option<String>,
    /// Debian's version.
    pub(crate) debian: Option<String>,
    /// etcd's version.
    pub(crate) etcd: Option<String>,
    /// The node that it belongs to; null for an image without a node layer.
    pub(crate) node: Option<NodeIdentity>,
    /// The node's address; null if its layer is missing or encrypted.
    pub(crate) address: Option<std::net::IpAddr>,
    /// The certificates in the node's layer.
    pub(crate) certificates: Vec<FoundCertificate>,
    /// The generation that boots: 0 is the one in the image, `imgbuild deploy` adds more.
    pub(crate) generation: u32,
    /// The layers, lowest first.
    pub(crate) layers: Vec<LayerReport>,
    /// The result of verifying its signatures; null unless it uses the cluster's own Secure Boot
    /// keys.
    pub(crate) signatures: Option<BootSignatures>,
    /// Whether the node layer has moved into the node's encrypted state, which happens on first
    /// boot.
    pub(crate) encrypted: bool,
    /// Node layers that anyone can read on the boot partition of an encrypted node. The node erases
    /// them the next time it unlocks its state.
    pub(crate) exposed_layers: Vec<String>,
    /// The text of `boot-error.txt`; null unless the node cannot start.
    pub(crate) boot_error: Option<String>,
    /// The text of `last-boot.txt`; null if the node has not run for three minutes from this disk.
    pub(crate) last_boot: Option<String>,
    /// The likeliest reason, if the node cannot be reached.
    pub(crate) likely_cause: &'static str,
}

/// The signatures of the boot loader, the kernel and the layers.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct BootSignatures {
    /// The subject of the certificate that signed the kernel; null if that signature is not valid.
    pub(crate) signer: Option<String>,
    /// The SHA-256 of that certificate, in the same form as the file `secure-boot/db.der`.
    pub(crate) sha256: Option<String>,
    /// Whether the keys were compared with the cluster's (`--recipe` or `--certificates`). If not, anyone may have
    /// signed the disk.
    pub(crate) signer_checked: bool,
    /// The files that its signatures do not cover. If there are any, an `error` follows.
    pub(crate) unverified: Vec<String>,
}

/// The node and the cluster that a node layer belongs to.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct NodeIdentity {
    /// The cluster.
    pub(crate) cluster: String,
    /// The node.
    pub(crate) node: String,
}

/// One of the node's certificates.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FoundCertificate {
    /// The file on the node.
    pub(crate) file: String,
    /// Its subject.
    pub(crate) subject: String,
    /// Start of its validity, in seconds since 1970.
    pub(crate) from: u64,
    /// When it expires, in seconds since 1970.
    pub(crate) until: u64,
}

/// A layer found on the disk.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct LayerReport {
    /// Its file name.
    pub(crate) name: String,
    /// Its size in bytes.
    pub(crate) size: u64,
    /// Its SHA-256.
    pub(crate) sha256: String,
    /// Whether the content matches the digest in the name. For node layers this cannot be checked
    /// without the cluster's secret.
    pub(crate) sound: bool,
}
