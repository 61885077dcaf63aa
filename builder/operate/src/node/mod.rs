//! The client for a node's agent (`overlays/base/usr/lib/imgbuild/agent`), which is the deploy
//! key's forced ssh command.

mod boot_space;
mod ca_period;
mod clock;
mod data_in_ram;
pub mod data_loss;
mod disks;
mod entries;
mod error;
mod etcd_data;
mod etcd_setup;
mod etcd_start;
mod generation;
mod held;
mod history;
pub(crate) mod kept_files;
mod keys;
mod lifecycle;
pub mod loaded_ca;
mod logins;
mod logs;
mod mark;
mod older_agent;
mod parallel;
mod problem;
pub(crate) mod problem_log;
mod protection;
mod protocol;
mod ram_actions;
mod revocations;
mod saved_data;
mod signer;
mod snapshots;
mod space;
mod state;
mod switch;
mod transport;
mod users;

pub(crate) use boot_space::SizedFile;
pub use ca_period::{CaPeriod, LoadedCa};
pub use data_in_ram::DataInRam;
pub use disks::{DiskState, DiskUsage, NodeDisk};
pub(crate) use entries::EntryContent;
pub use entries::LayerEntries;
pub use error::{Hook, NodeError};
pub(crate) use etcd_data::{DataUsage, EtcdPaths, Space, StoredData};
pub use etcd_start::{AwaitedMembers, EtcdStart, StartFailure};
pub(crate) use generation::count_node_layers;
pub use generation::{BootSelector, FirstBoot, Generation, GenerationState};
pub use imgbuild_formats::boot_partition::{BootAttempts, FileRole};
pub use keys::SshKeys;
pub(crate) use logins::Logins;
pub use logs::{LogEntry, LogQuery, LogSink, LogSource};
pub use mark::DataTag;
pub use parallel::{NodeReplies, QueryFailure, query_health};
pub(crate) use parallel::{describe_failure, query_each};
pub(crate) use problem::ETCD_UNIT;
pub use problem::{NodeProblem, ProblemKind};
pub(crate) use protection::node_layer_dir;
pub use protection::{DbUpdate, Protection};
pub use protocol::{AgentErrorKind, PROTOCOL_VERSION};
pub use snapshots::{LastSnapshot, NodeSnapshots};
pub use space::{EtcdDisk, KernelShortage, NodeSpace, Quota, QuotaLimit, RamDisk};
pub use state::{BootState, NodeState, StateError, StoredFile};
pub(crate) use users::{DatedList, NodeUsers, UserList};

use crate::api::addresses::ClusterAddresses;
use crate::progress::patience::{PollResult, wait_for, with_progress};
use bytes::Bytes;
use etcd_setup::EtcdSetup;
use held::LockConnection;
use imgbuild_base::event::Task;
use imgbuild_base::{Digest, Epoch, Events, TreePath};
use imgbuild_formats::delta::{BlockIndex, Delta};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read};
use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// ssh's exit status when it fails to connect or authenticate (ssh(1)).
pub const SSH_FAILURE: i32 = 255;

/// Time allowed from a small board's first power-on until ssh works.
pub const FIRST_BOOT_TIMEOUT: Duration = Duration::from_mins(5);

#[derive(Clone, Copy, Debug)]
pub struct RemoteNode<'a> {
    pub name: &'a str,
    pub address: SocketAddr,
    pub keys: &'a SshKeys,
}

/// Parameters for restoring a member's data from a snapshot.
#[derive(Clone, Copy, Debug)]
pub struct RestoreSpec<'a> {
    pub mark: DataTag,
    /// The snapshot's size in bytes.
    pub size: u64,
    pub dirs: &'a [&'a TreePath],
}

fn pipe_stdio(command: &mut Command) -> &mut Command {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command.stderr(Stdio::piped())
}

