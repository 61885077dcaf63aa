//! `imgbuild status`: reports a running cluster's health and recommends actions.

use super::args::{GlobalArgs, StatusArgs};
use super::operate::{self, ClusterConnection, DIAGNOSING};
use super::status_text::format_status;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::operate as messages;
use crate::terminal::Terminal;
use imgbuild_base::{Digest, Epoch, Events, Failure, NodeName};
use imgbuild_cluster::admin;
use imgbuild_engine::preview::find_stored_layers;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::epoch::system_time;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::upkeep::MaintenanceHints;
use imgbuild_engine::resources::store_path;
use imgbuild_operate::advice::{Advice, ExpectedCluster, Urgency};
use imgbuild_operate::diagnosis::{Checks, ComparedSize, DataVerdict, Diagnosis};
use imgbuild_operate::node::{
    FirstBoot, GenerationState, LastSnapshot, NodeReplies, NodeState, QueryFailure,
};
use imgbuild_operate::patience::with_progress;
use imgbuild_operate::status::{ClusterRecords, assess_cluster};
use imgbuild_operate::survey::{MemberRole, Survey, SurveyedMember};
use indicatif::{ProgressBar, ProgressStyle};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Polling interval for `--watch`.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Running the checks more often would keep a small board busy.
const NODES_INTERVAL: Duration = Duration::from_secs(60);
/// A comparison reads the whole database of each member.
const DATA_INTERVAL: Duration = Duration::from_secs(15 * 60);

/// Runs `imgbuild status`.
pub(crate) fn status(
    terminal: &Terminal,
    global: &GlobalArgs,
    args: &StatusArgs,
    size: ComparedSize,
) -> Result<()> {
    let cluster = ClusterConnection::new(terminal, &args.cluster)?.with_listed_members();
    let others: Vec<&str> = cluster.non_member_names().collect();
    let project = Project::find(&args.cluster.name)?;
    let out = args.cluster.out.clone();
    let out = out.unwrap_or_else(|| project.out_path());
    let lock = project.matching_lock().ok();
    let records = ClusterRecords {
        recipe: &project.recipe,
        lock: lock.as_ref(),
        out: &out,
        store: global.store.as_deref(),
        addresses: &cluster.addresses,
        cas: &cluster.credentials.ca,
    };
    let upkeep = MaintenanceHints::of(&project);
    let built = find_built_layers(global, &project).unwrap_or_default();
    let describe = |diagnosis: &Diagnosis, nodes: &NodeReplies| {
        let expected = ExpectedCluster {
            nodes,
            recipe: &args.cluster.name,
            upkeep: &upkeep,
            administrator_until: cluster.credentials.expires_at(),
            now: system_time(),
            foreign_subnet: cluster.foreign_subnet.as_deref(),
            is_moving: false,
        };
        let report = assess_cluster(diagnosis, records, expected);
        let copies = admin::list_copies(&project.recipe);
        messages::Status {
            unchecked: report.unchecked.iter().map(Into::into).collect(),
            copies: copies.iter().map(Into::into).collect(),
            copies_until: report.copies_until,
            copies_last_long: report.copies_last_long,
            packages_locked: report.packages_locked.map(Epoch::seconds),
            ..status_message(&diagnosis.survey, &others, nodes, &built, report.advice)
        }
    };
    let (diagnosis, nodes) = with_progress(DIAGNOSING, &terminal.events(), || {
        let nodes = cluster.query_nodes();
        let mut diagnosis = cluster.diagnose(Checks::Writes);
        diagnosis.consider_nodes(&nodes);
        diagnosis.compare_data(&cluster.client, size);
        (diagnosis, nodes)
    });
    if args.watch {
        let latest = Mutex::new((diagnosis, nodes));
        // In a thread of their own, because a node that is down takes long to time out.
        std::thread::scope(|scope| {
            scope.spawn(|| repeat_checks(&cluster, &latest));
            watch_status(terminal, || {
                let survey = cluster.survey();
                let mut latest = latest.lock().unwrap_or_else(PoisonError::into_inner);
                latest.0.survey = survey;
                describe(&latest.0, &latest.1)
            })
        });
    }
    let now = describe(&diagnosis, &nodes);
    terminal.print_result(&format_status(&now));
    let urgent: Vec<String> = now
        .to_do
        .iter()
        .filter(|advice| advice.urgent)
        .filter_map(|advice| advice.finding.lines().next().map(str::to_owned))
        .collect();
    terminal.print_json(&Message::Status(now));
    if urgent.is_empty() {
        Ok(())
    } else {
        let why = urgent.join("; ");
        Err(Failure::Cluster.error(format!("the cluster is not healthy: {why}")))
    }
}

