//! Options of the commands that operate on running clusters.

use super::common::{BuildArgs, KeyArgs};
use super::complete;
use super::release::FromReleaseArgs;
use super::values::number_parser;
use clap::{Args, ValueEnum};
use imgbuild_engine::output::node_history::FormerIdentity;
use imgbuild_engine::project::Project;
use imgbuild_engine::project::secret::SecretOptions;
use imgbuild_operate::deploy::{DeployGoal, DeployOptions, DeployScope};
use imgbuild_operate::member::MemberChange;
use imgbuild_operate::renew::{RenewOptions, ReplaceCa};
use imgbuild_operate::restore::SnapshotChoice;
use imgbuild_operate::rollout::RolloutOptions;
use imgbuild_operate::upgrade::UpgradeOptions;
use imgbuild_recipe::values::EtcdRequirement;
use std::path::PathBuf;
use std::time::Duration;

/// Options that select a cluster and how to connect to it.
#[derive(Args, Debug, Clone)]
pub(crate) struct ClusterArgs {
    /// The recipe. If `imgbuild run` is running its images, the command uses that cluster.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// Client URLs of the members, separated by commas as for etcdctl, instead of the recipe's
    /// addresses.
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    pub(crate) endpoints: Vec<String>,

    /// The build's output directory, for a cluster started by `imgbuild run`.
    #[arg(long, short, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,

    /// A directory with ca.crt, client.crt and client.key, such as a build's admin/. For machines
    /// that must not have the cluster's secret.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["secret", "ca_cert", "ca_key"])]
    pub(crate) admin: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) keys: KeyArgs,
}

/// Options of `status`.
#[derive(Args, Debug, Clone)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    /// Keep running and show changes until Ctrl-C. The nodes' checks run once a minute, and the
    /// members' data is compared every 15 minutes.
    #[arg(long)]
    pub(crate) watch: bool,
}

/// Options of `snapshot`.
#[derive(Args, Debug, Clone)]
pub(crate) struct SnapshotArgs {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    /// The file to create. It will contain all of the cluster's data.
    pub(crate) file: PathBuf,

    /// Encrypt the snapshot for a public key (age1…, ssh-ed25519 …, ssh-rsa …) or a file of public
    /// keys; can be repeated.
    #[arg(long, value_name = "KEY|FILE")]
    pub(crate) recipient: Vec<String>,
}

/// Actions of `updates`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum UpdatesChange {
    /// Show the update status of the nodes.
    Status,
    /// Pause updates until `resume`. A node that is already restarting continues.
    Pause,
    /// Resume updates, and retry releases that were rolled back.
    Resume,
}

/// Options of `updates`.
#[derive(Args, Debug, Clone)]
pub(crate) struct UpdatesArgs {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    /// What to do.
    #[arg(value_enum, default_value_t = UpdatesChange::Status)]
    pub(crate) change: UpdatesChange,

    /// The reason for the pause, shown to everyone.
    #[arg(long, value_name = "TEXT", default_value = "paused manually")]
    pub(crate) why: String,
}

/// Options of `etcdctl`.
#[derive(Args, Debug, Clone)]
pub(crate) struct EtcdctlArgs {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    /// The etcdctl command with its arguments.
    #[arg(
        value_name = "ARGS",
        required = true,
        trailing_var_arg = true,
        allow_hyphen_values = true
    )]
    pub(crate) words: Vec<String>,
}

/// Options of `defrag`.
#[derive(Args, Debug, Clone)]
pub(crate) struct DefragArgs {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,

    /// Compact first: discard old revisions, which otherwise still take up space. Watchers that
    /// have fallen behind must start over.
    #[arg(long)]
    pub(crate) compact: bool,

    /// Proceed even if this blocks writes: with one or two members, or with one down.
    #[arg(long, short)]
    pub(crate) yes: bool,
}