fn join_dirs(dirs: &[&TreePath]) -> String {
    let dirs: Vec<&str> = dirs.iter().map(|dir| dir.as_str()).collect();
    dirs.join(" ")
}

impl<'a> RemoteNode<'a> {
    /// Looks up a node by name.
    pub fn find(
        name: &'a str,
        addresses: &ClusterAddresses,
        keys: &'a SshKeys,
    ) -> Result<Self, NodeError> {
        Ok(Self {
            name,
            address: addresses
                .ssh_address(name)
                .ok_or_else(|| NodeError::Nowhere(name.to_owned()))?,
            keys,
        })
    }

    /// Waits up to `patience` for the agent to respond, as the node may have just been switched on.
    pub fn wait_for_agent(
        &self,
        patience: Duration,
        events: &Events,
    ) -> Result<BootState, NodeError> {
        let what = format!("waiting for {}, which does not respond over ssh", self.name);
        let look = || match self.boot_state() {
            Err(error) if error.is_transient() => PollResult::NotYet(error),
            answer => PollResult::Done(answer),
        };
        // A busy node answers slowly, so only a failed attempt counts as no answer.
        let started = Instant::now();
        let first = with_progress(&format!("connecting to {}", self.name), events, look);
        match (first, patience.checked_sub(started.elapsed())) {
            (PollResult::Done(answer), _) => answer,
            (PollResult::NotYet(error), None) => Err(error),
            (PollResult::NotYet(_), Some(left)) => wait_for(&what, left, events, look)?,
        }
    }

    /// Locks the node against other runs of imgbuild until the keys are dropped or it reboots. Fails
    /// if it needs a deploy first.
    pub fn lock(&self) -> Result<(), NodeError> {
        self.lock_for_deploy()?;
        self.require_current(&self.generations()?)
    }

    pub(crate) fn lock_for_deploy(&self) -> Result<(), NodeError> {
        let held = &self.keys.held;
        if held.contains(self.name) {
            return Ok(());
        }
        let login = self.login();
        let mut ssh = self.ssh_command(login, &[]);
        ssh.arg(format!("hold {}", held.name()));
        let mut ssh = pipe_stdio(&mut ssh).spawn().map_err(NodeError::NoSsh)?;
        let mut answer = String::new();
        if let Some(output) = ssh.stdout.take() {
            // If the agent refuses, it exits without any output.
            let _ = BufReader::new(output).read_line(&mut answer);
        }
        if !answer.is_empty() {
            held.add(self.name, LockConnection::new(ssh));
            return Ok(());
        }
        let output = ssh.wait_with_output().map_err(NodeError::NoSsh)?;
        match self.check_output(login, &output) {
            Err(NodeError::Outdated(_)) => self.stand_in("hold").map(drop),
            answer => answer.map(drop),
        }
    }

    /// Locks the node again if the lock was lost, and returns its generations. The lock lasts from then on,
    /// or else the agent refuses all changes.
    pub(crate) fn renew_lock(&self) -> Result<NodeState, NodeError> {
        let state = self.generations()?;
        let is_reported = state.is_held || state.is_outdated();
        if is_reported && self.keys.held.is_connected(self.name) {
            return Ok(state);
        }
        self.keys.held.release(self.name);
        self.lock_for_deploy()?;
        self.generations()
    }

    /// Like [`Self::renew_lock`], but fails unless the node's generations are those of `planned`.
    pub(crate) fn lock_unchanged(&self, planned: &NodeState) -> Result<(), NodeError> {
        if planned.has_same_generations(&self.renew_lock()?) {
            Ok(())
        } else {
            Err(NodeError::Changed(self.name.to_owned()))
        }
    }

    pub fn boot_state(&self) -> Result<BootState, NodeError> {
        let message = self.request("running")?;
        BootState::parse(&message).map_err(|source| self.reply_error(source))
    }

