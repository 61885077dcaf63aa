//! Recipe warnings and quorum arithmetic.

use crate::values::{ConfigLine, InterfaceName, PackageName, SubjectName, UnitName};
use imgbuild_base::{ByteSize, ClusterName, HostName, NodeName};
use serde::Serialize;
use std::net::IpAddr;

/// A non-fatal problem with a recipe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, thiserror::Error)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum Warning {
    #[error(
        "{members} members: every write waits for {majority} of them; etcd recommends at most 7"
    )]
    ManyMembers { members: usize, majority: usize },
    #[error(
        "console = \"shell\": anyone with access to a node's console is root, without a password"
    )]
    OpenConsole,
    #[error(
        "encrypt = \"tpm2\" on arm64 needs a TPM with the CRB interface: Debian's kernel has no driver \
         for the TPM in QEMU, libvirt and `imgbuild run`; use \"key\" there"
    )]
    TpmOnArm,
    #[error(
        "members run etcd {oldest} and {newest}: the cluster supports only the features of the older \
         version until all members are upgraded"
    )]
    MixedSeries { oldest: String, newest: String },
    #[error(
        "{node}: peer-cert-allowed-cn is ignored, because it would accept the client {client} as a \
         member; even without this option, the peer port accepts only members"
    )]
    ClientAsPeer { node: NodeName, client: String },
    #[error(
        "{node}: etcd gets flags instead of a configuration file, in which versions before 3.5.15 \
         cannot keep clients off the peer port: upgrade etcd, or set config = \"flags\""
    )]
    ConfigFileTooOld { node: NodeName },
    #[error("{node}: with unsafe-no-fsync a power cut may lose or damage etcd's data")]
    NoFsync { node: NodeName },
    /// An interface name that neither the kernel nor imgbuild creates.
    #[error(
        "{node}: nothing in the recipe is known to create the interface {interface}; network cards are \
         named eth0, eth1, ..."
    )]
    UnknownInterface {
        node: NodeName,
        interface: InterfaceName,
    },
    #[error(
        "several members advertise {url} to clients, which then see only one member; this makes sense \
         only for a load balancer"
    )]
    SharedClientUrl { url: String },
    #[error(
        "{node}: it advertises {url} to clients, but cannot resolve this name itself: it has no name \
         server, and the name is not in its /etc/hosts"
    )]
    UnknownClientName { node: NodeName, url: String },
    #[error(
        "{node}: it advertises {url} to clients, which points each client at its own machine; this \
         works only for clients on the node"
    )]
    LoopbackClientUrl { node: NodeName, url: String },
    /// An advertised address is in the cluster's subnet but does not belong to any node.
    #[error(
        "{node}: it advertises {url} to members, but no node has this address: something else must \
         forward the traffic"
    )]
    UnknownPeerAddress { node: NodeName, url: String },
    /// etcd listens on an address that the node can get only from DHCP.
    #[error(
        "{node}: etcd starts only after a DHCP server has assigned the node {address}, on which it \
         listens"
    )]
    UncertainListener { node: NodeName, address: IpAddr },
    #[error("{node}: etcd can write to {path} only if a drop-in for its unit allows it")]
    LogFile { node: NodeName, path: String },
    /// An option refers to a file that the recipe does not create.
    #[error(
        "{node}: etcd's {option} refers to {path}, which no [[file]] in the recipe provides: etcd will \
         not start without it"
    )]
    MissingFile {
        node: NodeName,
        option: &'static str,
        path: String,
    },
    #[error(
        "{file} also describes a cluster named {name}: with the same secret, both have the same keys \
         and token, and members could join the wrong cluster; use a different name for each cluster"
    )]
    SameCluster { name: ClusterName, file: String },
    #[error("{node}: nothing would import its container images: add {package} to `packages`")]
    NoContainerEngine {
        node: NodeName,
        package: &'static str,
    },
    #[error(
        "`{key}` at {by} replaces all such commands in the base recipe, including the one at \
         {dropped}: to keep them, repeat them, or move the new ones to a file in `include`"
    )]
    DroppedCommands {
        key: String,
        by: String,
        dropped: String,
    },
    #[error(
        "[[{section}]] at {by} replaces all such sections in the base recipe, including the one at \
         {dropped}: to keep them, move the new ones to a file in `include`"
    )]
    DroppedSections {
        section: String,
        by: String,
        dropped: String,
    },
    #[error(
        "{path} is a copy of {builtin}, of which imgbuild has a newer version: see what changes with \
         `imgbuild init --update {path} --dry-run`"
    )]
    OutdatedCopy { path: String, builtin: String },
    #[error("{path}.new is a newer version of {path}: merge it with your changes, then delete it")]
    UnmergedCopy { path: String },
    #[error("no template reads `vars.{name}`, so it has no effect: {}", advise_on_variable(.nearest.as_deref()))]
    UnreadVariable {
        name: String,
        nearest: Option<String>,
    },
    #[error(
        "{place} has a Jinja tag with `{name}`, which is copied verbatim: only the file of a `template` \
         is rendered, so move the tag there"
    )]
    UnrenderedTag { place: String, name: String },
    #[error("using {used}; to use {other}, pass its path")]
    TwoRecipes { used: String, other: String },
    #[error("using {used} in this directory, not the built-in recipe {name}")]
    HiddenBuiltin {
        used: String,
        /// The name that both recipes share.
        name: String,
    },
    #[error(
        "{node}: {suite} belongs to TLS 1.3, which does not allow choosing cipher suites: it has \
         no effect in cipher-suites"
    )]
    CipherSuiteOf13 { node: NodeName, suite: String },
    #[error(
        "{node}: etcd would also use the proxy for traffic to {other}: add {address} to NO_PROXY"
    )]
    Proxy {
        node: NodeName,
        /// A member that `NO_PROXY` does not exclude.
        other: NodeName,
        address: IpAddr,
    },
    #[error(
        "{one} and {other} have different heartbeats or election timeouts: they must be the same on all \
         members, or the leader may keep changing"
    )]
    MixedPace { one: NodeName, other: NodeName },
    #[error(
        "{node}: its only name server is itself, but the recipe installs no DNS server: names cannot \
         be resolved"
    )]
    OwnNameServer { node: NodeName },
    #[error("{node}: its only time server is itself, so its clock is never corrected")]
    OwnTimeServer { node: NodeName },
    #[error(
        "the recipe has no client certificate for the [[etcd.user]] {user}: add it as a [[pki.client]], \
         or issue one with `imgbuild pki {cluster} client {user}`"
    )]
    UserWithoutCertificate {
        user: SubjectName,
        cluster: ClusterName,
    },
    #[error(
        "the client certificate of {user} can read only metrics and health, because the recipe has \
         [[etcd.user]] sections: add one for it, with `roles = []` if that is intended"
    )]
    ClientWithoutRights { user: SubjectName },
    #[error(
        "the [[etcd.user]] {user} has a password, but etcd's JSON gateway refuses all of the recipe's \
         certificates: add a [[pki.client]] with `common_name = \"\"`"
    )]
    PasswordWithoutCertificate { user: SubjectName },
    #[error(
        "the client certificate {client} has no common name, so it can read only metrics and health: add \
         an [[etcd.user]] with `password = {{ secret = \"NAME\" }}` for the client to log in as"
    )]
    CertificateWithoutPassword { client: HostName },
    #[error(
        "{node}: {package} uses etcd's JSON gateway, which refuses certificates with a common name when \
         there are [[etcd.user]] sections: set `common_name = \"\"` in its [[pki.client]], and \
         `password = {{ secret = \"NAME\" }}` in its [[etcd.user]]"
    )]
    GatewayClient {
        node: NodeName,
        package: PackageName,
    },
    #[error(
        "the certificate name {name:?} is used as written: the placeholders are {{name}}, {{hostname}} and \
         {{address}}"
    )]
    UnknownPlaceholder { name: String },
    /// A non-member node cannot access the etcd keys that coordinate updates.
    #[error(
        "{node}: it cannot install updates, because the recipe has [[etcd.user]] sections: add one for \
         {user}, with a role that has `read_write = [\"imgbuild/updates/*\"]`"
    )]
    UpdatesWithoutRights { node: NodeName, user: &'static str },
    #[error(
        "{node}: its {server} server {address} is unreachable: it is in none of the node's networks, \
         and there is no gateway (`network.gateway`) for {}",
        if address.is_ipv4() { "IPv4" } else { "IPv6" }
    )]
    UnreachableServer {
        node: NodeName,
        /// `name` or `time`.
        server: &'static str,
        address: IpAddr,
    },
    #[error(
        "{node}: it cannot resolve {name}, its server for {what}: it has no name server; add `dns` to \
         [network]"
    )]
    UnknownServerName {
        node: NodeName,
        /// `updates` or `snapshots`.
        what: &'static str,
        name: String,
    },
    #[error(
        "{node}: it cannot resolve {name}, the host in `{variable}`: it has no name server; add `dns` \
         to [network]"
    )]
    UnknownHostInVariable {
        node: NodeName,
        variable: String,
        name: String,
    },
    /// The board has no real-time clock and cannot reach a time server.
    #[error(
        "{node}: it has no name server, so it cannot resolve Debian's time servers, and a Raspberry Pi \
         has no real-time clock: add `dns` to [network], or `ntp` with an address"
    )]
    NoTime { node: NodeName },
    #[error(
        "{node}: its disk is encrypted, but it uploads plain snapshots: add `recipients` to [snapshots]"
    )]
    PlainUpload { node: NodeName },
    #[error(
        "{node}: it uploads plain snapshots over http://, so the network can read all of etcd's data: use \
         https://, or add `recipients` to [snapshots]"
    )]
    HttpUpload { node: NodeName },
    #[error(
        "{node}: it has no gateway, so it cannot reach Debian's time servers, and a Raspberry Pi has \
         no real-time clock: add `gateway` to [network], or `ntp` with a server in its subnet"
    )]
    NoRouteToTime { node: NodeName },
    #[error(
        "{node}: its firewall blocks ssh from everywhere, so neither logins nor `imgbuild deploy` \
         will work: add networks to `firewall.ssh`"
    )]
    ClosedSsh { node: NodeName },
    #[error(
        "{node}: only nodes can reach etcd, so `imgbuild status`, `deploy` and `run` will not work: \
         add your own address to `firewall.clients`"
    )]
    ClosedClientPort { node: NodeName },
    #[error(
        "{node}: a public address without a firewall exposes all ports to the internet: set \
         `enabled = true` in [firewall]"
    )]
    NoFirewall { node: NodeName },
    #[error(
        "{node}: the route via {gateway} uses {used}, but {} have IPv6: set the route's `interface`",
        candidates.join(" and ")
    )]
    AmbiguousRoute {
        node: NodeName,
        gateway: IpAddr,
        used: String,
        candidates: Vec<String>,
    },
    #[error(
        "{node}: the firewall cuts {package} off from its peers, so {consequence}: add a \
         [[firewall.input]] with `from = [\"nodes\"]` and `ports = {ports:?}`"
    )]
    BlockedPeers {
        node: NodeName,
        package: PackageName,
        consequence: &'static str,
        ports: Vec<String>,
    },
    #[error("{node}: etcd's {option} has no effect without {needs} = true")]
    IdleOption {
        node: NodeName,
        option: &'static str,
        needs: &'static str,
    },
    #[error("{node}: the package {package} is of no use here: {why}. Instead, {instead}")]
    IdlePackage {
        node: NodeName,
        package: PackageName,
        why: &'static str,
        instead: &'static str,
    },
    #[error(
        "{node}: `restart` and `reload` have no effect on {path}: a change to {category} always reboots the node"
    )]
    AlwaysReboots {
        node: NodeName,
        path: String,
        category: &'static str,
    },
    #[error(
        "{node}: nothing starts {unit}: add `enable = true` to its [[unit]], or `enable = false` if it \
         is started manually"
    )]
    IdleUnit { node: NodeName, unit: UnitName },
    #[error(
        "{node}: {line} has no effect in config.txt: the device trees of Debian's kernel have no \
         parameters; use an overlay (dtoverlay=NAME)"
    )]
    IdleDeviceTreeParameter { node: NodeName, line: ConfigLine },
    #[error(
        "{node}: WPA3 probably does not work: a Raspberry Pi's Wi-Fi chip needs SAE offload, which Debian 13's \
         wpa_supplicant lacks; let the access point accept WPA2 as well, and set security = \"wpa2\""
    )]
    Wpa3 { node: NodeName },
    #[error(
        "{one} and {other} run PostgreSQL on different architectures: a standby may silently return \
         wrong results, so replicate only between nodes of one architecture"
    )]
    MixedPostgres { one: NodeName, other: NodeName },
    #[error("{node}: the quota of {quota} is above 8 GiB, the maximum that etcd recommends")]
    LargeQuota { node: NodeName, quota: ByteSize },
    #[error(
        "etcd cannot defragment its database on armhf with a quota of {quota}, so members get {used}: \
         set `etcd.quota` to that or less"
    )]
    LoweredQuota { quota: ByteSize, used: ByteSize },
}

