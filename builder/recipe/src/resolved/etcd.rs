//! etcd's source, run mode and tuning.

use crate::etcd_options::{EtcdSeries, OptionValue};
use crate::values::web::parse_listener;
use crate::values::{
    AdvertisedUrl, AutoCompaction, EtcdVersion, ListenAddress, VariableName, VariableValue,
};
use imgbuild_base::{ByteSize, TreePath};
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The etcd installation on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Etcd {
    pub source: EtcdSource,
    /// Whether the recipe names only the series, so that the lock decides the release.
    #[serde(skip)]
    pub follows_series: bool,
    /// The directory of etcd, etcdctl and etcdutl.
    pub bin_dir: TreePath,
    /// The data directory, below /var on the state partition.
    pub data_dir: TreePath,
    /// The write-ahead log directory, below /var. `None` if the log is in the data directory.
    pub wal_dir: Option<TreePath>,
    pub run: RunMode,
    /// The method of passing configuration to etcd.
    pub config: ConfigStyle,
    /// The configuration file, or `None` when using flags.
    pub config_path: Option<TreePath>,
    /// Whether to also listen for clients on `http://127.0.0.1:2379`, without TLS.
    pub plain_local_listener: bool,
}

impl Etcd {
    /// Returns the requested version, or `None` for Debian's package.
    pub const fn version(&self) -> Option<EtcdVersion> {
        self.source.version()
    }

    /// Returns the release series, which determines the available options. Debian trixie ships 3.5.
    pub fn series(&self) -> Option<EtcdSeries> {
        match self.version() {
            Some(version) => EtcdSeries::of(version),
            None => Some(EtcdSeries::V3_5),
        }
    }

    /// Whether the recipe uses a configuration file with an etcd version that cannot read a peer
    /// filter from it. etcd 3.5.13 and older ignore `allowed-hostname` in the file, and 3.5.14 does
    /// not accept a list (`securityConfig` in server/embed/config.go).
    pub fn needs_flags(&self) -> bool {
        const FIRST: EtcdVersion = EtcdVersion {
            major: 3,
            minor: 5,
            patch: 15,
        };
        self.config == ConfigStyle::File && self.version().is_some_and(|version| version < FIRST)
    }

