//! What etcd is, where it comes from, and its tuning.

use crate::etcd_options::{OptionValue, Series};
use crate::values::{
    AdvertisedUrl, AutoCompaction, EtcdVersion, ListenAddress, VariableName, VariableValue,
};
use imgbuild_base::{ByteSize, TreePath};
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// What etcd is and how it runs on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Etcd {
    pub source: EtcdSource,
    /// The directory of etcd, etcdctl and etcdutl.
    pub bin_dir: TreePath,
    /// The data directory; on the state partition, below /var.
    pub data_dir: TreePath,
    /// The directory of the write-ahead log, if it is not in the data directory; below /var.
    pub wal_dir: Option<TreePath>,
    pub run: RunMode,
    /// How the unit gets its configuration.
    pub config: ConfigStyle,
    /// The file with the configuration; `None` for flags.
    pub config_path: Option<TreePath>,
    /// Also listen for clients on `http://127.0.0.1:2379`, without TLS.
    pub plain_local_listener: bool,
}

impl Etcd {
    /// The version the recipe asks for; `None` where Debian decides it.
    #[must_use]
    pub const fn version(&self) -> Option<EtcdVersion> {
        self.source.version()
    }

    /// The series of releases that the version belongs to, which decides what options there
    /// are. Debian trixie has 3.5.
    #[must_use]
    pub fn series(&self) -> Option<Series> {
        match self.version() {
            Some(version) => Series::of(version),
            None => Some(Series::V3_5),
        }
    }

    /// Whether the recipe asks for a configuration file in which this version cannot filter peers. etcd 3.5.13 and
    /// older ignore `allowed-hostname` there, and 3.5.14 takes no list (`securityConfig` in server/embed/config.go).
    pub fn needs_flags(&self) -> bool {
        const FIRST: EtcdVersion = EtcdVersion {
            major: 3,
            minor: 5,
            patch: 15,
        };
        self.config == ConfigStyle::File && self.version().is_some_and(|version| version < FIRST)
    }

    /// The name of the container image in which etcd runs, if it does; with its tag.
    #[must_use]
    pub fn container_image(&self) -> Option<String> {
        match (self.run, self.version()) {
            (RunMode::StaticPod, Some(version)) => Some(format!("localhost/etcd:{version}")),
            (RunMode::StaticPod, None) | (RunMode::Service, _) => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunMode {
    Service,
    /// A container, from a pod's manifest that podman plays. Never with Debian's programs,
    /// which need more than themselves.
    StaticPod,
}

impl RunMode {
    pub const ALL: [Self; 2] = [Self::Service, Self::StaticPod];

    /// The name as recipes write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Service => "service",
            Self::StaticPod => "static-pod",
        }
    }
}

/// Where etcd's binaries come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "from")]
pub enum EtcdSource {
    /// Upstream's release archive; never on armhf, for which there is none.
    Release { version: EtcdVersion },
    /// Cross-compiled from the Go modules of a release.
    Build { version: EtcdVersion },
    /// Debian's etcd-server and etcd-client packages.
    Debian,
}

impl EtcdSource {
    /// The version the recipe asks for; `None` where Debian decides it.
    #[must_use]
    pub const fn version(&self) -> Option<EtcdVersion> {
        match self {
            Self::Release { version } | Self::Build { version } => Some(*version),
            Self::Debian => None,
        }
    }

    /// Which kind it is.
    #[must_use]
    pub const fn kind(&self) -> EtcdSourceKind {
        match self {
            Self::Release { .. } => EtcdSourceKind::Release,
            Self::Build { .. } => EtcdSourceKind::Build,
            Self::Debian => EtcdSourceKind::Debian,
        }
    }

    /// The name as recipes write it.
    #[must_use]
    pub const fn as_str(&self) -> &'static str {
        self.kind().as_str()
    }
}

/// Where etcd's binaries come from, whatever the version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EtcdSourceKind {
    Release,
    /// Cross-compiled from the Go modules of a release.
    Build,
    Debian,
}

impl EtcdSourceKind {
    pub const ALL: [Self; 3] = [Self::Release, Self::Build, Self::Debian];

    /// The name as recipes write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Release => "release",
            Self::Build => "build",
            Self::Debian => "debian",
        }
    }
}

/// How the etcd unit gets its configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConfigStyle {
    /// A YAML file, through `--config-file`.
    File,
    /// A file of `ETCD_*` variables, through `EnvironmentFile=`.
    Environment,
    /// Flags in the unit itself, or in the pod's manifest.
    Flags,
}

impl ConfigStyle {
    pub const ALL: [Self; 3] = [Self::File, Self::Environment, Self::Flags];

    /// The name as recipes write it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::File => "file",
            Self::Environment => "environment",
            Self::Flags => "flags",
        }
    }
}

/// etcd's tuning on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Tuning {
    /// Milliseconds between a leader's heartbeats.
    pub heartbeat_ms: u32,
    /// Milliseconds without one after which a follower stands for election: at least five
    /// heartbeats and at most 50,000 (etcd refuses to start otherwise).
    pub election_ms: u32,
    /// Committed transactions between snapshots to disk.
    pub snapshot_count: u64,
    /// Size of the database at which etcd stops accepting writes.
    pub quota: ByteSize,
    /// When old revisions are forgotten.
    pub auto_compaction: AutoCompaction,
    /// etcd's `log-level`.
    pub log_level: LogLevel,
    /// Where metrics and health are served over plain HTTP, if at all.
    pub metrics: Option<SocketAddr>,
    pub listeners: Listeners,
    /// Additional options, by the names of etcd's flags.
    pub options: BTreeMap<&'static str, OptionValue>,
    /// Environment variables of etcd's process.
    pub environment: BTreeMap<VariableName, VariableValue>,
}

/// Where etcd listens besides its usual addresses; no two of all lists clash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Listeners {
    /// For clients, over TLS.
    pub client: Vec<ListenAddress>,
    /// For members, over TLS.
    pub peer: Vec<ListenAddress>,
    /// For metrics and health, over plain HTTP.
    pub metrics: Vec<ListenAddress>,
}

/// What a member tells others to use instead of its address; empty where that will do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Advertised {
    pub client: Vec<AdvertisedUrl>,
    pub peer: Vec<AdvertisedUrl>,
}

/// etcd's `log-level`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogLevel {
    Debug,
    Info,
    Warn,
    Error,
}

impl LogLevel {
    pub const ALL: [Self; 4] = [Self::Debug, Self::Info, Self::Warn, Self::Error];

    /// The name as etcd takes it.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Debug => "debug",
            Self::Info => "info",
            Self::Warn => "warn",
            Self::Error => "error",
        }
    }
}
