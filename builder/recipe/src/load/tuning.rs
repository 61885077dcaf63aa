//! Reads the tuning keys of `[etcd]` and `[node.etcd]`.

use super::listeners::{self, NodeIdentity, UrlPatterns};
use super::options;
use crate::checker::{Located, Reported, Table, error_at};
use crate::etcd_options::OptionValue;
use crate::keys::etcd as keys;
use crate::keys::texts::ListenSetting;
use crate::resolved::{AdvertisedUrls, Board, Etcd, Tuning, Warning};
use crate::values::AutoCompaction;
use imgbuild_base::{Arch, ByteSize};
use std::collections::BTreeMap;

/// Tuning defaults, and the constraints that tuning must satisfy.
pub(super) struct TuningDefaults {
    heartbeat_ms: u32,
    arch: Option<Arch>,
    etcd: options::OptionsVersion,
    plain_local_listener: bool,
    is_taking_over: bool,
}

impl TuningDefaults {
    /// Returns the defaults for `[etcd]`, assuming a virtual machine if the board is unknown.
    pub(super) fn of(
        table: &Table<'_>,
        board: Option<Board>,
        arch: Option<Arch>,
        etcd: Option<&Etcd>,
        is_taking_over: bool,
    ) -> Result<Self, Reported> {
        let heartbeat = table.default_by(&keys::HEARTBEAT_MS, board.unwrap_or(Board::Vm))?;
        Ok(Self {
            heartbeat_ms: heartbeat.value,
            arch,
            is_taking_over,
            etcd: options::OptionsVersion::of(etcd),
            plain_local_listener: etcd.is_some_and(|etcd| etcd.plain_local_listener),
        })
    }

    /// Returns the defaults for a node that runs `etcd`.
    pub(super) fn with_etcd(&self, etcd: Option<&Etcd>) -> Self {
        Self {
            etcd: options::OptionsVersion::of(etcd),
            plain_local_listener: etcd.is_some_and(|etcd| etcd.plain_local_listener),
            ..*self
        }
    }
}

/// The `[etcd]` settings that nodes inherit.
pub(super) struct ClusterTuning {
    tuning: Tuning,
    advertised: UrlPatterns,
}

pub(super) fn read(
    table: &Table<'_>,
    defaults: &TuningDefaults,
) -> Result<ClusterTuning, Reported> {
    let advertised = listeners::read_patterns(table);
    let options = options::read(table, defaults.etcd, BTreeMap::new());
    Ok(ClusterTuning {
        tuning: read_tuning(table, None, defaults, options)?,
        advertised: advertised?,
    })
}

pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&ClusterTuning, Reported>,
    defaults: &TuningDefaults,
    node: Result<NodeIdentity<'_>, Reported>,
) -> Result<(Tuning, AdvertisedUrls), Reported> {
    let advertised = listeners::read_patterns(table);
    let inherited = cluster.map(|cluster| &cluster.tuning);
    let shared = inherited.map(|tuning| tuning.options.clone());
    let options = options::read(table, defaults.etcd, shared.unwrap_or_default());
    let options = options.and_then(|all| options::check_inherited(table, defaults.etcd, all));
    let tuning = read_tuning(table, Some(inherited), defaults, options)?;
    let patterns = advertised?.with_inherited(&cluster?.advertised);
    Ok((tuning, patterns.expand(table, node?)?))
}

/// Listeners, timing and variables are merged with the `cluster`'s. The other keys replace its values.
fn read_tuning(
    own: &Table<'_>,
    cluster: Option<Result<&Tuning, Reported>>,
    defaults: &TuningDefaults,
    options: Result<BTreeMap<&'static str, OptionValue>, Reported>,
) -> Result<Tuning, Reported> {
    let table = &own.with_parent(cluster.transpose());
    let cluster = cluster.and_then(Result::ok);
    let shared = cluster.map(|tuning| &tuning.listeners);
    let listeners = listeners::read(own, shared, defaults.plain_local_listener);
    let variables = cluster.map(|tuning| tuning.environment.clone());
    let environment = options::read_environment(own, variables.unwrap_or_default());
    let heartbeat_ms = cluster.map_or(defaults.heartbeat_ms, |tuning| tuning.heartbeat_ms);
    let pace = read_raft_timing(own, cluster, heartbeat_ms);
    let snapshot_count = table.get_optional(&keys::SNAPSHOT_COUNT);
    let auto_compaction = table.get(&keys::AUTO_COMPACTION).map(|found| {
        // The leader compacts for all members.
        let is_off = defaults.is_taking_over && !found.written;
        if is_off {
            AutoCompaction::Off
        } else {
            found.value
        }
    });
    let log_level = table.get(&keys::LOG_LEVEL);
    let metrics = table
        .get(&keys::METRICS)
        .and_then(|found| check_metrics(table, found));
    let quota = read_quota(table, defaults.arch);
    table.require_valid_parent()?;
    let (heartbeat_ms, election_ms) = pace?;
    let tuning = Tuning {
        heartbeat_ms,
        election_ms,
        snapshot_count: snapshot_count?.map(|found| found.value),
        quota: quota?,
        auto_compaction: auto_compaction?,
        log_level: log_level?.value,
        metrics: metrics?.0,
        listeners: listeners?,
        options: options?,
        environment: environment?,
    };
    check_metrics_listeners(own, &tuning)?;
    Ok(tuning)
}

