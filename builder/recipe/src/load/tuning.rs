//! Reads the tuning keys of `[etcd]` and `[node.etcd]`.

use super::listeners::{self, NodeIdentity, UrlPatterns};
use super::options;
use crate::checker::{Located, Reported, Table, error_at};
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
}

impl TuningDefaults {
    /// Returns the defaults for `[etcd]`, assuming a virtual machine if the board is unknown.
    pub(super) fn of(
        table: &Table<'_>,
        board: Option<Board>,
        arch: Option<Arch>,
        etcd: Option<&Etcd>,
    ) -> Result<Self, Reported> {
        let heartbeat = table.default_by(&keys::HEARTBEAT_MS, board.unwrap_or(Board::Vm))?;
        Ok(Self {
            heartbeat_ms: heartbeat.value,
            arch,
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
    is_taking_over: bool,
) -> Result<ClusterTuning, Reported> {
    let snapshot_count = table.get_optional(&keys::SNAPSHOT_COUNT);
    let auto_compaction = match table.span_of(&keys::AUTO_COMPACTION) {
        // The leader compacts for all members.
        None if is_taking_over => table
            .get(&keys::AUTO_COMPACTION)
            .map(|_| AutoCompaction::Off),
        _ => table.get(&keys::AUTO_COMPACTION).map(|found| found.value),
    };
    let log_level = table.get(&keys::LOG_LEVEL);
    let metrics = table
        .get(&keys::METRICS)
        .and_then(|found| check_metrics(table, found));
    let pace = read_raft_timing(table, None, defaults.heartbeat_ms);
    let quota = read_quota(table, defaults.arch);
    let listeners = listeners::read(table, None, defaults.plain_local_listener);
    let advertised = listeners::read_patterns(table);
    let options = options::read(table, defaults.etcd, BTreeMap::new());
    let environment = options::read_environment(table, BTreeMap::new());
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
    let advertised = advertised?;
    check_metrics_listeners(table, &tuning)?;
    Ok(ClusterTuning { tuning, advertised })
}

/// Reads a node's tuning, falling back to the cluster's.
pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&ClusterTuning, Reported>,
    defaults: &TuningDefaults,
    node: Result<NodeIdentity<'_>, Reported>,
) -> Result<(Tuning, AdvertisedUrls), Reported> {
    let advertised = listeners::read_patterns(table);
    let inherited = cluster.map(|cluster| &cluster.tuning);
    let listeners = listeners::read(
        table,
        inherited.ok().map(|tuning| &tuning.listeners),
        defaults.plain_local_listener,
    );
    let shared = inherited.map(|tuning| tuning.options.clone());
    let options = options::read(table, defaults.etcd, shared.unwrap_or_default());
    let options = options.and_then(|all| options::check_inherited(table, defaults.etcd, all));
    let variables = inherited.map(|tuning| tuning.environment.clone());
    let environment = options::read_environment(table, variables.unwrap_or_default());
    let snapshot_count = table.get_optional(&keys::SNAPSHOT_COUNT);
    let auto_compaction = table.get_optional(&keys::AUTO_COMPACTION);
    let log_level = table.get_optional(&keys::LOG_LEVEL);
    let metrics = table
        .get_optional(&keys::METRICS)
        .and_then(|found| found.map(|found| check_metrics(table, found)).transpose());
    let pace = read_raft_timing(
        table,
        inherited.ok(),
        inherited.map_or(defaults.heartbeat_ms, |tuning| tuning.heartbeat_ms),
    );
    let quota = read_quota(table, defaults.arch);
    let (patterns, cluster) = (&cluster?.advertised, inherited?);
    let (heartbeat_ms, election_ms) = pace?;
    let tuning = Tuning {
        heartbeat_ms,
        election_ms,
        snapshot_count: snapshot_count?
            .map(|found| found.value)
            .or(cluster.snapshot_count),
        quota: quota?.or(cluster.quota),
        auto_compaction: auto_compaction?.map_or(cluster.auto_compaction, |found| found.value),
        log_level: log_level?.map_or(cluster.log_level, |found| found.value),
        metrics: metrics?.map_or(cluster.metrics, |listen| listen.0),
        listeners: listeners?,
        options: options?,
        environment: environment?,
    };
    check_metrics_listeners(table, &tuning)?;
    let advertised = advertised?.with_inherited(patterns).expand(table, node?)?;
    Ok((tuning, advertised))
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
