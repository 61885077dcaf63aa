//! Keys of `[etcd]` and `[node.etcd]`.

pub(crate) mod role;
pub(crate) mod user;

use super::forms::{
    ADDRESS_PORT, ADVERTISED, COMPACTION, LISTEN, PATH, SIZE, VARIABLE, VARIABLE_VALUE,
    VERSION as VERSION_FORM,
};
use crate::checker::{
    BooleanForm, IntegerRange, Key, ListOf, Located, LocatedPair, OneOf, Optional, OptionsKey,
    RepeatedSection, Required, TablesKey,
};
use crate::keys::texts::{AbsolutePath, ListenSetting};
use crate::language::{
    DefaultPerWord, DefaultSpec, EtcdOptions, MapSection, OptionalDefaultPerWord, Section,
};
use crate::resolved::{Board, ConfigStyle, EtcdSourceKind, LogLevel, RunMode};
use crate::values::{
    AutoCompaction, EtcdRequirement, ListenAddress, UrlPattern, VariableName, VariableValue,
};
use imgbuild_base::{Arch, ByteSize};

/// Hint for a misplaced `etcd = false`, `enabled = false` or similar.
pub(crate) const WITHOUT: &str = "for a recipe without etcd, set `etcd = false` in [cluster]; for a node that \
                                  only uses the cluster, set `member = false`";

pub(crate) static ETCD: Section = Section {
    name: "etcd",
    doc: "etcd's version and settings.",
    overrides: None,
    own: &[
        &SOURCE.spec,
        &VERSION.spec,
        &BIN_DIR.spec,
        &DATA_DIR.spec,
        &WAL_DIR.spec,
        &RUN.spec,
        &CONFIG.spec,
        &CONFIG_PATH.spec,
        &INSECURE_LOCAL_LISTENER.spec,
        &HEARTBEAT_MS.spec,
        &ELECTION_MS.spec,
        &SNAPSHOT_COUNT.spec,
        &QUOTA.spec,
        &AUTO_COMPACTION.spec,
        &LOG_LEVEL.spec,
        &METRICS.spec,
        &CLIENT_LISTENERS.spec,
        &PEER_LISTENERS.spec,
        &METRICS_LISTENERS.spec,
        &ADVERTISE_CLIENT.spec,
        &ADVERTISE_PEER.spec,
        &OPTIONS.spec,
        &ENVIRONMENT.spec,
        &ROLE.spec,
        &USER.spec,
    ],
};

pub(crate) static NODE_ETCD: Section = Section {
    name: "node.etcd",
    doc: "Overrides the etcd settings for this node. If the node sets its own `source`, `run` or \
          `config`, the keys that are incompatible with it (`version`, `bin_dir`, `config`, \
          `config_path`) are not inherited from `[etcd]`; the defaults apply instead.",
    overrides: Some(&ETCD),
    own: &[],
};

pub(crate) static SOURCE: Key<EtcdSourceKind, DefaultPerWord<Arch>> = Key::dependent_default(
    "source",
    &OneOf::NEW,
    &DefaultPerWord(|arch| match arch {
        Arch::Amd64 | Arch::Arm64 => "\"release\"",
        Arch::Armhf => "\"build\"",
    }),
    "Where the binaries come from. If any member is armhf, its default applies to all nodes.",
)
.public();

pub(crate) static VERSION: Key<EtcdRequirement, Required> = Key::default(
    "version",
    &VERSION_FORM,
    "\"3.6\"",
    "A series of etcd, in which the lock pins a release and `lock --all` takes the newest, or one release such as \
     `3.6.18`. Not allowed with `source = \"debian\"`, where the suite determines it.",
).public();

pub(crate) static BIN_DIR: Key<AbsolutePath, DefaultPerWord<EtcdSourceKind>> =
    Key::dependent_default(
        "bin_dir",
        &PATH,
        &DefaultPerWord(|source| match source {
            EtcdSourceKind::Release | EtcdSourceKind::Build => "\"/usr/local/bin\"",
            EtcdSourceKind::Debian => "\"/usr/bin\"",
        }),
        "Directory of the binaries etcd, etcdctl and etcdutl.",
    )
    .public();

