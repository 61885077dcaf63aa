//! Options of `run`.

use super::common::{BuildArgs, ExpiryArgs};
use super::complete;
use super::machine::{MachineChoice, MachineParser};
use super::values::number_parser;
use clap::Args;
use std::ffi::OsString;
use std::path::PathBuf;
use std::str::FromStr;

/// Options of `run`.
#[derive(Args, Debug, Clone)]
pub(crate) struct RunArgs {
    /// The recipe; its images are built first if they do not exist.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    #[command(flatten)]
    pub(crate) build: BuildArgs,

    #[command(flatten)]
    pub(crate) expiry: ExpiryArgs,

    /// Serve a local web page that shows and controls the nodes.
    #[arg(long)]
    pub(crate) web: bool,

    /// Send a command, such as `console NODE`, to the `imgbuild run` in another terminal; `help`
    /// lists all commands.
    #[arg(
        long,
        value_name = "COMMAND",
        num_args = 1..,
        allow_hyphen_values = true,
        conflicts_with_all = ["web", "until", "powered_off", "forward"]
    )]
    pub(crate) attach: Vec<String>,

    /// Forward a TCP port of a node to 127.0.0.1; can be repeated.
    #[arg(long, value_name = "[LOCAL:]NODE:PORT", add = complete::forwards())]
    pub(crate) forward: Vec<ForwardArg>,

    /// Exit as soon as the cluster reaches this state. The exit code is 0 only if it did.
    #[arg(long, value_enum, value_name = "STATE")]
    pub(crate) until: Option<Until>,

    /// The timeout for --until, in seconds.
    #[arg(long, default_value_t = 1800, value_name = "SECONDS", value_parser = number_parser::<u64>(1, 604_800))]
    pub(crate) timeout: u64,

    /// Memory per node, in MiB [default: 256, or 512 on 64-bit Pis].
    #[arg(long, value_name = "MIB", value_parser = number_parser::<u32>(64, 1 << 20))]
    pub(crate) memory: Option<u32>,

    /// CPUs per node; at most 4 on an emulated Pi.
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = number_parser::<u16>(1, 8))]
    pub(crate) cpus: u16,

    /// The machine that QEMU emulates, with its firmware, devices and network: a platform's
    /// machine, or `fast`. NODE=KIND sets it for one node; can be repeated.
    #[arg(
        long,
        value_name = "[NODE=]KIND",
        value_parser = MachineParser,
        add = complete::machines(),
        default_value = "fast"
    )]
    pub(crate) machine: Vec<MachineChoice>,

    /// How the nodes reach each other [default: as on the machines' platform, else `flat`].
    #[arg(long, value_enum, value_name = "KIND")]
    pub(crate) network: Option<NetworkOptions>,

    /// QEMU's accelerator; `auto` first tests KVM with a small guest.
    #[arg(long, value_enum, default_value_t = AcceleratorArg::Auto, value_name = "KIND", env = "IMGBUILD_ACCELERATOR")]
    pub(crate) accelerator: AcceleratorArg,

    /// The firmware for virtual machines [default: the platform's, otherwise `uefi`].
    #[arg(long, value_enum, value_name = "KIND")]
    pub(crate) firmware: Option<FirmwareArg>,

    /// Leave this node off until `start NODE`; can be repeated.
    #[arg(long, value_name = "NODE", add = complete::nodes())]
    pub(crate) powered_off: Vec<String>,

    /// The nodes' clocks at power-on, such as 1970-01-01T00:00:00.
    #[arg(long, value_name = "TIME")]
    pub(crate) clock: Option<String>,

    /// The size of each node's disk, such as 4G; the image files are not changed [default: the image's size; at
    /// least 1G for a Raspberry Pi, or with `size = "fit"`].
    #[arg(long, value_name = "SIZE")]
    pub(crate) disk_size: Option<imgbuild_base::ByteSize>,

    /// Keep the nodes' disks, consoles and sockets here [default: a temporary directory].
    #[arg(long, value_name = "DIR")]
    pub(crate) work_dir: Option<PathBuf>,

    /// A test to run on this machine after --until; imgbuild exits with its code.
    #[arg(last = true, value_name = "COMMAND", requires = "until")]
    pub(crate) test: Vec<OsString>,
}

/// A value of `--forward`.
#[derive(Clone, Debug)]
pub(crate) struct ForwardArg {
    /// `None` for any free port.
    pub(crate) local: Option<u16>,
    pub(crate) node: String,
    pub(crate) port: u16,
}

impl FromStr for ForwardArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |text: &str| {
            let port = text.parse().ok().filter(|port: &u16| *port > 0);
            port.ok_or_else(|| format!("{text:?} is not a port from 1 to 65535"))
        };
        let (local, node, port) = match text.split(':').collect::<Vec<_>>()[..] {
            [node, port] => (None, node, port),
            [local, node, port] => (Some(number(local)?), node, port),
            _ => return Err("expected NODE:PORT or LOCAL:NODE:PORT".to_owned()),
        };
        Ok(Self {
            local,
            node: node.to_owned(),
            port: number(port)?,
        })
    }
}

/// States `run` can wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Until {
    /// All members serve requests, no unit is failing, and the recipe's checks pass.
    Healthy,
}

/// QEMU accelerator for `run`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum AcceleratorArg {
    /// KVM if it works, otherwise `tcg`.
    Auto,
    /// Hardware virtualisation.
    Kvm,
    /// Emulation by QEMU.
    Tcg,
}

/// PC firmware for `run`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum FirmwareArg {
    /// UEFI.
    Uefi,
    /// UEFI with Secure Boot: Microsoft's keys, or the recipe's own.
    SecureBoot,
    /// BIOS.
    Bios,
}

/// Network topology for `run`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum NetworkOptions {
    /// On a single Ethernet segment.
    Flat,
    /// Only through the gateway, which routes by address, as in Google's and Hetzner's private
    /// networks.
    Routed,
    /// Isolated from each other, as behind VirtualBox's NAT.
    Alone,
}