/// Options of the commands that change a running cluster's nodes.
#[derive(Args, Debug, Clone)]
pub(crate) struct NodesArgs {
    /// The recipe. If `imgbuild run` is running its images, the command uses that cluster.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// The build's output directory, for a cluster started by `imgbuild run`.
    #[arg(long, short, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) keys: KeyArgs,
}

impl NodesArgs {
    /// Returns the output directory, and the way to the secret.
    pub(crate) fn locate(&self, project: &Project) -> (PathBuf, SecretOptions) {
        let out = self.out.clone().unwrap_or_else(|| project.out_path());
        (out, self.keys.opening.options(self.keys.secret.as_ref()))
    }

    /// Returns the arguments for building these nodes' systems. An empty list means all nodes.
    pub(crate) fn build_args(&self, node: Vec<String>) -> BuildArgs {
        BuildArgs {
            out: self.out.clone(),
            ..self.keys.build_args(node)
        }
    }
}

/// Options of the commands that stop one node at a time.
#[derive(Args, Debug, Clone)]
pub(crate) struct UnhealthyArgs {
    /// Proceed although this node is unhealthy or off; can be repeated.
    ///
    /// `deploy` and `reboot` of the whole cluster leave it out.
    #[arg(long, value_name = "NODE", add = complete::nodes())]
    ignore_unhealthy: Vec<String>,
}

impl UnhealthyArgs {
    pub(crate) fn options(&self, may_interrupt: bool) -> RolloutOptions {
        RolloutOptions {
            may_interrupt,
            ignore_unhealthy: self.ignore_unhealthy.clone(),
            ..RolloutOptions::default()
        }
    }
}

/// Options of the commands that reboot nodes.
#[derive(Args, Debug, Clone)]
pub(crate) struct DiscardArgs {
    /// Reboot nodes even if that loses files that are not disposable.
    #[arg(long)]
    discard_data_in_ram: bool,
}

impl DiscardArgs {
    pub(crate) fn apply_to(&self, options: RolloutOptions) -> RolloutOptions {
        RolloutOptions {
            may_discard_data: self.discard_data_in_ram,
            ..options
        }
    }
}

/// Options of `deploy`.
#[derive(Args, Debug, Clone)]
pub(crate) struct DeployArgs {
    #[command(flatten)]
    pub(crate) nodes: NodesArgs,

    /// Change only this node; can be repeated.
    #[arg(long, value_name = "NODE", add = complete::nodes())]
    pub(crate) node: Vec<String>,

    #[command(flatten)]
    pub(crate) release: FromReleaseArgs,

    /// Show what would change, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// Roll the nodes back to the previous generation.
    #[arg(long, conflicts_with = "from")]
    pub(crate) rollback: bool,

    /// Give the nodes the recipe's new addresses or names, and keep their data. Writes may fail
    /// meanwhile.
    #[arg(long = "move", conflicts_with_all = ["node", "rollback", "keep_ids"])]
    pub(crate) moves: bool,

    /// A node's former address or name, if no build has recorded it; can be repeated.
    #[arg(long, value_name = "NODE=FORMER", requires = "moves", value_parser = parse_former)]
    pub(crate) moved_from: Vec<(String, FormerIdentity)>,

    /// Reboot each changed node, even if it would not need to.
    #[arg(long)]
    pub(crate) reboot: bool,

    /// Proceed even if writes fail while a node restarts.
    #[arg(long, short)]
    pub(crate) yes: bool,

    /// Also replace the kernel of Raspberry Pis. They cannot roll back from a kernel that hangs
    /// early in boot.
    #[arg(long)]
    pub(crate) allow_kernel_change: bool,

    /// Proceed even if the lock is older than a node's.
    #[arg(long, conflicts_with = "rollback")]
    pub(crate) allow_older_lock: bool,

    /// Give back keys and passwords that a deploy has taken away.
    #[arg(long, conflicts_with = "rollback")]
    pub(crate) allow_revoked: bool,

    /// Let the recipe's first etcd users replace hand-made ones.
    #[arg(long, conflicts_with = "rollback")]
    pub(crate) remove_users: bool,

