//! etcd's settings for one node, in each of the three formats that etcd accepts.
//!
//! The settings are collected once, in a human-friendly order, and then rendered as `--flags`, an
//! environment file or a YAML file, so all three are always equivalent. The recipe's options are
//! appended, or replace the setting of the same name. etcd is insecure by default, so certificate
//! authentication is required for both clients and peers. All implicit settings are supported by
//! 3.5, 3.6 and 3.7. The node adds the [limits](crate::limits) that the recipe does not set.

use crate::ComposeNodeError;
use crate::data_dir;
use crate::layer::plain_path;
use crate::layout::CertificatePaths;
use crate::limits;
use crate::option_names::{variable_name, yaml_key};
use crate::peer_port;
use crate::quote;
use crate::token_key;
use imgbuild_base::NodeName;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::etcd_options::{self, OptionKind, OptionValue};
use imgbuild_recipe::resolved::{
    ConfigStyle, Etcd, MemberNode, Node, PEER_HOSTS, PEER_NAMES, RunMode,
};
use imgbuild_recipe::values::{AdvertisedUrl, AutoCompaction, ListenAddress};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The client port (IANA: etcd-client).
pub const CLIENT_PORT: u16 = 2379;
/// The peer port (IANA: etcd-server).
pub const PEER_PORT: u16 = 2380;

/// etcd's unit in a node's layer.
pub const UNIT: &str = "etc/systemd/system/etcd.service";

/// The value of a setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingValue {
    Text(String),
    Number(u64),
    Flag(bool),
    Duration {
        /// The duration in Go syntax, such as `300ms`.
        text: String,
        /// The duration in nanoseconds.
        nanoseconds: u64,
    },
    List(Vec<String>),
}

impl From<&OptionValue> for SettingValue {
    fn from(value: &OptionValue) -> Self {
        match value {
            OptionValue::Flag(flag) => Self::Flag(*flag),
            OptionValue::Number(number) => Self::Number(*number),
            OptionValue::Text(text) => Self::Text(text.clone()),
            OptionValue::Duration { text, nanoseconds } => Self::Duration {
                text: text.clone(),
                nanoseconds: *nanoseconds,
            },
            OptionValue::List(texts) => Self::List(texts.clone()),
        }
    }
}

impl SettingValue {
    /// Formats the value for a flag or environment variable.
    pub fn to_plain_text(&self) -> String {
        match self {
            Self::Text(text) | Self::Duration { text, .. } => text.clone(),
            Self::Number(number) => number.to_string(),
            Self::Flag(flag) => flag.to_string(),
            Self::List(texts) => texts.join(","),
        }
    }
}

/// A setting, named after its flag without the leading dashes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EtcdSetting {
    /// The flag name, as in `--name=…`.
    pub name: &'static str,
    pub value: SettingValue,
}

/// Returns the files in a node's layer that only affect etcd's startup: its unit, the settings of
/// its limits and, if there is one, its configuration file.
pub fn startup_files(etcd: &Etcd) -> impl Iterator<Item = String> {
    etcd.config_path
        .as_ref()
        .map(ToString::to_string)
        .into_iter()
        .chain([UNIT.to_owned()])
        .chain((etcd.run == RunMode::Service).then(|| limits::SETTINGS.to_owned()))
}

/// The member that each former address belonged to.
pub type FormerAddresses = BTreeMap<IpAddr, NodeName>;

/// The way a member enters its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum JoinMode {
    /// Bootstraps a new cluster with the other members.
    #[default]
    Founds,
    /// Joins an existing cluster that has these members and expects the new one.
    Joins(BTreeSet<NodeName>),
    /// Like `Founds`, but the members' data still lists these addresses, which are forwarded.
    Moves(FormerAddresses),
}

impl JoinMode {
    /// Whether `other` is a member when `node` starts.
    fn is_member_at_start(&self, node: &Node, other: &Node) -> bool {
        match self {
            Self::Founds | Self::Moves(_) => true,
            Self::Joins(members) => node.name == other.name || members.contains(&other.name),
        }
    }
}

