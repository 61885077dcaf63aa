//! The resolved recipe: complete, validated, and with all defaults filled in.
//!
//! Optional keys have been resolved, and per-node values are in [`Node`]. `load` is the only entry
//! point, so a file cannot produce a combination that is impossible to build.

mod access;
mod artifact;
mod base;
mod bundle;
mod directory;
mod disk;
mod edition;
mod etcd;
mod file;
mod firewall;
mod group;
mod hardware;
mod image;
mod machine;
mod modules;
mod network;
mod node;
mod part;
mod peers;
mod pki;
mod program;
mod protection;
mod repository;
mod rights;
mod routing;
mod secret;
mod snapshots;
mod system;
mod traffic;
mod updates;
mod warning;

pub use access::{Access, ConsoleAccess, Ssh};
pub use artifact::{
    Artifact, ArtifactPlace, ArtifactSource, ContainerImage, Download, Extraction, ImageOrigin,
    Placement,
};
pub use base::BaseSpec;
pub(crate) use base::TIME_ZONES;
pub use base::is_boot_package;
pub use bundle::{BondMode, BundleKind, InterfaceBundle};
pub use directory::{Directory, Lifetime};
pub use disk::DataDisk;
pub use etcd::{
    AdvertisedUrls, ConfigStyle, Etcd, EtcdSource, EtcdSourceKind, Listeners, LogLevel, RunMode,
    Tuning,
};
pub use file::{AdminFile, ContentSource, FileContent, FileReaders, UserFile};
pub use firewall::{Firewall, FirewallRule};
pub use group::NodeGroup;
pub use hardware::{CpuVendor, Hardware};
pub use image::{
    ArchiveComponent, BootReserve, DiskSize, Firmware, ImageFormat, ImageSpec, ModuleSet,
    NodeImage, Suite,
};
pub use imgbuild_base::KeyKind;
pub use machine::{Board, Machine};
pub use network::{
    Addressing, ExtraAddressing, ExtraInterface, Interface, Neighbours, Network, PassphraseSource,
    Route, Wifi, WifiSecurity,
};
pub use node::{MemberNode, Node};
pub use part::{ClusterRole, MemberSettings, NodeBinaries};
pub use peers::{PEER_HOSTS, PEER_NAMES, PeerFilter};
pub use pki::{
    CertificatePlacement, DerivedAuthority, FilePair, KeyMode, LeafPki, NodePair, NodePki, Pki,
    PkiAuthority, PkiClient, PkiFiles, PkiLayout, PkiServer, ServiceAuthority,
};
pub use program::GoProgram;
pub use protection::{BootKeyFiles, Encryption, SecureBoot};
pub use repository::Repository;
pub use rights::{
    API_SERVER, ClientAccess, EtcdAccess, EtcdUser, HEALTHCHECK, MAX_PASSWORD, Permission, ROOT,
    Role,
};
pub use secret::{Secret, SecretKind, SecretSource};
pub use snapshots::{Period, SnapshotUpload, Snapshots};
pub(crate) use system::FIRST_UID;
pub use system::{Account, Group, KernelSettings, StartMode, System, UnitAction, UnitChange};
pub use traffic::TrafficMatch;
pub use updates::{RestartHook, UpdateSettings};
pub use warning::{Warning, majority};

use crate::values::SourcePath;
use crate::values::{ClusterToken, KeyGlob, Vars};
use imgbuild_base::{Arch, ClusterName};
use ipnet::IpNet;
use serde::Serialize;
use std::collections::BTreeSet;

/// A validated recipe, ready to build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Recipe {
    pub cluster: Cluster,
    /// Image settings common to all nodes.
    pub image: ImageSpec,
    /// Absolute paths, with `*` for any text, that are not reported as data in RAM.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub disposable: Vec<String>,
    /// The CA and the certificates that are not specific to one node.
    pub pki: Pki,
    /// etcd's users and roles. If `None`, every client certificate has full access.
    pub rights: Option<EtcdAccess>,
    /// Secrets for services, with unique names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<Secret>,
    /// Automatic snapshot settings, if enabled.
    pub snapshots: Option<Snapshots>,
    /// Keys that a restore leaves out, in addition to short leases. If `None`, it keeps everything.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore_without: Option<Vec<KeyGlob>>,
    /// Automatic update settings, if enabled.
    pub updates: Option<UpdateSettings>,
    /// Third-party apt repositories.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub repositories: Vec<Repository>,
    /// The cluster's variables for templates.
    #[serde(skip_serializing_if = "Vars::is_empty")]
    pub vars: Vars,
    /// Additional files in the admin bundle, with unique paths.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub admin_files: Vec<AdminFile>,
    /// The subnet that contains all node addresses, or `None` if each node has its own.
    pub subnet: Option<IpNet>,
    /// The nodes in source order. There is at least one, and their names, host names and addresses
    /// are unique.
    pub nodes: Vec<Node>,
    /// The default of `pki.leaf_days`, which the lock may pin.
    #[serde(skip)]
    pub default_leaf_days: Option<u32>,
    /// Whether the lock keeps the serial console of physical PCs.
    #[serde(skip)]
    pub keeps_serial_console: bool,
    /// Non-fatal problems to show to the user.
    pub warnings: Vec<Warning>,
}

