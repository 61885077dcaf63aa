//! Asks the nodes' agents and the members whether the cluster is healthy, as `deploy` and `status` do.

use super::states;
use crate::failure::Result;
use crate::interrupt;
use imgbuild_engine::built::BuildOutput;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_lab::{AgentQuery, BootPhase, Lab, NodeStatus};
use imgbuild_operate::advice::{Advice, check_file_systems};
use imgbuild_operate::api::{Credentials, EtcdClient};
use imgbuild_operate::cluster_access::ClusterAccess;
use imgbuild_operate::diagnosis::{Checks, diagnose};
use imgbuild_operate::node::data_loss;
use imgbuild_operate::node::{
    DataInRam, NodeError, NodeProblem, NodeState, ProblemKind, RemoteNode,
};
use imgbuild_operate::rollout::SETTLE_TIME;
use imgbuild_recipe::resolved::Node;
use std::time::{Duration, Instant};

/// Each query takes processor time from the nodes that are still starting.
const QUERY_INTERVAL: Duration = Duration::from_secs(10);
/// Time for an agent to answer, and again for each of its checks.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(90);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HealthVerdict {
    Unhealthy,
    /// The first good answer. A service that crashes soon after its start passes only that one.
    Settling,
    Healthy,
}

/// The way to a node's agent.
enum AgentRoute<'a> {
    /// The serial port of a virtual machine.
    Port,
    Ssh(RemoteNode<'a>),
    /// A Raspberry Pi without `access.deploy` only reports on its console.
    None,
}

pub(super) struct HealthMonitor<'a> {
    request: &'a BuildRequest,
    /// Only if a node is reached over ssh.
    access: Option<ClusterAccess>,
    /// `None` without members.
    client: Option<EtcdClient>,
    verdict: HealthVerdict,
    next_query: Instant,
    /// The latest answers, with their nodes' names.
    problems: Vec<(&'a str, NodeProblem)>,
}

impl<'a> HealthMonitor<'a> {
    pub(super) fn new(request: &'a BuildRequest, built: &BuildOutput, lab: &Lab) -> Result<Self> {
        let mut boards = request.nodes();
        boards.retain(|node| !lab.can_query_agent(node.name.as_str()));
        for node in &boards {
            if !node.access.deploy && !node.checks.is_empty() {
                request.events.warn(format!(
                    "the checks of {} will not run: on a Raspberry Pi, they need `deploy = true` in [access]",
                    node.name
                ));
            }
        }
        let needs_ssh = boards.iter().any(|node| node.access.deploy);
        let client = if request.project.recipe.members().next().is_some() {
            Some(EtcdClient::new(&Credentials::read(&built.admin)?)?)
        } else {
            None
        };
        Ok(Self {
            request,
            client,
            access: needs_ssh
                .then(|| ClusterAccess::open(request))
                .transpose()?,
            verdict: HealthVerdict::Unhealthy,
            next_query: Instant::now(),
            problems: Vec::new(),
        })
    }

    /// Queries the nodes if all have started and a query is due, and notes each new problem.
    pub(super) fn poll(&mut self, lab: &mut Lab, status: &[NodeStatus]) -> HealthVerdict {
        if !status.iter().all(has_started) {
            self.verdict = HealthVerdict::Unhealthy;
        } else if Instant::now() >= self.next_query {
            let mut problems = Vec::new();
            for (node, status) in self.pair_nodes(status) {
                let found = self.find_problems(lab, node, status).into_iter();
                problems.extend(found.map(|problem| (node.name.as_str(), problem)));
            }
            if problems.is_empty() && self.verdict != HealthVerdict::Unhealthy {
                problems = self.find_faults(lab, status);
            }
            // The interrupt has cut the answers short, and the earlier ones say more.
            if interrupt::is_pending() {
                return HealthVerdict::Unhealthy;
            }
            self.note_new_problems(&problems);
            let pause;
            (self.verdict, pause) = match (problems.is_empty(), self.verdict) {
                (false, _) => (HealthVerdict::Unhealthy, QUERY_INTERVAL),
                (true, HealthVerdict::Unhealthy) => (HealthVerdict::Settling, SETTLE_TIME),
                (true, _) => (HealthVerdict::Healthy, QUERY_INTERVAL),
            };
            self.next_query = Instant::now() + pause;
            self.problems = problems;
        }
        self.verdict
    }

    /// Describes why the cluster is not healthy, with the last lines of each failing unit and check.
    pub(super) fn describe_problems(&self, status: &[NodeStatus]) -> String {
        if self.problems.is_empty() || !status.iter().all(has_started) {
            return states::format_inline(status);
        }
        let lines = self.problems.iter();
        let lines = lines.map(|(node, problem)| format!("{node}: {}", problem.with_output()));
        lines.collect::<Vec<_>>().join("\n")
    }

    /// Warns about the data in RAM of each node that is running.
    pub(super) fn warn_about_data(&self, lab: &mut Lab, status: &[NodeStatus]) {
        let disposable = &self.request.project.recipe.disposable;
        for (node, status) in self.pair_nodes(status) {
            if !has_started(status) || status.cut || interrupt::is_pending() {
                continue;
            }
            let answer = match self.find_route(lab, node) {
                AgentRoute::Port => {
                    let input = DataInRam::format_request(disposable);
                    query_over_port(lab, node, DataInRam::ACTION, &input)
                        .map(|text| DataInRam::parse_list(&text))
                }
                AgentRoute::Ssh(remote) => remote
                    .find_data_in_ram(disposable)
                    .map_err(|error| error.reason()),
                AgentRoute::None => continue,
            };
            let answer = answer.as_deref().map_err(String::clone);
            data_loss::warn_about_answer(node.name.as_str(), answer, &self.request.events);
        }
    }