    /// Returns the node's state, without its boot partition's files and its users.
    pub fn health(&self) -> Result<NodeState, NodeError> {
        let message = self.request("health")?;
        NodeState::parse(&message).map_err(|source| self.reply_error(source))
    }

    /// Like [`Self::health`], but only the generations and their states are certain to be set.
    pub(crate) fn generations(&self) -> Result<NodeState, NodeError> {
        let message = self.request("generations")?;
        NodeState::parse(&message).map_err(|source| self.reply_error(source))
    }

    /// Returns the node's full state. This hashes its files, which takes a few seconds on a small
    /// board.
    pub fn state(&self) -> Result<NodeState, NodeError> {
        let message = self.request("state")?;
        NodeState::parse(&message).map_err(|source| self.reply_error(source))
    }

    /// Returns the origin note of the etcd in a layer, if it has one.
    pub fn etcd_origin(&self, layer: &str) -> Result<Option<String>, NodeError> {
        Ok(Some(self.request(&format!("origin {layer}"))?).filter(|note| !note.is_empty()))
    }

    /// Returns the versions of the packages in a base layer.
    pub fn packages(&self, layer: &str) -> Result<BTreeMap<String, String>, NodeError> {
        let list = self.request(&format!("packages {layer}"))?;
        let pairs = list.lines().filter_map(|line| line.split_once(' '));
        Ok(pairs
            .map(|(name, version)| (name.to_owned(), version.to_owned()))
            .collect())
    }

    /// Passes entries of the node's journal to `sink` as they arrive.
    pub fn logs(&self, query: &LogQuery<'_>, sink: &mut LogSink<'_>) -> Result<(), NodeError> {
        // This finds the user name. A node that cannot report its state may still have logs.
        if let Err(error @ NodeError::Unreachable { .. }) = self.boot_state() {
            return Err(error);
        }
        let login = self.login();
        let ssh = pipe_stdio(self.ssh_command(login, &[]).arg(query.agent_action())).spawn();
        let ended = ssh.and_then(|ssh| query.stream_entries(ssh, sink));
        let output = ended.map_err(NodeError::NoSsh)?;
        output.map_or(Ok(()), |output| self.check_output(login, &output).map(drop))
    }

    /// Uploads a file to the boot partition.
    pub fn upload(&self, path: &str, bytes: &[u8], progress: &Task) -> Result<(), NodeError> {
        let words = format!("put {path} {}", Digest::of(bytes));
        self.send_input(&words, &mut &bytes[..], Some(progress))
            .map(drop)
    }

    /// Asks which blocks of a new file the running generation already has.
    pub fn match_blocks(
        &self,
        role: FileRole,
        index: &BlockIndex,
        file: &Bytes,
    ) -> Result<Delta, NodeError> {
        let words = format!("match {} {}", role.name(), file.len());
        let steps = self.send_input(&words, &mut index.to_string().as_bytes(), None)?;
        Delta::new(&steps, file).ok_or_else(|| self.reply_error(StateError(steps)))
    }

    /// Like [`Self::upload`], but sends only the blocks that the node lacks.
    pub fn upload_delta(
        &self,
        path: &str,
        digest: Digest,
        mut delta: Delta,
        progress: &Task,
    ) -> Result<(), NodeError> {
        let words = format!("assemble {path} {digest}");
        self.send_input(&words, &mut delta, Some(progress))
            .map(drop)
    }

    /// Replaces the boot loader, or the db that it enrols.
    pub fn replace_file(&self, path: &str, bytes: &[u8]) -> Result<(), NodeError> {
        let words = format!("replace {path} {}", Digest::of(bytes));
        self.send_input(&words, &mut &bytes[..], None).map(drop)
    }

    /// Writes a signed update to the firmware's db.
    pub fn enrol_db(&self, kind: DbUpdate, update: &[u8]) -> Result<(), NodeError> {
        let words = match kind {
            DbUpdate::TrustNew => "enrol more",
            DbUpdate::RevokeOld => "enrol last",
        };
        self.send_input(words, &mut &update[..], None).map(drop)
    }