    /// Returns the name and tag of the container image, if etcd runs in a container.
    pub fn container_image(&self) -> Option<String> {
        match (self.run, self.version()) {
            (RunMode::StaticPod, Some(version)) => Some(format!("localhost/etcd:{version}")),
            (RunMode::StaticPod, None) | (RunMode::Service, _) => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum RunMode {
    Service,
    /// A container that podman starts from a pod manifest. Not available with Debian's binaries,
    /// which are not self-contained.
    StaticPod,
}

impl RunMode {
    pub const ALL: [Self; 2] = [Self::Service, Self::StaticPod];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// The origin of etcd's binaries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "from")]
pub enum EtcdSource {
    /// The upstream release archive. Not available for armhf.
    Release { version: EtcdVersion },
    /// Cross-compiled from the Go modules of a release.
    Build { version: EtcdVersion },
    /// Debian's etcd-server and etcd-client packages.
    Debian,
}

impl EtcdSource {
    /// Returns the requested version, or `None` for Debian's package.
    pub const fn version(&self) -> Option<EtcdVersion> {
        match self {
            Self::Release { version } | Self::Build { version } => Some(*version),
            Self::Debian => None,
        }
    }

    /// Debian's package stays as it is.
    #[must_use]
    pub const fn with_version(self, version: EtcdVersion) -> Self {
        match self {
            Self::Release { .. } => Self::Release { version },
            Self::Build { .. } => Self::Build { version },
            Self::Debian => Self::Debian,
        }
    }

    pub const fn kind(&self) -> EtcdSourceKind {
        match self {
            Self::Release { .. } => EtcdSourceKind::Release,
            Self::Build { .. } => EtcdSourceKind::Build,
            Self::Debian => EtcdSourceKind::Debian,
        }
    }

    /// Returns the name used in recipes.
    pub const fn as_str(&self) -> &'static str {
        self.kind().as_str()
    }
}

/// The origin of etcd's binaries, without the version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum EtcdSourceKind {
    Release,
    /// Cross-compiled from the Go modules of a release.
    Build,
    Debian,
}

impl EtcdSourceKind {
    pub const ALL: [Self; 3] = [Self::Release, Self::Build, Self::Debian];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// The method of passing configuration to etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum ConfigStyle {
    /// A YAML file, passed with `--config-file`.
    File,
    /// A file of `ETCD_*` variables, loaded with `EnvironmentFile=`.
    Environment,
    /// Command-line flags in the unit or pod manifest.
    Flags,
}

impl ConfigStyle {
    pub const ALL: [Self; 3] = [Self::File, Self::Environment, Self::Flags];

    /// Returns the name used in recipes.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}

/// etcd's tuning on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Tuning {
    /// Milliseconds between a leader's heartbeats.
    pub heartbeat_ms: u32,
    /// Milliseconds without a heartbeat before a follower starts an election. Must be at least five
    /// heartbeats and at most 50,000, or etcd refuses to start.
    pub election_ms: u32,
    /// Committed transactions between snapshots to disk. `None` lets the node choose.
    pub snapshot_count: Option<u64>,
    /// Size of the database at which etcd stops accepting writes. `None` lets the node choose.
    pub quota: Option<ByteSize>,
    /// The policy for compacting old revisions.
    pub auto_compaction: AutoCompaction,
    /// etcd's `log-level`.
    pub log_level: LogLevel,
    /// The plain HTTP address for metrics and health, if enabled.
    pub metrics: Option<SocketAddr>,
    pub listeners: Listeners,
    /// Additional options, keyed by etcd flag name.
    pub options: BTreeMap<&'static str, OptionValue>,
    /// Environment variables for the etcd process.
    pub environment: BTreeMap<VariableName, VariableValue>,
}

impl Tuning {
    /// The largest quota with a 32-bit member. etcd maps 110 % of its quota (`server/storage/backend.go`),
    /// and bbolt rounds more than 1 GiB up to 2 GiB. That leaves no space to map a defragmented copy.
    pub const LARGEST_QUOTA_32: ByteSize = ByteSize::mib(930);

    /// Returns the addresses in `listen-client-http-urls` that use TLS, if that option is set.
    pub fn https_listeners(&self) -> Option<Vec<SocketAddr>> {
        let Some(OptionValue::List(urls)) = self.options.get("listen-client-http-urls") else {
            return None;
        };
        let secure = urls.iter().filter(|url| url.starts_with("https:"));
        Some(secure.filter_map(|url| parse_listener(url)).collect())
    }
}

/// Listen addresses in addition to etcd's defaults. No two conflict, even across lists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Listeners {
    /// Client listeners, using TLS.
    pub client: Vec<ListenAddress>,
    /// Peer listeners, using TLS.
    pub peer: Vec<ListenAddress>,
    /// Metrics and health listeners, using plain HTTP.
    pub metrics: Vec<ListenAddress>,
}

/// The URLs that a member advertises. An empty list means its own address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct AdvertisedUrls {
    pub client: Vec<AdvertisedUrl>,
    pub peer: Vec<AdvertisedUrl>,
}

/// etcd's `log-level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::IntoStaticStr)]
#[serde(into = "&'static str")]
#[strum(const_into_str, serialize_all = "kebab-case")]
pub enum LogLevel {
    Debug,
    Info,
    Warn,
    Error,
}

impl LogLevel {
    pub const ALL: [Self; 4] = [Self::Debug, Self::Info, Self::Warn, Self::Error];

    /// Returns the name that etcd uses.
    pub const fn as_str(self) -> &'static str {
        self.into_str()
    }
}