/// The digests of each node's shared layers.
pub(super) type BuiltLayers = BTreeMap<NodeName, Vec<Digest>>;

/// Looks up the checkout's shared layers in the store, if there is one. Nothing is built.
fn find_built_layers(global: &GlobalArgs, project: &Project) -> Option<BuiltLayers> {
    store_path(global.store.as_deref())
        .ok()
        .filter(|path| path.exists())?;
    let resources = global.resource_options().ok()?;
    let request = BuildRequest::without_secrets(project.clone(), &resources, Events::none());
    find_stored_layers(&request.ok()?).ok()
}

/// Repeats the checks that are too expensive for each round of `--watch`.
fn repeat_checks(cluster: &ClusterConnection, latest: &Mutex<(Diagnosis, NodeReplies)>) -> ! {
    let latest = || latest.lock().unwrap_or_else(PoisonError::into_inner);
    let mut compared = Instant::now();
    loop {
        std::thread::sleep(NODES_INTERVAL);
        let data = latest().0.data.clone();
        let mut diagnosis = if data == DataVerdict::Same && compared.elapsed() < DATA_INTERVAL {
            let mut diagnosis = cluster.diagnose(Checks::Writes);
            diagnosis.data = data;
            diagnosis
        } else {
            compared = Instant::now();
            cluster.diagnose(Checks::All)
        };
        let nodes = cluster.query_nodes();
        diagnosis.consider_nodes(&nodes);
        *latest() = (diagnosis, nodes);
    }
}

