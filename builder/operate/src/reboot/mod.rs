//! Reboots nodes one at a time, without changing their system.

pub mod ram_warning;
pub mod shutdown;

use crate::cluster_access::ClusterAccess;
use crate::node::data_loss::{DataGuard, PlannedReboot};
use crate::node::{BootAttempts, BootState, NodeState, RemoteNode, query_each};
use crate::rollout::{ChangeImpact, NodeChange, Rollout, RolloutOptions, RolloutProgress};
use imgbuild_base::{AnyError, Failure, input};
use imgbuild_engine::output::{make_private_dir, put_text};
use imgbuild_engine::project::request::BuildRequest;
use std::cell::RefCell;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// After this time, the same command starts over instead of resuming.
const MAX_RESUME_AGE: Duration = Duration::from_hours(24);

/// Reboots the request's nodes, and returns their names in that order.
pub fn run(request: &BuildRequest, options: &RolloutOptions) -> Result<Vec<String>, AnyError> {
    let access = ClusterAccess::find(request)?.with_listed_members(request);
    let chosen = options.choose_nodes(request)?;
    let mut nodes = access.nodes(request)?;
    nodes.retain(|node| chosen.iter().any(|it| it.name.as_str() == node.name));
    let states = query_each(&nodes, lock_for_reboot).into_iter();
    let states: Vec<NodeState> = states.collect::<Result<_, _>>()?;
    let cx = access.rollout_context(request, options);
    let rollout = Rollout::begin(cx, "imgbuild reboot")?;
    let progress = (nodes.len() > 1).then(|| RebootProgress::open(&request.out));
    let progress = progress.transpose()?;
    let mut reboots = Vec::new();
    for (node, state) in nodes.into_iter().zip(states) {
        let boot = node.boot_state()?;
        let progress = progress.as_ref();
        let is_done = progress.is_some_and(|it| it.has_rebooted(node.name, &boot));
        if is_done {
            let text = format!("resuming an earlier run, which has rebooted {}", node.name);
            request.events.note(text);
        }
        reboots.push(Reboot {
            node,
            state,
            boot,
            progress,
            is_done,
            guard: cx.data_guard(),
        });
    }
    let planned: Vec<_> = reboots.iter().filter_map(Reboot::planned).collect();
    cx.data_guard().check_all(&planned)?;
    let mut finished = RolloutProgress::default();
    rollout.run(&reboots, &mut finished)?;
    progress.as_ref().map(RebootProgress::remove).transpose()?;
    Ok(finished.done.into_iter().map(|done| done.node).collect())
}

/// Locks a node, and makes sure that it will boot the generation that it runs.
pub(crate) fn lock_for_reboot(node: &RemoteNode<'_>) -> Result<NodeState, AnyError> {
    node.probe()?;
    // A query finds the user name to log in with.
    node.boot_state()?;
    node.lock()?;
    let state = node.health()?;
    if state.is_on_deploy_trial() || state.next_to_boot() != state.running {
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

/// A file with the line `NODE GENERATION BOOT_ID` for each node that was told to reboot.
struct RebootProgress {
    file: PathBuf,
    text: RefCell<String>,
}

impl RebootProgress {
    fn open(out: &Path) -> io::Result<Self> {
        make_private_dir(out)?;
        let file = out.join(".rebooting");
        let modified = fs_err::metadata(&file).and_then(|it| it.modified());
        let age = modified.ok().and_then(|time| time.elapsed().ok());
        let text = if age.is_some_and(|age| age < MAX_RESUME_AGE) {
            input::read_to_string(&file)?
        } else {
            String::new()
        };
        Ok(Self {
            file,
            text: text.into(),
        })
    }

    fn has_rebooted(&self, node: &str, now: &BootState) -> bool {
        let (text, prefix) = (self.text.borrow(), format!("{node} {} ", now.generation));
        let mut ids = text.lines().filter_map(|line| line.strip_prefix(&prefix));
        ids.any(|id| id != now.id)
    }

    fn add(&self, node: &str, boot: &BootState) -> io::Result<()> {
        let mut text = self.text.borrow_mut();
        text.push_str(&format!("{node} {} {}\n", boot.generation, boot.id));
        put_text(&self.file, &text)
    }

    fn remove(&self) -> io::Result<()> {
        fs_err::remove_file(&self.file)
    }
}

struct Reboot<'a> {
    node: RemoteNode<'a>,
    state: NodeState,
    boot: BootState,
    progress: Option<&'a RebootProgress>,
    /// Whether an earlier run has rebooted the node, so that only the later steps remain.
    is_done: bool,
    guard: DataGuard<'a>,
}

impl Reboot<'_> {
    fn planned(&self) -> Option<PlannedReboot<'_>> {
        (!self.is_done).then(|| PlannedReboot {
            node: self.node,
            can_carry: self.state.can_carry(),
            persistent: Vec::new(),
            system: None,
            is_rollback: false,
        })
    }
}

impl NodeChange for Reboot<'_> {
    type Prepared = ();

    fn node(&self) -> RemoteNode<'_> {
        self.node
    }

    fn planned_state(&self) -> &NodeState {
        &self.state
    }

    fn impact(&self) -> ChangeImpact {
        if self.is_done {
            ChangeImpact {
                is_resumed: true,
                ..ChangeImpact::default()
            }
        } else {
            ChangeImpact::reboot()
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
        let planned = self.planned();
        planned.map_or(Ok(()), |reboot| self.guard.check_turn(&reboot))
    }

    fn apply(&self, (): &()) -> Result<u32, AnyError> {
        if !self.is_done {
            if let Some(progress) = self.progress {
                progress.add(self.node.name, &self.boot)?;
            }
            self.node.reboot()?;
        }
        Ok(self.boot.generation)
    }

    fn confirm(&self, (): &(), generation: u32) -> Result<(), AnyError> {
        // The node would confirm its first boot on its own, but only after the next one's turn has begun.
        if self.node.generations()?.first_boot.is_some() {
            self.node
                .set_next_generation(generation, BootAttempts::Unlimited, "")?;
        }
        Ok(())
    }
}
