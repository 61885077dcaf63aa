//! `imgbuild status`: reports a running cluster's health and recommends actions.

use super::args::{GlobalArgs, StatusArgs};
use super::operate::{self, ClusterConnection};
use super::status_text::{DAY, format_status};
use super::{outages, stage};
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::operate as messages;
use crate::terminal::Terminal;
use imgbuild_base::{Epoch, Failure, date};
use imgbuild_cluster::admin;
use imgbuild_engine::lock::Lock;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::epoch::system_time;
use imgbuild_engine::project::upkeep::MaintenanceHints;
use imgbuild_operate::advice::{Advice, ExpectedCluster, Urgency, advice, packages};
use imgbuild_operate::flaws;
use imgbuild_operate::moved_nodes::MemberLookup;
use imgbuild_operate::node::{
    FirstBoot, GenerationState, LastSnapshot, NodeState, STATES_PROTOCOL,
};
use imgbuild_operate::protection;
use imgbuild_operate::survey::{MemberRole, Survey, SurveyedMember};
use imgbuild_recipe::Recipe;
use indicatif::{ProgressBar, ProgressStyle};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Polling interval for `--watch`.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Running the checks more often would keep a small board busy.
const NODES_INTERVAL: Duration = Duration::from_secs(60);

/// Runs `imgbuild status`.
pub(crate) fn status(terminal: &Terminal, global: &GlobalArgs, args: &StatusArgs) -> Result<()> {
    let cluster = ClusterConnection::new(terminal, &args.cluster)?;
    let others: Vec<&str> = cluster.non_member_names().collect();
    let project = Project::find(&args.cluster.name)?;
    let out = args.cluster.out.clone();
    let out = out.unwrap_or_else(|| project.out_path());
    // A machine used only for monitoring may not have the lock.
    let lock = project.matching_lock().ok();
    let (upkeep, administrator_until) = (
        MaintenanceHints::of(&project),
        cluster.credentials.expires_at(),
    );
    let look = |nodes: Option<&NodeReplies>| {
        let (is_asked, none) = (nodes.is_some(), NodeReplies::new());
        let nodes = nodes.unwrap_or(&none);
        let survey = cluster.survey();
        let expected = ExpectedCluster {
            nodes,
            recipe: &args.cluster.name,
            upkeep: &upkeep,
            administrator_until,
            now: system_time(),
        };
        let mut now = check_status(&survey, &others, expected);
        outages::explain_restore(&out, &args.cluster.name, &mut now);
        if is_asked {
            now.to_do.extend(unchecked_finding(&project.recipe, nodes));
        }
        add_protection_findings(&project.recipe, nodes, &args.cluster.name, &mut now);
        add_age_findings(lock.as_ref(), global, expected, &mut now);
        add_copy_findings(&project.recipe, lock.as_ref(), &args.cluster.name, &mut now);
        let members = MemberLookup {
            addresses: &cluster.addresses,
            survey: &survey,
        };
        outages::explain_move(&project.recipe, &out, members, expected, &mut now);
        now
    };
    if args.watch {
        let latest = Mutex::new(None);
        let latest = || latest.lock().unwrap_or_else(PoisonError::into_inner);
        // In a thread of their own, because a node that is down takes long to time out.
        std::thread::scope(|scope| {
            scope.spawn(|| {
                loop {
                    let nodes = cluster.query_nodes();
                    *latest() = Some(nodes);
                    std::thread::sleep(NODES_INTERVAL);
                }
            });
            watch_status(terminal, || look(latest().as_ref()))
        });
    }
    let now = look(Some(&cluster.query_nodes()));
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

/// Returns a finding if the checks of some nodes were not run.
fn unchecked_finding(recipe: &Recipe, nodes: &NodeReplies) -> Option<messages::ToDo> {
    let with_checks = recipe.nodes.iter().filter(|node| !node.checks.is_empty());
    let mut names: Vec<&str> = with_checks.map(|node| node.name.as_str()).collect();
    names.retain(|name| !nodes.get(*name).is_some_and(Result::is_ok));
    (!names.is_empty()).then(|| messages::ToDo {
        urgent: false,
        finding: format!("the checks of {} were not run", names.join(", ")),
        remedy:
            "they need the cluster's secret, `access.deploy`, and an ssh connection to the node"
                .to_owned(),
    })
}

/// Adds findings for nodes that have less protection than the recipe requires.
fn add_protection_findings(
    recipe: &Recipe,
    nodes: &NodeReplies,
    name: &str,
    status: &mut messages::Status,
) {
    for node in &recipe.nodes {
        let Some(Ok(state)) = nodes.get(node.name.as_str()) else {
            continue;
        };
        let all = protection::advice(recipe, node, &state.protection)
            .into_iter()
            .chain(flaws::advice(recipe, node, &state.protection));
        status
            .to_do
            .extend(all.map(|advice| to_finding(advice, name)));
    }
}

/// Converts advice that uses `NAME` as a placeholder for the recipe.
fn to_finding(advice: Advice, name: &str) -> messages::ToDo {
    messages::ToDo {
        urgent: advice.urgency == Urgency::Now,
        finding: advice.finding,
        remedy: advice.remedy.replace("NAME", name),
    }
}

/// Adds the age of the packages, and findings for old packages and boot loaders.
fn add_age_findings(
    lock: Option<&Lock>,
    global: &GlobalArgs,
    expected: ExpectedCluster<'_>,
    status: &mut messages::Status,
) {
    let locked = lock.map(|lock| lock.epoch);
    status.packages_locked = packages::find_oldest(expected)
        .or(locked)
        .map(Epoch::seconds);
    let loaders = expected.nodes.iter().filter_map(|(name, state)| {
        let state = state.as_ref().ok()?;
        protection::compare_loaders(name, &state.protection, |loader| {
            loader.find_digest(lock?, state.arch, global.store.as_deref())
        })
    });
    let all = packages::check_age(expected, locked)
        .into_iter()
        .chain(loaders);
    status
        .to_do
        .extend(all.map(|advice| to_finding(advice, expected.recipe)));
}

/// Adds the files that other machines hold copies of, and findings if those need to be replaced.
fn add_copy_findings(
    recipe: &Recipe,
    lock: Option<&Lock>,
    name: &str,
    status: &mut messages::Status,
) {
    /// Warn this many days before the copies expire.
    const EXPIRY_WARNING_DAYS: u64 = 30;
    status.copies = admin::list_copies(recipe).iter().map(Into::into).collect();
    let Some(lock) = lock else { return };
    let days = recipe
        .pki
        .clients
        .iter()
        .map(|client| client.leaf.days)
        .fold(recipe.pki.leaf.days, u32::min);
    let until = lock
        .previous_certificates_start()
        .map(Epoch::seconds)
        .map(|from| from + u64::from(days) * DAY);
    status.copies_until = until.filter(|until| *until > system_time().seconds());
    if let Some(until) = status.copies_until {
        let left = (until - system_time().seconds()) / DAY;
        if left < EXPIRY_WARNING_DAYS {
            status.to_do.push(messages::ToDo {
                urgent: false,
                finding: format!(
                    "certificates copied to other machines before {} expire in {left} days",
                    date(lock.certificates_start())
                ),
                remedy: "copy the files below to machines that still have the old ones".to_owned(),
            });
        }
    }
    if lock.keys().boot.is_some_and(|key| key.unfinished) {
        status.to_do.push(messages::ToDo {
            urgent: false,
            finding: "the Secure Boot signing key is being replaced".to_owned(),
            remedy: format!("finish the replacement with `imgbuild renew {name} --boot-key`"),
        });
    }
    if let Some(next) = stage::next_ca_step(lock.keys().rotation_stage()) {
        status.to_do.push(messages::ToDo {
            urgent: false,
            finding: "the CA is being replaced".to_owned(),
            remedy: next.replace("NAME", name),
        });
    }
}

/// Each node's state as queried over ssh, by name.
type NodeReplies = BTreeMap<String, Result<NodeState, String>>;

/// Builds the status report and recommendations from a survey. `others` are the non-member nodes.
pub(super) fn check_status(
    survey: &Survey,
    others: &[&str],
    expected: ExpectedCluster<'_>,
) -> messages::Status {
    let nodes = expected.nodes;
    let to_do: Vec<messages::ToDo> = advice(survey, expected)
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
        members: survey.members.iter().map(member_message).collect(),
        others: others
            .iter()
            .map(|name| other_node_message(name, nodes))
            .collect(),
        nodes: nodes.iter().filter_map(node_message).collect(),
        alarms: alarms
            .map(|alarm| operate::alarm_message(survey, *alarm))
            .collect(),
        to_do,
        copies: Vec::new(),
        copies_until: None,
        packages_locked: None,
    }
}

