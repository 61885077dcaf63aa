//! Deploys a build to the nodes of a running cluster, one at a time.
//!
//! Each node receives the missing files as a new generation ([`new_generation`]) next to the
//! running one, and boots it on trial. The generation is kept only once the node is healthy
//! ([`crate::rollout`]); a node that is not confirmed in time rolls back. A deploy
//! can therefore be interrupted at any point and resumed, even from another machine.

mod accounts;
mod boot_chain;
mod ca_restart;
mod callbacks;
mod changes;
mod clocks;
mod comparison;
mod credentials;
mod device_trees;
mod doubts;
mod etcd_location;
mod facts;
mod first_users;
mod forecast;
mod generation_file;
mod goals;
mod keep_ids;
mod machine;
mod membership;
mod new_generation;
mod node_files;
mod obstacle;
mod outcome;
mod outline;
pub(crate) mod packages;
mod pass;
mod pending;
mod plan;
pub(crate) mod prediction;
mod regressions;
pub(crate) mod relocation;
mod renewal;
mod rollback;
mod rollout;
mod run;
mod source;
mod space;
mod upload;
mod versions;

pub use crate::stage::{DeployEffect, PackageChange, PackageChangeKind};
pub use callbacks::{ConsentFn, DeployCallbacks, Question};
pub use keep_ids::run_keeping_ids;
pub use new_generation::NewGeneration;
pub use obstacle::{Obstacle, ObstacleKind};
pub(crate) use outcome::DeployOutcome;
pub(crate) use pending::require_deployed;
pub use rollout::RolloutRecorder;
pub(crate) use run::change_nodes;
pub use run::run;
pub use versions::{VersionChangeError, check_versions};

use crate::node::data_loss::PlannedReboot;
use crate::node::{CaPeriod, NodeState, RemoteNode};
use crate::rollout::RolloutOptions;
use crate::stage::NodeReport;
use boot_chain::BootChainUpdate;
use changes::NodeChanges;
use imgbuild_base::ByteSize;
use imgbuild_cluster::list_persistent_directories;
use source::{DeploySource, Recipient};
use upload::UploadPlan;

/// The state to deploy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeployGoal {
    Built,
    /// The running system, with the certificates and keys from the current recipe and lock.
    Certificates,
    /// The previous generation.
    Before,
}

/// The requested nodes that a deploy changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeployScope {
    /// For new keys and a new etcd, which every node must get.
    All,
    /// See [`RolloutOptions::choose_nodes`].
    WithoutIgnored,
}

#[derive(Clone, Debug)]
pub struct DeployOptions {
    pub goal: DeployGoal,
    pub scope: DeployScope,
    /// Whether to plan only, without changing any node.
    pub dry_run: bool,
    /// Whether nodes reboot even for changes that could be applied while they run.
    pub always_reboot: bool,
    /// Whether a Raspberry Pi may boot a new kernel. It cannot roll back from one that fails before
    /// the initramfs.
    pub may_change_kernel: bool,
    /// Whether the lock may be older than a node's. Its keys may never be.
    pub may_use_older_lock: bool,
    /// Whether nodes may get credentials again that an earlier deploy has taken away.
    pub may_restore_revoked: bool,
    /// Whether [known leaks](imgbuild_engine::project::hazards) are errors, as in an ordinary deploy.
    pub refuses_hazards: bool,
    pub rollout: RolloutOptions,
}

impl Default for DeployOptions {
    fn default() -> Self {
        Self {
            goal: DeployGoal::Built,
            scope: DeployScope::All,
            dry_run: false,
            always_reboot: false,
            may_change_kernel: false,
            may_use_older_lock: false,
            may_restore_revoked: false,
            refuses_hazards: false,
            rollout: RolloutOptions::default(),
        }
    }
}

/// The planned deploy of one node.
#[derive(Debug)]
pub struct NodePlan<'a> {
    node: RemoteNode<'a>,
    state: NodeState,
    source: DeploySource<'a>,
    boot_chain: BootChainUpdate,
    /// `None` if the node gets no new generation.
    upload: Option<UploadPlan>,
    pub changes: NodeChanges,
    obstacles: Vec<Obstacle>,
    packages: Vec<PackageChange>,
    /// See [`crate::rollout::ChangeImpact::is_rescue`].
    is_rescue: bool,
    /// The record for the new generation: see [`crate::node::Generation::loaded_ca`].
    loaded_ca: Option<CaPeriod>,
    /// Whether the cluster is down, and this member refuses its peers until it has restarted.
    refuses_peers: bool,
}

impl<'a> NodePlan<'a> {
    fn new(
        node: RemoteNode<'a>,
        state: NodeState,
        source: DeploySource<'a>,
        changes: NodeChanges,
    ) -> Self {
        Self {
            node,
            state,
            source,
            boot_chain: BootChainUpdate::default(),
            upload: None,
            changes,
            obstacles: Vec::new(),
            packages: Vec::new(),
            is_rescue: false,
            loaded_ca: None,
            refuses_peers: false,
        }
    }

    pub const fn name(&self) -> &str {
        self.node.name
    }

    const fn installs_build(&self) -> bool {
        matches!(self.source, DeploySource::Built(_))
    }

    const fn recipient(&self) -> Recipient<'_> {
        Recipient {
            node: &self.node,
            state: &self.state,
            source: &self.source,
        }
    }

    /// Returns `None` if the node does not reboot.
    fn reboot(&self) -> Option<PlannedReboot<'_>> {
        let system = self.source.system().filter(|_| self.installs_build());
        (self.changes.effect == DeployEffect::Restart).then(|| PlannedReboot {
            node: self.node,
            can_carry: self.state.can_carry(),
            persistent: system.map_or_default(|system| list_persistent_directories(&system.own)),
            system,
            is_rollback: matches!(self.source, DeploySource::Before(_)),
        })
    }

    fn report(&self) -> NodeReport {
        let upload = self.upload.as_ref();
        NodeReport {
            node: self.name().to_owned(),
            effect: self.changes.effect,
            changes: self.changes.what.clone(),
            outline: self.changes.outline.clone(),
            units: self.changes.affected_units(),
            reboot_causes: self.changes.reboot_causes.iter().cloned().collect(),
            packages: self.packages.clone(),
            size: upload.map_or(ByteSize::bytes(0), UploadPlan::bytes_sent),
            stored: upload.map_or(ByteSize::bytes(0), UploadPlan::bytes_stored),
            generation: self.state.running,
            gets_older_lock: (self.obstacles.iter()).any(|it| it.kind == ObstacleKind::OlderLock),
            took: None,
        }
    }

    /// Whether the node only gets new certificates, and keeps a system that differs from the build.
    pub const fn is_renewal(&self) -> bool {
        matches!(self.source, DeploySource::Renewed(..))
    }
}
