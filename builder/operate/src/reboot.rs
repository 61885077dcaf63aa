//! Reboots nodes one at a time, without changing their system.

use crate::cluster_access::ClusterAccess;
use crate::node::{NodeState, RemoteNode, ask_each};
use crate::rollout::{Change, Impact, Rollout, RolloutOptions};
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::output::{make_private_dir, put_text};
use imgbuild_engine::project::request::Request;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

/// The file in the output directory with the boot ID that each node had when the command began.
const PROGRESS_FILE: &str = ".rebooting";
/// After this time, the same command starts over instead of resuming.
const MAX_RESUME_AGE: Duration = Duration::from_secs(24 * 60 * 60);

/// Boot IDs by node name.
type BootIds = BTreeMap<String, String>;

/// Reboots the request's nodes, and returns their names in that order.
pub fn run(request: &Request, options: &RolloutOptions) -> Result<Vec<String>, AnyError> {
    let access = ClusterAccess::find(request)?;
    let nodes = access.nodes(request)?;
    let states = ask_each(&nodes, claim);
    let states = states.into_iter().collect::<Result<Vec<_>, _>>()?;
    let rollout = Rollout::begin(access.rollout(request, options), "imgbuild reboot")?;
    let mut now = BootIds::new();
    for node in &nodes {
        now.insert(node.name.to_owned(), node.boot_state()?.id);
    }
    let file = request.out.join(PROGRESS_FILE);
    let initial = match read_progress(&file) {
        Some(initial) if initial.keys().eq(now.keys()) => initial,
        _ => {
            let lines = now.iter().map(|(node, id)| format!("{node} {id}\n"));
            make_private_dir(&request.out)?;
            if file.exists() {
                // The file's age must be that of this run, even with the same content.
                fs_err::remove_file(&file)?;
            }
            put_text(&file, &lines.collect::<String>())?;
            now.clone()
        }
    };
    let reboots = nodes.iter().zip(states).map(|(node, state)| Reboot {
        node: *node,
        generation: state.running,
        is_done: initial.get(node.name) != now.get(node.name),
    });
    let reboots: Vec<Reboot<'_>> = reboots.collect();
    for reboot in reboots.iter().filter(|reboot| reboot.is_done) {
        let name = reboot.node.name;
        let text = format!("resuming an earlier run: {name} has already rebooted");
        request.events.note(text);
    }
    let done = rollout.run(&reboots)?;
    fs_err::remove_file(&file)?;
    Ok(done.into_iter().map(|done| done.node).collect())
}

/// Locks a node, and makes sure that it will boot the generation that it runs.
pub(crate) fn claim(node: &RemoteNode<'_>) -> Result<NodeState, AnyError> {
    node.probe()?;
    // A query finds the user name to log in with.
    node.boot_state()?;
    node.hold()?;
    let state = node.health()?;
    if state.on_trial || state.next() != state.running {
        let name = node.name;
        let error = Failure::Cluster.error(format!(
            "{name} is in the middle of a deploy, and would boot a different generation"
        ));
        return Err(error.hint(format!(
            "finish it with `imgbuild deploy NAME --node {name}`, or add --rollback to undo it"
        )));
    }
    Ok(state)
}

fn read_progress(file: &Path) -> Option<BootIds> {
    let age = fs_err::metadata(file).ok()?.modified().ok()?.elapsed();
    let text = fs_err::read_to_string(file).ok()?;
    let pairs = text.lines().filter_map(|line| line.split_once(' '));
    let ids = pairs.map(|(node, id)| (node.to_owned(), id.to_owned()));
    (age.ok()? < MAX_RESUME_AGE).then(|| ids.collect())
}

struct Reboot<'a> {
    node: RemoteNode<'a>,
    generation: u32,
    /// Whether an earlier run has rebooted the node, so that only the later steps remain.
    is_done: bool,
}

impl Change for Reboot<'_> {
    type Prepared = ();

    fn node(&self) -> RemoteNode<'_> {
        self.node
    }

    fn impact(&self) -> Impact {
        if self.is_done {
            Impact {
                is_resumed: true,
                ..Impact::default()
            }
        } else {
            Impact::reboot()
        }
    }

    fn activity(&self) -> String {
        let doing = if self.is_done {
            "waiting for"
        } else {
            "rebooting"
        };
        format!("{doing} {}", self.node.name)
    }

    fn prepare(&self) -> Result<(), AnyError> {
        Ok(())
    }

    fn apply(&self, (): &()) -> Result<u32, AnyError> {
        if !self.is_done {
            self.node.reboot()?;
        }
        Ok(self.generation)
    }

    fn confirm(&self, (): &(), _generation: u32) -> Result<(), AnyError> {
        Ok(())
    }
}