/// Returns the settings for `node`, with its certificates at `files`.
///
/// # Errors
/// Returns [`ComposeNodeError::Path`] if the data directory would need quoting.
pub fn settings(
    recipe: &Recipe,
    node: MemberNode<'_>,
    files: &CertificatePaths,
    origin: &JoinMode,
) -> Result<Vec<EtcdSetting>, ComposeNodeError> {
    let text = |name, value: &str| EtcdSetting {
        name,
        value: SettingValue::Text(value.to_owned()),
    };
    let number = |name, value| EtcdSetting {
        name,
        value: SettingValue::Number(value),
    };
    let yes = |name| EtcdSetting {
        name,
        value: SettingValue::Flag(true),
    };
    let members: Vec<String> = recipe
        .members()
        .filter(|other| origin.is_member_at_start(&node, other))
        .flat_map(|node| peer_urls(node).map(move |url| format!("{}={url}", node.name)))
        .collect();
    let tuning = &node.tuning;
    let mut settings = vec![
        text("name", node.name.as_str()),
        text(
            "data-dir",
            &plain_path(&node.etcd.data_dir, "the data directory")?,
        ),
        text("listen-peer-urls", &peer_listeners(node, origin)),
        text("listen-client-urls", &client_listeners(node)),
        text("initial-advertise-peer-urls", &join_urls(peer_urls(node))),
        text("advertise-client-urls", &join_urls(client_urls(node))),
        text("initial-cluster", &members.join(",")),
        text("initial-cluster-token", recipe.cluster.token.as_str()),
        text(
            "initial-cluster-state",
            match origin {
                JoinMode::Founds | JoinMode::Moves(_) => "new",
                JoinMode::Joins(_) => "existing",
            },
        ),
        yes("strict-reconfig-check"),
        text("cert-file", &files.server_cert),
        text("key-file", &files.server_key),
        text("trusted-ca-file", &files.ca),
        yes("client-cert-auth"),
        text("peer-cert-file", &files.peer_cert),
        text("peer-key-file", &files.peer_key),
        text("peer-trusted-ca-file", &files.ca),
        yes("peer-client-cert-auth"),
        number("heartbeat-interval", u64::from(tuning.heartbeat_ms)),
        number("election-timeout", u64::from(tuning.election_ms)),
    ];
    if let Some(count) = tuning.snapshot_count {
        settings.push(number(limits::SNAPSHOT_COUNT, count));
    }
    if let Some(quota) = tuning.quota {
        settings.push(number(limits::QUOTA, quota.get()));
    }
    match tuning.auto_compaction {
        AutoCompaction::Off => {}
        AutoCompaction::Periodic { minutes } => settings.extend([
            text("auto-compaction-mode", "periodic"),
            text("auto-compaction-retention", &format!("{minutes}m")),
        ]),
        AutoCompaction::Revisions { count } => settings.extend([
            text("auto-compaction-mode", "revision"),
            text("auto-compaction-retention", &count.to_string()),
        ]),
    }
    let metrics = tuning.listeners.metrics.iter().map(|at| at.socket());
    let metrics: Vec<String> = (tuning.metrics.into_iter().chain(metrics))
        .map(|at| format!("http://{at}"))
        .collect();
    if !metrics.is_empty() {
        settings.push(text("listen-metrics-urls", &metrics.join(",")));
    }
    if let Some(path) = token_key::find_path(recipe, node, files) {
        settings.push(text(
            token_key::OPTION,
            &token_key::format_option(node, &path),
        ));
    }
    settings.push(text("log-level", tuning.log_level.as_str()));
    if let (Some(dir), Some(log)) = (&node.etcd.wal_dir, data_dir::log_dir(node.etcd)) {
        plain_path(dir, "the directory of the write-ahead log")?;
        settings.push(text("wal-dir", &log));
    }
    for (&name, value) in &tuning.options {
        let value = SettingValue::from(value);
        match settings.iter_mut().find(|setting| setting.name == name) {
            Some(setting) => setting.value = value,
            None => settings.push(EtcdSetting { name, value }),
        }
    }
    if !recipe.peer_filter(node).is_from_recipe() {
        settings.retain(|setting| ![PEER_NAMES, PEER_HOSTS].contains(&setting.name));
        settings.push(EtcdSetting {
            name: PEER_HOSTS,
            value: SettingValue::List(peer_port::list_hosts(recipe)),
        });
    }
    Ok(settings)
}