/// Prints changes until interrupted. On a terminal, redraws the latest state in place.
fn watch_status(terminal: &Terminal, look: impl Fn() -> messages::Status) -> ! {
    let screen = terminal.live_bars().map(|bars| {
        let bar = bars.add(ProgressBar::new_spinner());
        // The template is a constant, so it always parses.
        if let Ok(style) = ProgressStyle::with_template("{msg}") {
            bar.set_style(style);
        }
        bar
    });
    let mut last = String::new();
    loop {
        let now = look();
        let shown = format_status(&now);
        if shown != last {
            match &screen {
                Some(bar) => bar.set_message(shown.clone()),
                None => terminal.print_result(&shown),
            }
            terminal.print_json(&Message::Status(now));
            last = shown;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Converts a survey and its advice to their JSON form. `others` are the non-member nodes.
pub(super) fn status_message(
    survey: &Survey,
    others: &[&str],
    nodes: &NodeReplies,
    built: &BuiltLayers,
    advice: Vec<Advice>,
) -> messages::Status {
    let to_do: Vec<messages::ToDo> = advice
        .into_iter()
        .map(|advice| messages::ToDo {
            urgent: advice.urgency == Urgency::Now,
            finding: advice.finding,
            remedy: advice.remedy,
        })
        .collect();
    let alarms = survey.alarms.iter();
    messages::Status {
        well: !to_do.iter().any(|advice| advice.urgent),
        may_fail: survey.failure_tolerance(),
        leader: survey.leader.map(|leader| survey.name_of(leader)),
        members: survey
            .members
            .iter()
            .map(|member| member_message(member, nodes))
            .collect(),
        others: others
            .iter()
            .map(|name| other_node_message(name, nodes))
            .collect(),
        nodes: nodes
            .iter()
            .filter_map(|node| node_message(node, built))
            .collect(),
        alarms: alarms
            .map(|alarm| operate::alarm_message(survey, *alarm))
            .collect(),
        to_do,
        unchecked: Vec::new(),
        copies: Vec::new(),
        copies_until: None,
        copies_last_long: false,
        packages_locked: None,
    }
}

fn member_message(seen: &SurveyedMember, nodes: &NodeReplies) -> messages::Member {
    // etcd 3.5 does not report its quota.
    let ask_node = || Some(nodes.get(&seen.name)?.as_ref().ok()?.space.quota?.bytes);
    let answer = seen.answer.as_ref().map(|answer| {
        let (status, connection) = (&answer.status, &answer.connection);
        messages::Answer {
            version: status.version.clone(),
            storage_version: status.storage_version.clone(),
            term: status.term,
            index: status.index,
            size: status.size,
            in_use: status.in_use,
            quota: (status.quota > 0).then_some(status.quota).or_else(ask_node),
            certificate_until: connection.certificate_until.map(Epoch::seconds),
            clock_ahead: answer.clock_ahead,
        }
    });
    messages::Member {
        node: seen.name.clone(),
        id: seen.id().map(|id| id.to_string()),
        endpoint: seen.endpoint.as_ref().map(ToString::to_string),
        state: match (&answer, seen.role()) {
            (Err(reason), _) => (*reason).clone(),
            (Ok(_), role) => role.map_or("", MemberRole::as_str).to_owned(),
        },
        answer: answer.ok(),
    }
}

fn other_node_message(name: &str, nodes: &NodeReplies) -> messages::OtherNode {
    let state = match nodes.get(name) {
        None => "not queried".to_owned(),
        Some(Err(reason)) => reason.to_string(),
        Some(Ok(state)) if state.failed.is_empty() => "running".to_owned(),
        Some(Ok(state)) => {
            let units: Vec<&str> = state.failed.iter().map(String::as_str).collect();
            format!("{} failed", units.join(" and "))
        }
    };
    messages::OtherNode {
        node: name.to_owned(),
        state,
    }
}

fn node_message(
    (name, answer): (&String, &Result<NodeState, QueryFailure>),
    built: &BuiltLayers,
) -> Option<messages::NodeState> {
    let state = answer.as_ref().ok()?;
    let problems = state.problems.iter().map(|problem| messages::NodeProblem {
        kind: problem.kind.as_str(),
        subject: problem.subject.clone(),
        output: problem.output.clone(),
    });
    let snapshot = |last: LastSnapshot| messages::LastSnapshot {
        age: last.age,
        overdue: state.snapshots.is_overdue(last),
    };
    let running = state.generations.get(&state.running);
    let is_booted = running.is_some_and(|it| it.state == GenerationState::Booted);
    let layers = running
        .map(|node| node.shared_layers())
        .filter(|layers| !layers.is_empty());
    let expected = built.iter().find(|(node, _)| node.as_str() == name);
    Some(messages::NodeState {
        node: name.clone(),
        shared_layers: layers.as_ref().map(|layers| {
            let digests: String = layers.iter().map(ToString::to_string).collect();
            Digest::of(digests.as_bytes()).short()
        }),
        layers_of_checkout: layers.zip(expected).map(|(own, (_, built))| own == *built),
        generation: state.running,
        on_trial: state.on_trial,
        booted: (!state.is_outdated()).then_some(is_booted),
        fallback: running.and_then(|it| it.fallback),
        waits_for_peers: state.first_boot == Some(FirstBoot::WaitingForPeers),
        next_generation: state.next_to_boot(),
        given_up: state.failed_trials().collect(),
        kernel: state.kernel.clone(),
        packages_locked: state.packages_locked.map(Epoch::seconds),
        certificates_until: state.certificates_until.map(Epoch::seconds),
        secure_boot: state.protection.verified_by(),
        encrypt: state.protection.encryption.as_str(),
        uptime: state.uptime,
        memory: state.memory.0,
        memory_available: state.memory.1,
        disk: state.state.0,
        disk_free: state.state.1,
        written: state.written,
        data_disks: state.data_disks.iter().map(Into::into).collect(),
        local_snapshot: state.snapshots.local.map(snapshot),
        off_site_snapshot: state.snapshots.off_site.map(snapshot),
        failed: state.failed.iter().cloned().collect(),
        problems: problems.collect(),
        data_in_ram: state.data_in_ram.iter().map(Into::into).collect(),
    })
}