    fn pair_nodes<'s>(&self, status: &'s [NodeStatus]) -> Vec<(&'a Node, &'s NodeStatus)> {
        let nodes = &self.request.project.recipe.nodes;
        let pair = |status: &'s NodeStatus| {
            Some((nodes.iter().find(|node| node.name == status.name)?, status))
        };
        status.iter().filter_map(pair).collect()
    }

    fn find_route<'s>(&'s self, lab: &Lab, node: &'s Node) -> AgentRoute<'s> {
        let name = node.name.as_str();
        if lab.can_query_agent(name) {
            return AgentRoute::Port;
        }
        let access = self.access.as_ref().filter(|_| node.access.deploy);
        let remote = access.and_then(|access| access.find_node(name).ok());
        remote.map_or(AgentRoute::None, AgentRoute::Ssh)
    }

    fn find_problems(&self, lab: &mut Lab, node: &Node, status: &NodeStatus) -> Vec<NodeProblem> {
        let answer = match self.find_route(lab, node) {
            AgentRoute::Port => query_over_port(lab, node, "problems", "")
                .map(|text| NodeProblem::parse_list(&text)),
            AgentRoute::Ssh(remote) => remote.problems().map_err(|error: NodeError| error.reason()),
            AgentRoute::None => Ok(read_console_problems(status)),
        };
        let mut problems = answer.unwrap_or_else(|why| {
            vec![NodeProblem::new(
                ProblemKind::Unchecked,
                format!("cannot query its health: {why}"),
            )]
        });
        problems.retain(|problem| problem.kind != ProblemKind::Unfinished);
        problems
    }

    /// Returns the faults of the cluster as a whole, and the file systems that are full.
    fn find_faults(&self, lab: &mut Lab, status: &[NodeStatus]) -> Vec<(&'a str, NodeProblem)> {
        let mut found = Vec::new();
        if let Some(client) = &self.client {
            let diagnosis = diagnose(
                client,
                &states::local_addresses(status).members,
                Checks::All,
            );
            let faults = diagnosis.list_faults().into_iter();
            found.extend(faults.map(|fault| ("etcd", fault.to_string())));
        }
        for (node, _) in self.pair_nodes(status) {
            let state = match self.find_route(lab, node) {
                AgentRoute::Port => query_over_port(lab, node, "health", "")
                    .and_then(|text| NodeState::parse(&text).map_err(|error| error.to_string())),
                AgentRoute::Ssh(remote) => remote.health().map_err(|error| error.reason()),
                AgentRoute::None => continue,
            };
            let name = node.name.as_str();
            match state {
                Ok(state) => {
                    let advice = check_file_systems(name, &state, false, "NAME").into_iter();
                    let urgent = advice.filter(Advice::is_urgent);
                    found.extend(urgent.map(|it| (name, it.finding)));
                }
                Err(why) => found.push((name, format!("cannot query its health: {why}"))),
            }
        }
        let to_problem = |(name, text)| (name, NodeProblem::new(ProblemKind::System, text));
        found.into_iter().map(to_problem).collect()
    }

    fn note_new_problems(&self, problems: &[(&str, NodeProblem)]) {
        let summarise =
            |(node, problem): &(&str, NodeProblem)| format!("waiting for {node}: {problem}");
        let known: Vec<String> = self.problems.iter().map(summarise).collect();
        let new = problems
            .iter()
            .map(summarise)
            .filter(|line| !known.contains(line));
        new.for_each(|line| self.request.events.note(line));
    }
}

const fn has_started(node: &NodeStatus) -> bool {
    matches!(
        node.phase,
        BootPhase::Healthy { .. } | BootPhase::Running | BootPhase::Degraded(_)
    )
}

fn query_over_port(
    lab: &mut Lab,
    node: &Node,
    action: &str,
    input: &str,
) -> std::result::Result<String, String> {
    let checks = u32::try_from(node.checks.len()).unwrap_or(u32::MAX);
    let (started, timeout) = (Instant::now(), ANSWER_TIMEOUT * checks.saturating_add(1));
    let query = AgentQuery {
        action,
        input,
        may_wait: &|| started.elapsed() < timeout && !interrupt::is_pending(),
    };
    let answer = lab.query_agent(node.name.as_str(), query);
    answer.map_err(|error| error.to_string())
}

fn read_console_problems(status: &NodeStatus) -> Vec<NodeProblem> {
    let units = status.failed.iter();
    let mut problems: Vec<NodeProblem> = units
        .map(|unit| NodeProblem::new(ProblemKind::FailedUnit, unit))
        .collect();
    let report = status.report.as_deref().unwrap_or_default();
    if problems.is_empty() && !report.contains(" state=running ") {
        problems.push(NodeProblem::new(
            ProblemKind::System,
            "systemd has not finished starting",
        ));
    }
    problems
}