pub(crate) static DATA_DIR: Key<AbsolutePath, Required> = Key::default(
    "data_dir",
    &PATH,
    "\"/var/lib/etcd\"",
    "etcd's data directory. Must be below /var, because everything else is lost on reboot.",
);

pub(crate) static WAL_DIR: Key<AbsolutePath, Optional> = Key::optional(
    "wal_dir",
    &PATH,
    "in the data directory",
    "Directory of etcd's write-ahead log, below /var.",
)
.aliases(&["wal"]);

pub(crate) static RUN: Key<RunMode, Required> =
    Key::default("run", &OneOf::NEW, "\"service\"", "How etcd is run.")
        .aliases(&["runtime", "how"])
        .public();

pub(crate) static CONFIG: Key<ConfigStyle, DefaultPerWord<RunMode>> = Key::dependent_default(
    "config",
    &OneOf::NEW,
    &DefaultPerWord(|run| match run {
        RunMode::Service => "\"file\"",
        RunMode::StaticPod => "\"flags\"",
    }),
    "How etcd gets its configuration.",
);

pub(crate) static CONFIG_PATH: Key<AbsolutePath, OptionalDefaultPerWord<ConfigStyle>> =
    Key::optional_dependent_default(
        "config_path",
        &PATH,
        &OptionalDefaultPerWord(|style| match style {
            ConfigStyle::File => Some("\"/etc/etcd/etcd.conf.yml\""),
            ConfigStyle::Environment => Some("\"/etc/etcd/etcd.conf\""),
            ConfigStyle::Flags => None,
        }),
        "The path of the configuration file. Not allowed with `config = \"flags\"`.",
    )
    .aliases(&["config_file"]);

pub(crate) static INSECURE_LOCAL_LISTENER: Key<bool, Required> = Key::default(
    "insecure_local_listener",
    &BooleanForm,
    "false",
    "Also serve clients without TLS on http://127.0.0.1:2379. Every process on the node can then \
     read and write all data.",
)
.aliases(&["plain_local_listener"]);

pub(crate) static HEARTBEAT_MS: Key<u32, DefaultPerWord<Board>> = Key::dependent_default(
    "heartbeat_ms",
    &IntegerRange(1, 10_000),
    &DefaultPerWord(|board| match board {
        Board::Vm => "100",
        Board::RaspberryPi => "500",
    }),
    "Milliseconds between the leader's heartbeats. If any member is a Raspberry Pi, whose card stalls \
     occasionally, its default applies to all.",
)
.aliases(&["heartbeat", "heartbeat_interval"]);

pub(crate) static ELECTION_MS: Key<u32, Optional> = Key::optional(
    "election_ms",
    &IntegerRange(5, 50_000),
    "ten heartbeats",
    "Milliseconds without a heartbeat after which a node starts an election: at least five heartbeats.",
)
.aliases(&["election", "election_timeout"]);

pub(crate) static SNAPSHOT_COUNT: Key<u64, Optional> = Key::optional(
    "snapshot_count",
    &IntegerRange(1, 10_000_000),
    "what fits the node's disk and memory, up to 10000",
    "Transactions between snapshots of the log to disk.",
);

pub(crate) static QUOTA: Key<ByteSize, Optional> = Key::optional(
    "quota",
    &SIZE,
    "what fits the node's disk and memory, up to 2G, or 512M if any member is armhf",
    "Size of the database at which etcd stops accepting writes. If any member is armhf, at most 930M: \
     its address space is too small to defragment more. A value up to 1G is lowered to that, with a warning.",
)
.aliases(&["quota_backend_bytes", "quota_bytes"]);

pub(crate) static AUTO_COMPACTION: Key<AutoCompaction, Required> = Key::default(
    "auto_compaction",
    &COMPACTION,
    "\"8h\"",
    "When old revisions are compacted: `off`, by age as in `8h` or `30m`, or by number as in \
     `1000 revisions`. Unless it is `off`, members compact sooner if they need the space.",
)
.aliases(&["auto_compaction_retention", "compaction"]);

pub(crate) static LOG_LEVEL: Key<LogLevel, Required> =
    Key::default("log_level", &OneOf::NEW, "\"info\"", "etcd's log level.");