fn member_message(seen: &SurveyedMember) -> messages::Member {
    let answer = seen.answer.as_ref().map(|answer| {
        let (status, connection) = (&answer.status, &answer.connection);
        messages::Answer {
            version: status.version.clone(),
            storage_version: status.storage_version.clone(),
            term: status.term,
            index: status.index,
            size: status.size,
            in_use: status.in_use,
            quota: (status.quota > 0).then_some(status.quota),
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
        Some(Err(reason)) => reason.clone(),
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
    (name, answer): (&String, &Result<NodeState, String>),
) -> Option<messages::NodeState> {
    let state = answer.as_ref().ok()?;
    let problems = state.problems.iter().map(|problem| messages::NodeProblem {
        kind: problem.kind.as_str(),
        subject: problem.subject.clone(),
        output: problem.output.clone(),
    });
    let snapshot = |last: LastSnapshot| messages::LastSnapshot {
        age: last.age,
        overdue: state.snapshots.is_overdue(last, state.uptime),
    };
    let running = state.generations.get(&state.running);
    let is_booted = running.is_some_and(|it| it.state == GenerationState::Booted);
    Some(messages::NodeState {
        node: name.clone(),
        generation: state.running,
        on_trial: state.on_trial,
        booted: (state.protocol >= STATES_PROTOCOL).then_some(is_booted),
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
