//! Options of `imgbuild init`.

use super::values::{WordParser, number_parser};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use imgbuild_base::{Arch, ClusterName};
use imgbuild_operate::api::Endpoint;
use imgbuild_recipe::builtin::{self, BuiltinRecipe};
use imgbuild_recipe::draft::{DraftNode, Source, parse_address, parse_subnet};
use imgbuild_recipe::resolved::{Board, Hardware, ImageFormat};
use imgbuild_recipe::values::{Country, HostPath, Ssid, ValueError};
use ipnet::IpNet;
use std::net::IpAddr;
use std::path::PathBuf;

const BOARDS: WordParser<Board> = WordParser {
    all: &Board::ALL,
    word: Board::as_str,
    other: Board::hint_for_unsupported,
};
const HARDWARE: WordParser<Hardware> = WordParser {
    all: &Hardware::ALL,
    word: Hardware::as_str,
    other: |_| None,
};
const ARCHS: WordParser<Arch> = WordParser {
    all: &Arch::ALL,
    word: Arch::debian,
    other: |_| None,
};
const SOURCES: WordParser<Source> = WordParser {
    all: &Source::ALL,
    word: Source::as_str,
    other: |_| None,
};

/// A value of `--gateway` or `--dns`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AddressOrNone {
    /// Not even the default.
    None,
    At(IpAddr),
}

impl AddressOrNone {
    fn parse(text: &str) -> Result<Self, ValueError> {
        match text {
            "none" => Ok(Self::None),
            text => parse_address(text).map(Self::At),
        }
    }

    pub(crate) const fn address(self) -> Option<IpAddr> {
        match self {
            Self::None => None,
            Self::At(address) => Some(address),
        }
    }
}

/// The way to a running cluster, with the names of etcdctl's options.
#[derive(Args, Debug, Clone)]
pub(crate) struct ExistingClusterArgs {
    /// Describe the running etcd cluster at this client URL.
    #[arg(
        long,
        value_name = "URL",
        requires_all = ["cacert", "cert", "key"],
        conflicts_with_all = ["from", "update", "no_etcd", "nodes"]
    )]
    pub(crate) from_cluster: Option<Endpoint>,

    /// That cluster's CA certificate.
    #[arg(long, value_name = "FILE", requires = "from_cluster")]
    pub(crate) cacert: Option<PathBuf>,

    /// A client certificate for it, with the role root.
    #[arg(long, value_name = "FILE", requires = "from_cluster")]
    pub(crate) cert: Option<PathBuf>,

    /// The key of that client certificate.
    #[arg(long, value_name = "FILE", requires = "from_cluster")]
    pub(crate) key: Option<PathBuf>,

    /// The private key of the CA, which builds need.
    #[arg(
        id = "cakey",
        long = "ca-key",
        value_name = "FILE",
        requires = "from_cluster"
    )]
    pub(crate) ca_key: Option<PathBuf>,
}

/// Options of `init`.
#[derive(Args, Debug, Clone)]
pub(crate) struct InitArgs {
    /// The name of the cluster and of its recipe.
    #[arg(long, value_name = "NAME")]
    pub(crate) name: Option<ClusterName>,