fn join_urls(urls: impl Iterator<Item = String>) -> String {
    urls.collect::<Vec<_>>().join(",")
}

/// Returns the advertised client URLs of `node`. Never empty.
pub fn client_urls(node: MemberNode<'_>) -> impl Iterator<Item = String> {
    advertised_urls(&node.advertised.client, node.node, CLIENT_PORT)
}

/// Returns the URL at which other machines can reach `/health`, `/version` and `/metrics` on
/// `node`: the client URL, or a dedicated listener from `listen-client-http-urls`. Returns `None`
/// if those listeners are all on loopback.
pub fn http_url(node: MemberNode<'_>) -> Option<String> {
    let clients = client_urls(node).next()?;
    let Some(apart) = node.tuning.https_listeners() else {
        return Some(clients);
    };
    apart.into_iter().find_map(|at| {
        let (host, _) = clients.rsplit_once(':')?;
        match at.ip() {
            ip if ip.is_loopback() => None,
            // Use the same host name as clients, if there is one.
            ip if ip.is_unspecified() || ip == node.address => {
                Some(format!("{host}:{}", at.port()))
            }
            _ => Some(format!("https://{at}")),
        }
    })
}

/// Returns the advertised peer URLs of `node`. Never empty.
pub fn peer_urls(node: MemberNode<'_>) -> impl Iterator<Item = String> {
    advertised_urls(&node.advertised.peer, node.node, PEER_PORT)
}

fn advertised_urls<'a>(
    told: &'a [AdvertisedUrl],
    node: &Node,
    port: u16,
) -> impl Iterator<Item = String> + use<'a> {
    let own = told.is_empty().then(|| node.https_url(port));
    told.iter().map(ToString::to_string).chain(own)
}

fn peer_listeners(node: MemberNode<'_>, origin: &JoinMode) -> String {
    let usual = [("https", SocketAddr::new(node.address, PEER_PORT))];
    let mut further = node.tuning.listeners.peer.clone();
    if matches!(origin, JoinMode::Moves(_)) {
        // Such a listener would also take the forwarded addresses.
        further.retain(|at| !at.socket().ip().is_unspecified() || at.socket().port() != PEER_PORT);
    }
    join_listeners(&usual, &further)
}

fn client_listeners(node: MemberNode<'_>) -> String {
    let local = if node.etcd.plain_local_listener {
        "http"
    } else {
        "https"
    };
    let usual = [
        ("https", SocketAddr::new(node.address, CLIENT_PORT)),
        (local, SocketAddr::from((Ipv4Addr::LOCALHOST, CLIENT_PORT))),
    ];
    join_listeners(&usual, &node.tuning.listeners.client)
}

/// Joins the default listeners and the additional ones, dropping defaults that an additional
/// listener covers.
fn join_listeners(usual: &[(&str, SocketAddr)], further: &[ListenAddress]) -> String {
    let mut urls: Vec<String> = usual
        .iter()
        .filter(|(_, at)| !further.iter().any(|further| further.covers(*at)))
        .map(|(scheme, at)| format!("{scheme}://{at}"))
        .collect();
    for url in further.iter().map(|at| format!("https://{at}")) {
        if !urls.contains(&url) {
            urls.push(url);
        }
    }
    urls.join(",")
}