    /// First pin the nodes' current keys, UIDs and GIDs in the lock.
    #[arg(long, conflicts_with_all = ["rollback", "from"])]
    pub(crate) keep_ids: bool,

    /// Restart nodes without running their `before_restart` commands.
    #[arg(long)]
    pub(crate) skip_before_restart: bool,

    #[command(flatten)]
    pub(crate) unhealthy: UnhealthyArgs,

    #[command(flatten)]
    pub(crate) discard: DiscardArgs,

    /// Roll a node back if its new system is not healthy after this many seconds.
    #[arg(
        long,
        value_name = "SECONDS",
        default_value_t = RolloutOptions::default().patience.as_secs(),
        value_parser = number_parser::<u64>(30, 86_400)
    )]
    pub(crate) rollback_after: u64,
}

fn parse_former(text: &str) -> Result<(String, FormerIdentity), String> {
    let (node, former) = text
        .split_once('=')
        .ok_or("expected NODE=ADDRESS or NODE=NAME, such as etcd-0=192.168.1.10")?;
    Ok((node.to_owned(), former.parse()?))
}

impl DeployArgs {
    pub(crate) fn options(&self) -> DeployOptions {
        DeployOptions {
            goal: if self.rollback {
                DeployGoal::Before
            } else {
                DeployGoal::Built
            },
            scope: DeployScope::WithoutIgnored,
            always_reboot: self.reboot,
            dry_run: self.dry_run,
            may_change_kernel: self.allow_kernel_change,
            may_use_older_lock: self.allow_older_lock,
            may_restore_revoked: self.allow_revoked,
            refuses_hazards: !(self.rollback || self.moves || self.keep_ids),
            rollout: RolloutOptions {
                skip_before_restart: self.skip_before_restart,
                patience: Duration::from_secs(self.rollback_after),
                ..self.discard.apply_to(self.unhealthy.options(self.yes))
            },
        }
    }
}

/// Options of `upgrade`.
#[derive(Args, Debug, Clone)]
pub(crate) struct UpgradeArgs {
    #[command(flatten)]
    pub(crate) nodes: NodesArgs,

    /// A series of etcd, such as 3.7, or one release, such as 3.7.5.
    pub(crate) version: EtcdRequirement,

    /// Downgrade by one minor version. The members first convert their data to the older format.
    #[arg(long)]
    pub(crate) downgrade: bool,

    /// Show what the lock would pin, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// Proceed even if the cluster cannot accept writes while a node restarts (one or two members).
    #[arg(long, short)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) unhealthy: UnhealthyArgs,

    #[command(flatten)]
    pub(crate) discard: DiscardArgs,
}

impl UpgradeArgs {
    pub(crate) fn options(&self, keyring: Option<PathBuf>) -> UpgradeOptions {
        UpgradeOptions {
            version: self.version,
            may_downgrade: self.downgrade,
            rollout: self.discard.apply_to(self.unhealthy.options(self.yes)),
            keyring,
            dry_run: self.dry_run,
        }
    }
}

/// Options of `renew`.
#[derive(Args, Debug, Clone)]
pub(crate) struct RenewArgs {
    #[command(flatten)]
    pub(crate) nodes: NodesArgs,

    /// Also replace the private keys of members and clients, and the ssh host keys. The old ones stay valid.
    #[arg(long = "keys")]
    pub(crate) exchange_keys: bool,

    /// Also replace all keys and the CA, for example after a leak. This first step makes all
    /// members trust both CAs and writes client files for the new CA to admin/. Continue with
    /// --switch or --finish.
    #[arg(long)]
    pub(crate) ca: bool,

    /// Switch the members to certificates from the new CA, once all clients trust both.
    /// Certificates from the old CA are still accepted.
    #[arg(long, requires = "ca")]
    pub(crate) switch: bool,

    /// Switch the members to the new CA and reject certificates from the old one, once all clients
    /// have certificates from the new CA.
    #[arg(long, requires = "ca", conflicts_with = "switch")]
    pub(crate) finish: bool,

