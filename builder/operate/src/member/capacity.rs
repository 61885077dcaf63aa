//! Checks that a new member can hold the database. One that cannot would stop the writes of all members.

use crate::cluster_access::ClusterAccess;
use crate::node::{NodeState, QuotaLimit};
use crate::survey::Survey;
use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_cluster::budget;

/// The leader's database, which a new member receives as a whole file. Sizes are in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderDatabase {
    size: u64,
    quota: Option<u64>,
}

impl LeaderDatabase {
    /// Returns `None` without a leader, when no member can be added anyway.
    pub(crate) fn measure(cluster: &ClusterAccess) -> Option<Self> {
        let survey = Survey::take(&cluster.client, &cluster.addresses.members);
        let leader = survey.find_by_id(survey.leader?)?;
        let status = &leader.answer.as_ref().ok()?.status;
        // etcd 3.5 does not report its quota.
        Some(Self {
            size: status.size,
            quota: match status.quota {
                0 => read_quota(cluster, &leader.name),
                quota => Some(quota),
            },
        })
    }

    /// Describes the database of the only member with data, which will be the leader.
    pub(crate) fn of_survivor(cluster: &ClusterAccess, name: &str, size: u64) -> Self {
        let quota = read_quota(cluster, name);
        Self { size, quota }
    }

    /// Fails unless the node's quota and disk have space for the database.
    pub(crate) fn check_fit(self, name: &str, state: &NodeState) -> Result<(), AnyError> {
        let database = ByteSize::bytes(self.size);
        let refuse = |problem: String, remedy: &str| {
            let error = format!("{name} cannot hold the database of {database}: {problem}");
            Err(Failure::Cluster.error(error).hint(format!(
                "the cluster has not changed. {remedy}; or shrink the database with `imgbuild defrag \
                 NAME --compact`"
            )))
        };
        let enlarge = "Enlarge its disk, and reboot it";
        // `status` warns from four fifths of the quota. A machine like the leader's is always enough.
        let wanted = (self.size + self.size / 4).min(self.quota.unwrap_or(u64::MAX));
        if let Some(quota) = state.space.quota
            && let bytes = state.space.empty_quota.unwrap_or(quota.bytes)
            && bytes < wanted
        {
            let [bytes, wanted] = [bytes, wanted].map(ByteSize::bytes);
            let remedy = match quota.limited_by {
                QuotaLimit::Disk => enlarge,
                QuotaLimit::Memory => "Give it more memory",
                QuotaLimit::Recipe | QuotaLimit::Default => "Raise `etcd.quota`, and reflash it",
            };
            return refuse(
                format!("its quota is {bytes}, and must be {wanted}"),
                remedy,
            );
        }
        let free = state
            .space
            .disks
            .first()
            .map_or(state.state.1, |it| it.free);
        let wanted = self.size + budget::log_file().get();
        if free < wanted {
            let [free, wanted] = [free, wanted].map(ByteSize::bytes);
            let remedy = if state.space.has_former_data {
                "Remove its former data with `imgbuild restore NAME --clean-up`"
            } else {
                enlarge
            };
            return refuse(
                format!("its disk has {free} free, and needs {wanted}"),
                remedy,
            );
        }
        Ok(())
    }
}

fn read_quota(cluster: &ClusterAccess, name: &str) -> Option<u64> {
    let state = cluster.find_node(name).ok()?.health().ok()?;
    Some(state.space.quota?.bytes)
}