impl Recipe {
    /// Returns the nodes that are cluster members.
    pub fn members(&self) -> impl DoubleEndedIterator<Item = MemberNode<'_>> + Clone {
        self.nodes.iter().filter_map(Node::member)
    }

    /// Whether imgbuild makes the first serial port a console of the node's kernel. On some PCs
    /// without a working port, that hangs the boot.
    pub fn has_serial_console(&self, node: &Node) -> bool {
        let is_pc = self.image.hardware.is_physical() && node.machine() == Machine::PC;
        !is_pc || self.keeps_serial_console
    }

    /// Returns the templates of all files and units.
    pub fn templates(&self) -> BTreeSet<&SourcePath> {
        let systems = self.nodes.iter().map(|node| &node.system);
        let of_nodes = systems.flat_map(|system| {
            let files = system.files.iter().filter_map(|file| file.content.data());
            files.chain(system.units.iter().filter_map(|unit| unit.action.content()))
        });
        let all = of_nodes.chain(self.admin_files.iter().map(|file| &file.content));
        all.filter_map(|content| match content {
            ContentSource::Template(path) => Some(path),
            _ => None,
        })
        .collect()
    }

    /// Looks up a secret by its name in the recipe or in templates.
    pub fn secret(&self, name: &str) -> Option<&Secret> {
        self.secrets.iter().find(|secret| secret.name.matches(name))
    }

    /// Returns the distinct machines, starting with that of `[image]`.
    pub fn machines(&self) -> Vec<Machine> {
        let of_nodes = self.nodes.iter().map(Node::machine);
        group::dedup_in_order(std::iter::once(self.image.machine).chain(of_nodes))
    }

    /// Returns the distinct architectures, starting with that of `[image]`.
    pub fn archs(&self) -> Vec<Arch> {
        group::dedup_in_order(self.machines().into_iter().map(|machine| machine.arch))
    }

    pub fn all_nodes(&self) -> NodeGroup<'_> {
        self.select_nodes(|_| true)
    }

    pub fn nodes_on(&self, machine: Machine) -> NodeGroup<'_> {
        self.select_nodes(|node| node.machine() == machine)
    }

    pub fn nodes_with_arch(&self, arch: Arch) -> NodeGroup<'_> {
        self.select_nodes(|node| node.machine().arch == arch)
    }

    fn select_nodes(&self, is_wanted: impl Fn(&Node) -> bool) -> NodeGroup<'_> {
        NodeGroup {
            nodes: self.nodes.iter().filter(|node| is_wanted(node)).collect(),
            modules: self.image.kernel_modules,
        }
    }

    /// Whether any node is on a wireless network.
    pub fn has_wifi(&self) -> bool {
        self.all_nodes().has_wifi()
    }

    /// Returns the cluster whose releases the nodes install, unless it is their own.
    pub fn followed_release(&self) -> Option<&ClusterName> {
        self.updates.as_ref()?.release.as_ref()
    }

    /// Whether nodes copy their snapshots to object storage.
    pub fn has_upload(&self) -> bool {
        let mut snapshots = self.snapshots.iter();
        snapshots.any(|snapshots| snapshots.upload.is_some())
    }

    pub fn encrypts_snapshots(&self) -> bool {
        self.snapshots.iter().any(|it| it.recipients.is_some())
    }

    /// Whether any node has an ssh server.
    pub fn any_ssh(&self) -> bool {
        self.all_nodes().any_ssh()
    }

    /// Returns the distinct etcd sources, in node order.
    pub fn etcd_sources(&self) -> Vec<EtcdSource> {
        self.all_nodes().etcd_sources()
    }

    /// Returns the users and roles that members apply to the cluster. During a takeover, it keeps its own.
    pub fn applied_rights(&self) -> Option<&EtcdAccess> {
        self.rights
            .as_ref()
            .filter(|_| !self.cluster.is_taking_over)
    }

    /// Returns the access granted to a client certificate with this common name.
    pub fn access_of(&self, common_name: &str) -> ClientAccess<'_> {
        let Some(rights) = &self.rights else {
            return ClientAccess::All;
        };
        let mut users = rights.users.iter();
        match users.find(|user| user.name.as_str() == common_name) {
            Some(user) if user.roles.iter().any(|role| role.as_str() == ROOT) => ClientAccess::All,
            Some(user) => ClientAccess::Roles(&user.roles),
            None if [ROOT, API_SERVER].contains(&common_name) => ClientAccess::All,
            None => ClientAccess::Roles(&[]),
        }
    }

    /// Formats the warnings, merging those that apply to several nodes.
    pub fn warning_messages(&self) -> Vec<String> {
        let names: Vec<_> = self.nodes.iter().map(|node| &node.name).collect();
        warning::format_warnings(&self.warnings, &names)
    }

    /// Returns the distinct downloads, programs and container images, in node order.
    pub fn artifacts(&self) -> Vec<&Artifact> {
        self.all_nodes().artifacts()
    }

    /// Returns the distinct base layers, in node order.
    pub fn bases(&self) -> Vec<&BaseSpec> {
        self.all_nodes().bases()
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Cluster {
    /// Input to all derived names and keys. Also names the secret's file.
    pub name: ClusterName,
    /// etcd's `initial-cluster-token`.
    pub token: ClusterToken,
    /// Whether members that were set up by hand may be in the cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_taking_over: bool,
    /// Whether the recipe was written for edition 1: see [`Recipe::list_edition_changes`].
    #[serde(skip)]
    pub(crate) is_unchecked: bool,
}
