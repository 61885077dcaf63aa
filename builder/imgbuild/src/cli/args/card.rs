//! Options of `node-layer`, `flash`, `install` and `inspect`.

use super::common::{ExpiryArgs, KeyArgs};
use super::complete;
use super::release::FromReleaseArgs;
use super::secret::SecretArgs;
use super::values::number_parser;
use clap::Args;
use std::path::PathBuf;

/// Options of `node-layer`.
#[derive(Args, Debug, Clone)]
pub(crate) struct NodeLayerArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// The node.
    #[arg(add = complete::nodes())]
    pub(crate) node: String,

    /// The output directory [default: images/NAME/layers].
    #[arg(long, short, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) release: FromReleaseArgs,

    #[command(flatten)]
    pub(crate) expiry: ExpiryArgs,

    #[command(flatten)]
    pub(crate) keys: KeyArgs,
}

/// Options of `flash`.
#[derive(Args, Debug, Clone)]
pub(crate) struct FlashArgs {
    /// The recipe, the node, and the device or existing file; omit the device to list the
    /// candidates.
    #[arg(value_name = "NAME NODE DEVICE", num_args = 0..=3, add = complete::recipe_node_device())]
    pub(crate) what: Vec<String>,

    /// Write the cards of all nodes in turn, and prompt for each.
    #[arg(long, conflicts_with = "image")]
    pub(crate) all: bool,

    /// Write this image instead: raw, .zst or .xz.
    #[arg(long, value_name = "FILE", conflicts_with = "from")]
    pub(crate) image: Option<PathBuf>,

    /// Keep the node's data in /var. The device must already be this node's disk.
    #[arg(long, conflicts_with = "image")]
    pub(crate) keep_state: bool,

    /// Copy the node's data in /var from its old disk or raw image, which is only read.
    #[arg(long, value_name = "FILE|DEVICE", conflicts_with_all = ["image", "all", "keep_state"])]
    pub(crate) state_from: Option<PathBuf>,

    /// Do not ask before overwriting the device.
    #[arg(long, short)]
    pub(crate) yes: bool,

    /// Allow writing to a fixed disk.
    #[arg(long)]
    pub(crate) allow_fixed: bool,

    #[command(flatten)]
    pub(crate) release: FromReleaseArgs,

    #[command(flatten)]
    pub(crate) expiry: ExpiryArgs,

    #[command(flatten)]
    pub(crate) keys: KeyArgs,
}

/// Options of `install`.
#[derive(Args, Debug)]
pub(crate) struct InstallArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// The node.
    #[arg(add = complete::nodes())]
    pub(crate) node: String,

    /// The rescue or live system, as for ssh.
    #[arg(value_name = "USER@HOST", value_hint = clap::ValueHint::Hostname)]
    pub(crate) destination: String,

    /// The disk's serial number, WWID or device name.
    ///
    /// The default is the node's `install_disk`, or else the machine's only usable disk.
    #[arg(long, value_name = "DISK", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) disk: Option<String>,

    /// Overwrite the disk even if it is not blank.
    #[arg(long)]
    pub(crate) erase: bool,

    /// The fingerprint of the rescue system's host key [default: ask].
    #[arg(long, value_name = "SHA256:HASH")]
    pub(crate) host_key: Option<String>,

    /// An option for ssh, such as Port=2222; can be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) ssh_option: Vec<String>,

    /// Check the machine and list its disks, but change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// Leave the rescue system running.
    #[arg(long)]
    pub(crate) no_reboot: bool,

    /// Time for the node to boot, and again to become healthy.
    #[arg(long, value_name = "SECONDS", default_value_t = 900, value_parser = number_parser::<u64>(1, 86_400))]
    pub(crate) timeout: u64,

    #[command(flatten)]
    pub(crate) expiry: ExpiryArgs,

    #[command(flatten)]
    pub(crate) keys: KeyArgs,
}

/// Options of `inspect`.
#[derive(Args, Debug)]
pub(crate) struct InspectArgs {
    /// An image (raw, .zst, .xz or qcow2), or a card's whole device.
    #[arg(value_name = "FILE|DEVICE")]
    pub(crate) path: PathBuf,

    /// Print a report about a board that you have tested, to share with others.
    ///
    /// Fill in the rest before you send it. It contains no names, addresses or keys.
    #[arg(long)]
    pub(crate) report: bool,

    /// Require the Secure Boot keys of this recipe's cluster. Needs its secret.
    #[arg(long, value_name = "NAME", add = complete::recipes())]
    pub(crate) recipe: Option<String>,

    /// Require the Secure Boot keys in this directory: secure-boot/ of a build or a release.
    #[arg(long, value_name = "DIR", conflicts_with = "recipe")]
    pub(crate) certificates: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) secret: SecretArgs,
}