/// Checks that the `metrics` address does not conflict with another listener.
fn check_metrics_listeners(table: &Table<'_>, tuning: &Tuning) -> Result<(), Reported> {
    let Some(metrics) = tuning.metrics else {
        return Ok(());
    };
    let listeners = &tuning.listeners;
    let all = [&listeners.client, &listeners.peer, &listeners.metrics];
    match all
        .into_iter()
        .flatten()
        .find(|at| at.conflicts_with(metrics))
    {
        None => Ok(()),
        Some(at) => Err(table.checker().report(
            error_at(
                table.span(),
                format!(
                    "`{}`: {at} is already used for metrics ({metrics})",
                    table.key_path(&keys::METRICS)
                ),
            )
            .label("port used twice")
            .help("choose another port, or metrics = \"off\""),
        )),
    }
}

/// Reads the heartbeat interval and the election timeout, which defaults to ten heartbeats.
fn read_raft_timing(
    table: &Table<'_>,
    cluster: Option<&Tuning>,
    default_heartbeat: u32,
) -> Result<(u32, u32), Reported> {
    let heartbeat = table.get_optional(&keys::HEARTBEAT_MS);
    let election = table.get_optional(&keys::ELECTION_MS);
    let (heartbeat, election) = (heartbeat?, election?);
    let pace = heartbeat
        .as_ref()
        .map_or(default_heartbeat, |found| found.value);
    let patience = match (&election, cluster) {
        (Some(found), _) => found.value,
        (None, Some(cluster)) if heartbeat.is_none() => cluster.election_ms,
        (None, _) => (pace * 10).min(50_000),
    };
    let Some(wrong) = election.as_ref().or(heartbeat.as_ref()) else {
        return Ok((pace, patience));
    };
    if patience >= pace * 5 {
        return Ok((pace, patience));
    }
    let message = format!(
        "`{}`: {patience} ms is less than five heartbeats of {pace} ms, so etcd would refuse to \
         start",
        table.key_path(&keys::ELECTION_MS)
    );
    Err(table.checker().report(
        error_at(wrong.span.clone(), message)
            .label(format!("expected at least {}", pace * 5))
            .help(format!(
                "the usual value is ten heartbeats: election_ms = {}",
                pace * 10
            )),
    ))
}

fn read_quota(table: &Table<'_>, arch: Option<Arch>) -> Result<Option<ByteSize>, Reported> {
    const SMALLEST: ByteSize = ByteSize::mib(16);
    /// Earlier versions accepted this much on armhf.
    const TOLERATED_32: ByteSize = ByteSize::mib(1024);
    let Some(quota) = table.get_optional(&keys::QUOTA)? else {
        return Ok(None);
    };
    let (message, help) = if quota.value < SMALLEST {
        ("is too small to be useful", "expected at least 16 MiB")
    } else if arch != Some(Arch::Armhf) || quota.value <= Tuning::LARGEST_QUOTA_32 {
        return Ok(Some(quota.value));
    } else if quota.value <= TOLERATED_32 {
        table.checker().warn(Warning::LoweredQuota {
            quota: quota.value,
            used: Tuning::LARGEST_QUOTA_32,
        });
        return Ok(Some(Tuning::LARGEST_QUOTA_32));
    } else {
        (
            "is more than a 32-bit etcd can map into its address space",
            "expected at most 930 MiB on armhf",
        )
    };
    let message = format!(
        "`{}`: {} {message}",
        table.key_path(&keys::QUOTA),
        quota.value
    );
    Err(table.checker().report(
        error_at(quota.span.clone(), message)
            .label(help)
            .help("remove it to let each node choose a quota that fits"),
    ))
}

fn check_metrics(
    table: &Table<'_>,
    found: Located<ListenSetting>,
) -> Result<ListenSetting, Reported> {
    match found.value.0 {
        Some(at) if matches!(at.port(), 0 | 2379 | 2380) => {
            let message = format!(
                "`{}`: port {} is already in use",
                table.key_path(&keys::METRICS),
                at.port()
            );
            Err(table.checker().report(
                error_at(found.span.clone(), message)
                    .label("2379 is for clients, 2380 for peers")
                    .help("the usual port is 2381: \"127.0.0.1:2381\""),
            ))
        }
        _ => Ok(found.value),
    }
}