    /// Uploads a generation's file list.
    pub fn upload_list(&self, number: u32, text: &str) -> Result<(), NodeError> {
        let words = format!("list {number} {}", Digest::of(text.as_bytes()));
        self.send_input(&words, &mut text.as_bytes(), None)
            .map(drop)
    }

    /// Selects the generation for the next boot. `entry` is its boot loader entry.
    pub fn set_next_generation(
        &self,
        number: u32,
        tries: BootAttempts,
        entry: &str,
    ) -> Result<(), NodeError> {
        let verb = match tries {
            BootAttempts::Some(_) => "try",
            BootAttempts::Unlimited => "take",
        };
        self.send_input(&format!("{verb} {number}"), &mut entry.as_bytes(), None)
            .map(drop)
    }

    /// Removes all generations except `numbers`.
    pub fn prune_generations(&self, numbers: &[u32]) -> Result<(), NodeError> {
        let numbers: Vec<String> = numbers.iter().map(u32::to_string).collect();
        self.request(&format!("keep {}", numbers.join(" ")))
            .map(drop)
    }

    /// Advances the node's clock if certificates issued at `to` would not be valid there yet.
    pub fn advance_clock(&self, to: Epoch) -> Result<(), NodeError> {
        self.request(&format!("clock {}", to.seconds())).map(drop)
    }

    /// Copies files from a layer into the running system, which then counts as generation `number`.
    pub fn apply_files(&self, number: u32, layer: &str, paths: &[String]) -> Result<(), NodeError> {
        let lines: String = paths.iter().map(|path| format!("{path}\n")).collect();
        let words = format!("apply {number} {layer}");
        self.send_input(&words, &mut lines.as_bytes(), None)
            .map(drop)
    }

    /// Restarts etcd with the applied files. Unless the running generation is confirmed within
    /// `trial`, the node reboots into the previous one.
    pub fn restart_etcd(&self, trial: Duration) -> Result<(), NodeError> {
        self.request(&format!("again {}", trial.as_secs()))
            .map(drop)
    }

    /// Uploads a snapshot into the first of the member's directories, and runs `command` to restore
    /// it to `restored-MARK` below each. The restored data is not used yet.
    pub fn restore(
        &self,
        restored: RestoreSpec<'_>,
        command: &str,
        snapshot: &mut dyn Read,
        progress: &Task,
    ) -> Result<(), NodeError> {
        let RestoreSpec { mark, size, dirs } = restored;
        let words = format!("restore {mark} {size} {}", join_dirs(dirs));
        let line = format!("{command}\n");
        let mut input = line.as_bytes().chain(snapshot);
        self.send_input(&words, &mut input, Some(progress))
            .map(drop)
    }

    pub(crate) fn etcd_setup(&self) -> Result<EtcdSetup, NodeError> {
        Ok(EtcdSetup::parse(&self.request("etcd-setup")?))
    }

    pub fn stop_etcd(&self) -> Result<(), NodeError> {
        self.request("stop").map(drop)
    }

    /// Starts the member with the restored data. The previous data is moved to `before-MARK` in its
    /// directories.
    pub fn start_restored_etcd(&self, mark: DataTag, dirs: &[&TreePath]) -> Result<(), NodeError> {
        self.start_etcd("begin-restored", mark, dirs)
    }

    /// Like [`Self::start_restored_etcd`], without any data.
    pub fn start_empty_etcd(&self, mark: DataTag, dirs: &[&TreePath]) -> Result<(), NodeError> {
        self.start_etcd("begin-empty", mark, dirs)
    }

    fn start_etcd(&self, action: &str, mark: DataTag, dirs: &[&TreePath]) -> Result<(), NodeError> {
        self.request(&format!("{action} {mark} {}", join_dirs(dirs)))
            .map(drop)
    }
}