/// Formats the warnings. Identical warnings for several nodes are merged into one that lists their
/// names.
pub(super) fn format_warnings(warnings: &[Warning], nodes: &[&NodeName]) -> Vec<String> {
    let mut all: Vec<(Vec<&str>, String)> = Vec::new();
    for warning in warnings {
        let text = warning.to_string();
        let of_node = text.split_once(": ").and_then(|(name, message)| {
            let node = nodes.iter().find(|node| node.as_str() == name)?;
            Some((node.as_str(), message.to_owned()))
        });
        let Some((name, message)) = of_node else {
            all.push((Vec::new(), text));
            continue;
        };
        match all
            .iter_mut()
            .find(|(names, known)| !names.is_empty() && *known == message)
        {
            Some((names, _)) => names.push(name),
            None => all.push((vec![name], message)),
        }
    }
    let sentence = |(names, message): (Vec<&str>, String)| {
        if names.is_empty() {
            message
        } else {
            format!("{}: {message}", names.join(", "))
        }
    };
    all.into_iter().map(sentence).collect()
}

/// Returns the quorum size for a cluster of `members`.
pub const fn majority(members: usize) -> usize {
    members / 2 + 1
}

fn advise_on_variable(nearest: Option<&str>) -> String {
    nearest.map_or_else(
        || "remove it, or include the part that uses it".to_owned(),
        |name| format!("did you mean `vars.{name}`?"),
    )
}