    /// Copy a built-in recipe with its templates, to edit it.
    #[arg(
        long,
        value_name = "RECIPE",
        value_parser = PossibleValuesParser::new(builtin::ALL.iter().map(|recipe| recipe.name))
            .try_map(|name| builtin::find(&name).ok_or("not a built-in recipe")),
        hide_possible_values = true,
        conflicts_with_all = ["board", "arch", "source", "no_etcd", "wifi", "hardware", "format"]
    )]
    pub(crate) from: Option<&'static BuiltinRecipe>,

    #[command(flatten)]
    pub(crate) cluster: ExistingClusterArgs,

    /// Update a copy that --from made to the current recipe.
    ///
    /// Untouched files are replaced. Edited ones are kept, with the new version in FILE.new.
    #[arg(
        long,
        value_name = "RECIPE",
        conflicts_with_all = [
            "name", "from", "board", "arch", "source", "no_etcd", "nodes", "node", "subnet",
            "gateway", "dns", "ssh_key", "wifi", "hardware", "format", "out", "force",
        ]
    )]
    pub(crate) update: Option<String>,

    /// With --update, only list the files that would change.
    #[arg(long, requires = "update")]
    pub(crate) dry_run: bool,

    /// The machine type.
    #[arg(long, value_name = "BOARD", value_parser = BOARDS)]
    pub(crate) board: Option<Board>,

    /// Use `physical` for PCs and servers; implies --board vm [default: virtual].
    #[arg(long, value_name = "KIND", value_parser = HARDWARE)]
    pub(crate) hardware: Option<Hardware>,

    /// The hypervisor's format, for thin disks of 8 GiB; implies --board vm [default: raw images].
    #[arg(
        long,
        value_parser = PossibleValuesParser::new(["qcow2", "libvirt", "ova", "vmdk", "vhdx"])
            .try_map(|word| word.parse::<ImageFormat>()),
    )]
    pub(crate) format: Option<ImageFormat>,

    /// The machine's architecture [default: amd64 for vm, arm64 for raspberry-pi].
    #[arg(long, value_name = "ARCH", value_parser = ARCHS)]
    pub(crate) arch: Option<Arch>,

    /// Where etcd comes from [default: release; build on armhf].
    #[arg(long, value_name = "SOURCE", value_parser = SOURCES)]
    pub(crate) source: Option<Source>,

    /// Leave out etcd: the nodes run only what you add to the recipe.
    #[arg(long, conflicts_with = "source")]
    pub(crate) no_etcd: bool,

    /// The number of nodes. They are named etcd-0 (node-0 without etcd) and so on, and get
    /// addresses in the subnet.
    #[arg(long, value_name = "N", conflicts_with = "node", value_parser = number_parser::<u16>(1, 99))]
    pub(crate) nodes: Option<u16>,

    /// A node's name and address, instead of --nodes; can be repeated.
    ///
    /// For nodes in different networks, leave out --subnet and add each node's gateway, as in
    /// a=203.0.113.5/26@203.0.113.1.
    #[arg(long, value_name = "NAME=ADDRESS")]
    pub(crate) node: Vec<DraftNode>,

    /// The network that the nodes are in, such as 192.168.1.0/24.
    #[arg(long, value_name = "SUBNET", value_parser = parse_subnet)]
    pub(crate) subnet: Option<IpNet>,

    /// The gateway's address, or `none` [default with --yes: the subnet's first address].
    #[arg(long, value_name = "ADDRESS", value_parser = AddressOrNone::parse)]
    pub(crate) gateway: Option<AddressOrNone>,

    /// A name server, or `none`; repeatable [default: the gateway].
    #[arg(long, value_name = "ADDRESS", value_parser = AddressOrNone::parse)]
    pub(crate) dns: Vec<AddressOrNone>,

    /// A file with ssh public keys that may log in as root, such as ~/.ssh/id_ed25519.pub; can be repeated.
    #[arg(long, value_name = "FILE")]
    pub(crate) ssh_key: Vec<PathBuf>,

    /// The wireless network's name (Raspberry Pi only).
    #[arg(long, value_name = "SSID", requires = "wifi_country")]
    pub(crate) wifi: Option<Ssid>,

    /// The two-letter country code, for the radio's channels.
    #[arg(long, value_name = "CC", requires = "wifi")]
    pub(crate) wifi_country: Option<Country>,

    /// The file that will contain the Wi-Fi passphrase, relative to the recipe [default:
    /// NAME.passphrase].
    #[arg(long, value_name = "FILE", requires = "wifi")]
    pub(crate) wifi_passphrase_file: Option<HostPath>,

    /// The recipe file to write [default: recipes/NAME.toml].
    #[arg(long, short, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,

    /// Do not prompt; use the defaults.
    #[arg(long, short)]
    pub(crate) yes: bool,

    /// Overwrite an existing file.
    #[arg(long)]
    pub(crate) force: bool,
}