    /// Replace the Secure Boot signing key instead. This restarts each node twice.
    #[arg(long, conflicts_with_all = ["ca", "exchange_keys", "switch", "finish"])]
    pub(crate) boot_key: bool,

    /// Proceed even if the cluster cannot accept writes while a member restarts (one or two
    /// members).
    #[arg(long, short)]
    pub(crate) yes: bool,

    #[command(flatten)]
    pub(crate) unhealthy: UnhealthyArgs,

    #[command(flatten)]
    pub(crate) discard: DiscardArgs,
}

impl RenewArgs {
    pub(crate) fn options(&self) -> RenewOptions {
        let ca = match (self.switch, self.finish) {
            (_, true) => ReplaceCa::Finish,
            (true, false) => ReplaceCa::Switch,
            (false, false) => ReplaceCa::Begin,
        };
        RenewOptions {
            new_keys: self.exchange_keys,
            ca: self.ca.then_some(ca),
            rollout: self.discard.apply_to(self.unhealthy.options(self.yes)),
        }
    }
}

/// Actions of `member`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum MemberVerb {
    /// Add nodes that are in the recipe and running.
    Add,
    /// Replace a lost member: the node, running from a new disk, gets the data of the others.
    Replace,
    /// Remove the node permanently.
    Remove,
}

/// Options of `member`.
#[derive(Args, Debug, Clone)]
pub(crate) struct MemberArgs {
    #[command(flatten)]
    pub(crate) nodes: NodesArgs,

    /// What to do with the node.
    #[arg(value_enum)]
    pub(crate) change: MemberVerb,

    /// The node. `add` takes several, and adds them one at a time.
    #[arg(required = true, add = complete::nodes())]
    pub(crate) node: Vec<String>,

    /// Replace the member even if it is healthy, or still has its data.
    #[arg(long, short)]
    pub(crate) yes: bool,
}

impl MemberArgs {
    pub(crate) const fn change(&self) -> MemberChange {
        match self.change {
            MemberVerb::Add => MemberChange::Add,
            MemberVerb::Replace => MemberChange::Replace {
                may_serve: self.yes,
            },
            MemberVerb::Remove => MemberChange::Remove,
        }
    }
}

/// Options of `restore`.
#[derive(Args, Debug, Clone)]
pub(crate) struct RestoreArgs {
    #[command(flatten)]
    pub(crate) nodes: NodesArgs,

    /// A snapshot written by `imgbuild snapshot` or `etcdctl snapshot save`.
    #[arg(required_unless_present_any = ["from_survivor", "from_member", "list", "clean_up"])]
    pub(crate) file: Option<PathBuf>,

    /// Use the data of the only surviving member.
    #[arg(long, conflicts_with = "file")]
    pub(crate) from_survivor: bool,

    /// Use a snapshot that this member has taken: its newest, or the one of that time.
    #[arg(long, value_name = "NODE[/TIME]", conflicts_with_all = ["file", "from_survivor"])]
    pub(crate) from_member: Option<SnapshotChoice>,

    /// Only list the snapshots that the members have taken.
    #[arg(long, conflicts_with_all = ["file", "from_survivor", "from_member", "keep_all", "confirm"])]
    pub(crate) list: bool,

    /// Only move the former data that restores and replacements have left on the members to this machine.
    #[arg(long, conflicts_with_all = ["file", "from_survivor", "from_member", "list", "keep_all", "confirm"])]
    pub(crate) clean_up: bool,

    /// Delete data that cannot be saved, such as a damaged database, if its space is needed or with --clean-up.
    #[arg(long, conflicts_with = "list")]
    pub(crate) discard_unsaved: bool,

    /// Restore all keys and leases, even if the recipe sets `snapshots.restore_without`.
    #[arg(long)]
    pub(crate) keep_all: bool,

    /// Confirm without being prompted: the cluster's name, or NAME-run for a cluster in `imgbuild run`.
    #[arg(long, value_name = "NAME")]
    pub(crate) confirm: Option<String>,
}
