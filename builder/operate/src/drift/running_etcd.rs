//! The etcd that the nodes run. It differs from the recipe's after an edit that has not been deployed,
//! and after a rollback.

use crate::api::EtcdClient;
use crate::api::addresses::{ClusterAddresses, LocalCluster, MemberAddress};
use crate::cluster_access::ClusterAccess;
use crate::drift::moved_nodes::has_peer_urls;
use crate::node::{RemoteNode, query_each};
use crate::survey::Survey;
use imgbuild_base::{AnyError, Failure, Untrusted};
use imgbuild_cluster::resolve_log_dir;
use imgbuild_engine::lock::Lock;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{MemberNode, Node};
use imgbuild_recipe::values::EtcdVersion;

impl ClusterAccess {
    /// Applies [`add_listed_members`], for a command that stops members or changes them.
    pub(crate) fn with_listed_members(mut self, request: &BuildRequest) -> Self {
        // `imgbuild run` publishes the members that it has started, at different addresses than etcd lists.
        if LocalCluster::find(&request.out).is_none() {
            add_listed_members(&self.client, &mut self.addresses);
        }
        self
    }
}

/// Counts the nodes that etcd lists as members, although the recipe now sets `member = false` for them.
pub fn add_listed_members(client: &EtcdClient, addresses: &mut ClusterAddresses) {
    if addresses.others.is_empty() {
        return;
    }
    // The survey that follows reports the members that do not respond.
    let lists = query_each(&addresses.members, |it| client.members(&it.endpoint));
    let shortest = lists.into_iter().flatten().min_by_key(Vec::len);
    for listed in shortest.unwrap_or_default() {
        let index = addresses
            .others
            .iter()
            .position(|it| it.node == listed.name);
        let endpoint = listed.client_urls.first().and_then(|url| url.parse().ok());
        if let Some((index, endpoint)) = index.zip(endpoint) {
            let other = addresses.others.remove(index);
            addresses.members.push(MemberAddress {
                node: Some(other.node),
                endpoint,
                http: None,
                ssh: other.ssh,
                is_raspberry_pi: false,
            });
        }
    }
}

/// Fails if a member that the recipe leaves out may still be running. It would go on serving the old data.
pub(crate) fn check_no_member_left_out(recipe: &Recipe, survey: &Survey) -> Result<(), AnyError> {
    let has_quorum = survey.leader.is_some();
    for member in survey.voters() {
        let is_other = |node: &Node| node.name.as_str() == member.name && node.member().is_none();
        let is_left_out = member.endpoint.is_none() || recipe.nodes.iter().any(is_other);
        if is_left_out && (has_quorum || member.answer.is_ok()) {
            let name = Untrusted(&member.name);
            let error = Failure::Recipe.error(format!(
                "etcd lists {name} as a member, but the recipe does not"
            ));
            return Err(error.hint(format!(
                "the cluster has not changed. Make it a member in the recipe again; to get rid of it, then run \
                 `imgbuild member NAME remove {name}`"
            )));
        }
    }
    Ok(())
}

/// Fails if a running member has different peer URLs than the recipe's `advertise_peer`, at which it may
/// not listen yet. It always listens at the default one.
pub(crate) fn check_peer_urls(recipe: &Recipe, survey: &Survey) -> Result<(), AnyError> {
    for node in recipe.members().filter(|it| !it.advertised.peer.is_empty()) {
        if let Some(member) = survey.find_by_name(node.name.as_str())
            && let (Ok(_), Some(listed)) = (&member.answer, &member.listed)
            && !has_peer_urls(listed, node)
        {
            let error = Failure::Recipe.error(format!(
                "etcd lists {} at {}, which differs from `advertise_peer` in the recipe",
                node.name,
                Untrusted(&listed.peer_urls.join(","))
            ));
            return Err(error.hint(
                "the cluster has not changed. Undo that change in the recipe, or first run `imgbuild \
                 deploy NAME --move`",
            ));
        }
    }
    Ok(())
}

/// Fails unless the node has etcd's data and binaries where the recipe does. With a `version`, it must
/// also run that minor version.
pub(crate) fn check_setup(
    agent: &RemoteNode<'_>,
    node: MemberNode<'_>,
    version: Option<EtcdVersion>,
) -> Result<(), AnyError> {
    let (name, setup, etcd) = (agent.name, agent.etcd_setup()?, node.etcd);
    if setup.is_absent {
        let error = Failure::Recipe.error(format!(
            "{name} runs no etcd, but is a member in the recipe"
        ));
        return Err(error.hint(
            "the cluster has not changed. Build the node's image and write it to its disk, or set \
             `member = false`",
        ));
    }
    let series = |it: EtcdVersion| format!("{}.{}", it.major, it.minor);
    let comparisons = [
        (
            "data directory",
            setup.data_dir,
            Some(etcd.data_dir.absolute()),
        ),
        ("log directory", setup.log_dir, Some(resolve_log_dir(etcd))),
        (
            "directory of binaries",
            setup.bin_dir,
            Some(etcd.bin_dir.absolute()),
        ),
        ("version", setup.version.map(series), version.map(series)),
    ];
    for (what, running, wanted) in comparisons {
        if let Some((running, wanted)) = running.zip(wanted)
            && running != wanted
        {
            let running = Untrusted(&running);
            let error = format!("etcd's {what} is {running} on {name}, but {wanted} in the recipe");
            return Err(Failure::Recipe.error(error).hint(
                "the cluster has not changed. Undo that change in the recipe's [etcd], or deploy it first",
            ));
        }
    }
    Ok(())
}

/// Returns the version of etcd that a build gives the node. Only the lock has that of Debian's package.
pub(crate) fn find_locked_version(node: &Node, lock: &Lock) -> Option<EtcdVersion> {
    let (source, _) = node.etcd_binaries()?;
    source.version().or_else(|| {
        let mut packages = lock.debian(node.machine()).packages.iter();
        let package = packages.find(|it| it.name.as_str() == "etcd-server")?;
        parse_debian_version(&package.version.to_string())
    })
}

/// Returns the upstream part of a version such as `1:3.5.16+dfsg-4`.
pub(crate) fn parse_debian_version(version: &str) -> Option<EtcdVersion> {
    let without_epoch = version.rsplit(':').next()?;
    without_epoch.split(['-', '+', '~']).next()?.parse().ok()
}