/// Settings rendered in one format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenderedConfig {
    /// The configuration file, as a root-relative path and its contents.
    pub file: Option<(String, String)>,
    /// etcd's command-line arguments, unquoted and without the program name.
    pub arguments: Vec<String>,
    /// The unit's environment file.
    pub environment_file: Option<String>,
}

/// Renders `settings` in the format configured in `etcd`.
///
/// # Errors
/// Returns [`ComposeNodeError::Path`] if the file's path would need quoting.
pub fn render(etcd: &Etcd, settings: &[EtcdSetting]) -> Result<RenderedConfig, ComposeNodeError> {
    let path = etcd.config_path.as_ref().filter(|_| !etcd.needs_flags());
    let (text, path) = match (etcd.config, path) {
        (ConfigStyle::Flags, _) | (_, None) => {
            return Ok(RenderedConfig {
                file: None,
                arguments: settings.iter().map(render_flag).collect(),
                environment_file: None,
            });
        }
        (ConfigStyle::File, Some(path)) => (render_yaml(settings), path),
        (ConfigStyle::Environment, Some(path)) => (render_environment(settings), path),
    };
    let absolute = plain_path(path, "etcd's configuration file")?;
    let in_environment = etcd.config == ConfigStyle::Environment;
    Ok(RenderedConfig {
        file: Some((path.to_string(), text)),
        arguments: (!in_environment)
            .then(|| format!("--config-file={}{absolute}", limits::OUTPUT))
            .into_iter()
            .collect(),
        environment_file: in_environment.then_some(absolute),
    })
}

pub(crate) fn render_flag(setting: &EtcdSetting) -> String {
    match &setting.value {
        SettingValue::Flag(true) => format!("--{}", setting.name),
        value => format!("--{}={}", setting.name, value.to_plain_text()),
    }
}

/// Renders `ETCD_*` variables, one per line.
fn render_environment(settings: &[EtcdSetting]) -> String {
    let mut out = String::from("# etcd's settings; see etcd --help for each.\n");
    for setting in settings {
        let name = variable_name(setting.name);
        let value = quote::environment_file(&setting.value.to_plain_text());
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{name}={value}");
    }
    out
}

/// Renders YAML with all strings quoted, so that a member can be named `1e3` or `null`. Each
/// section is emitted in full at the position of its first setting.
fn render_yaml(settings: &[EtcdSetting]) -> String {
    let mut out = String::from("# etcd's settings; see etcd --help for each.\n");
    let mut done: Vec<&str> = Vec::new();
    for setting in settings {
        let (within, name) = yaml_key(setting.name);
        let Some(section) = within else {
            write_yaml_setting(&mut out, "", name, setting);
            continue;
        };
        if done.contains(&section) {
            continue;
        }
        done.push(section);
        let _ = writeln!(out, "{section}:");
        for setting in settings {
            let (within, name) = yaml_key(setting.name);
            if within == Some(section) {
                write_yaml_setting(&mut out, "  ", name, setting);
            }
        }
    }
    out
}

/// Writes one YAML setting. Durations are in nanoseconds, and lists become sequences unless etcd
/// splits them itself.
fn write_yaml_setting(out: &mut String, indent: &str, name: &str, setting: &EtcdSetting) {
    let sequence =
        etcd_options::find(setting.name).is_some_and(|known| known.kind == OptionKind::List);
    let value = match &setting.value {
        SettingValue::Text(text) => quote::yaml(text),
        SettingValue::Number(number) => number.to_string(),
        SettingValue::Flag(flag) => flag.to_string(),
        SettingValue::Duration { text, nanoseconds } => format!("{nanoseconds} # {text}"),
        SettingValue::List(texts) if sequence => {
            let texts: Vec<String> = texts.iter().map(|text| quote::yaml(text)).collect();
            format!("[{}]", texts.join(", "))
        }
        SettingValue::List(texts) => quote::yaml(&texts.join(",")),
    };
    let _ = writeln!(out, "{indent}{name}: {value}");
}