pub(crate) static METRICS: Key<ListenSetting, Required> = Key::default(
    "metrics",
    &LISTEN,
    "\"127.0.0.1:2381\"",
    "Where metrics and health are served over plain HTTP, or `off`.",
)
.aliases(&["listen_metrics_urls", "metrics_listen"]);

/// A key whose value is a list of listen addresses.
pub(crate) type ListenerKeys = Key<Vec<Located<ListenAddress>>, Required>;

pub(crate) static CLIENT_LISTENERS: ListenerKeys = Key::default(
    "client_listeners",
    &ListOf(&ADDRESS_PORT),
    "[]",
    "Additional addresses on which to serve clients over TLS, besides the node's address and 127.0.0.1 \
     on port 2379. A wildcard address (`0.0.0.0:2379`, `[::]:2379`) replaces these.",
)
.aliases(&["listen_client_urls", "client_listen", "listen"]);

pub(crate) static PEER_LISTENERS: ListenerKeys = Key::default(
    "peer_listeners",
    &ListOf(&ADDRESS_PORT),
    "[]",
    "Additional addresses on which to serve peers, besides the node's address on port 2380. A wildcard \
     address replaces it.",
)
.aliases(&["listen_peer_urls", "peer_listen"]);

pub(crate) static METRICS_LISTENERS: ListenerKeys = Key::default(
    "metrics_listeners",
    &ListOf(&ADDRESS_PORT),
    "[]",
    "Additional addresses on which to serve metrics and health over plain HTTP, besides `metrics`.",
);

pub(crate) static ADVERTISE_CLIENT: Key<Vec<Located<UrlPattern>>, Optional> = Key::optional(
    "advertise_client",
    &ListOf(&ADVERTISED),
    "the node's address, port 2379",
    "The URLs advertised to clients. `{name}`, `{hostname}` and `{address}` expand to the node's \
     values; a name or address in them is added to its certificates.",
)
.aliases(&["advertise_client_urls"]);

pub(crate) static ADVERTISE_PEER: Key<Vec<Located<UrlPattern>>, Optional> = Key::optional(
    "advertise_peer",
    &ListOf(&ADVERTISED),
    "the node's address, port 2380",
    "The URLs advertised to other members, with the same placeholders.",
)
.aliases(&["initial_advertise_peer_urls", "advertise_peer_urls"]);

pub(crate) static OPTIONS: OptionsKey = OptionsKey::new(
    "options",
    &EtcdOptions {
        doc: "Additional etcd options, named like its flags without the leading dashes, as in \
              `max-request-bytes = 4194304`. The selected etcd version must support them.",
    },
    DefaultSpec::Depends("none"),
    "Additional etcd options.",
)
.aliases(&["flags", "args", "extra_args", "option"]);

pub(crate) static ENVIRONMENT: Key<Vec<LocatedPair<VariableName, VariableValue>>, Optional> =
    Key::optional(
        "environment",
        &MapSection {
            doc: "Environment variables for etcd, such as those of the Go runtime: `GOMEMLIMIT = \
                  \"200MiB\"`, `GOGC = \"50\"`. For etcd's own variables (ETCD_*), use the keys of \
                  `[etcd]` and `[etcd.options]`.",
            names: &VARIABLE,
            values: &VARIABLE_VALUE,
        },
        "none",
        "Environment variables for etcd.",
    )
    .aliases(&["env"]);

/// The reason that users and roles cannot be set per node.
const USERS_ARE_SHARED: &str = "users and roles are part of the data, which all members have";

pub(crate) static ROLE: TablesKey = TablesKey::new(
    "role",
    &RepeatedSection(&role::ROLE),
    DefaultSpec::Depends("none"),
    "etcd's roles: permissions for keys.",
)
.cluster_only(USERS_ARE_SHARED)
.aliases(&["roles"]);

pub(crate) static USER: TablesKey = TablesKey::new(
    "user",
    &RepeatedSection(&user::USER),
    DefaultSpec::Depends("none: every client certificate has full access"),
    "etcd's users and their roles.",
)
.cluster_only(USERS_ARE_SHARED)
.aliases(&["users"]);
