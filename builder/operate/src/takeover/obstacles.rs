//! Finds the reasons why a node cannot join members that were set up by hand. It only reads.

use super::finding::{doubt, obstacle};
use crate::advice::Advice;
use crate::api::{Endpoint, EtcdClient, Handshake, Member};
use crate::drift::moved_nodes::has_peer_urls;
use crate::drift::running_etcd::find_locked_version;
use crate::survey::{Survey, SurveyedMember};
use imgbuild_base::{ByteSize, EtcdVersion};
use imgbuild_cluster::{Composer, budget, limits};
use imgbuild_engine::lock::Lock;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::MemberNode;

/// Older members crash on requests that later ones know, such as `auth status`.
pub(super) const OLDEST_MEMBER: EtcdVersion = EtcdVersion::new(3, 5, 0);
/// Older versions take only one name in the filter of their peer port.
const OLDEST_NODE: EtcdVersion = EtcdVersion::new(3, 5, 15);

const BY_SNAPSHOT: &str = "or move the data with a snapshot: see docs/existing-systems.md";

/// The comparison of a recipe with the members that are not yet moved.
#[derive(Clone, Copy)]
pub struct TakeoverCheck<'a> {
    pub recipe: &'a Recipe,
    pub lock: Option<&'a Lock>,
    /// Issues the nodes' certificates. It needs the secret and the CA's key.
    pub composer: Option<&'a Composer<'a>>,
    pub client: &'a EtcdClient,
    pub survey: &'a Survey,
}

impl TakeoverCheck<'_> {
    /// Returns the obstacles for `nodes` as urgent advice, and as other advice the checks that could not be made.
    pub fn run(&self, nodes: &[MemberNode<'_>]) -> Vec<Advice> {
        let foreign = Vec::from_iter(
            self.survey
                .members
                .iter()
                .filter(|member| member.is_foreign()),
        );
        let Some(first) = foreign.first() else {
            return Vec::new();
        };
        // With these, nothing else matters.
        let unsupported = foreign.iter().find_map(|member| {
            let version = &member.answer.as_ref().ok()?.status.version;
            check_support(member.listed.as_ref()?, version)
        });
        if let Some(obstacle) = unsupported {
            return vec![obstacle];
        }
        let mut found = Vec::from_iter(check_setting(self.recipe, self.survey));
        found.extend(foreign.iter().find_map(|member| self.check_urls(member)));
        found.extend(
            foreign
                .iter()
                .find_map(|member| self.check_version(member, nodes)),
        );
        found.extend(self.check_quota(nodes));
        found.extend(foreign.iter().find_map(|member| self.check_login(member)));
        found.extend(self.check_anonymous_clients(first));
        found.extend(self.list_silent(nodes));
        found.extend(match self.composer {
            Some(composer) => super::peers::check(self.recipe, composer, &foreign, nodes),
            None => vec![doubt(
                "the peer certificates were not checked",
                "run `imgbuild status NAME` with the secret and the CA's key, without --admin",
            )],
        });
        found
    }

    /// A new member compares its list of the others with the cluster's.
    fn check_urls(&self, member: &SurveyedMember) -> Option<Advice> {
        let (name, listed) = (&member.name, member.listed.as_ref()?);
        let node = self
            .recipe
            .members()
            .find(|node| node.name.as_str() == name);
        if node.is_some_and(|node| has_peer_urls(listed, node)) {
            return None;
        }
        let urls = &listed.peer_urls;
        Some(obstacle(
            format!("the recipe has no node {name} with the peer URLs that etcd lists for it"),
            format!("set `name = {name:?}` and `etcd.advertise_peer = {urls:?}` in its [[node]]"),
        ))
    }

    fn check_version(&self, member: &SurveyedMember, nodes: &[MemberNode<'_>]) -> Option<Advice> {
        let name = &member.name;
        let running = member
            .answer
            .as_ref()
            .ok()?
            .status
            .version
            .parse::<EtcdVersion>();
        let locked = nodes
            .iter()
            .map(|node| find_locked_version(node.node, self.lock?));
        let (Ok(running), Some(mut locked)) = (running, locked.collect::<Option<Vec<_>>>()) else {
            return Some(doubt(
                format!("the version of etcd on {name} was not compared with the recipe's"),
                "make sure that both have the same minor version",
            ));
        };
        let series = |version: EtcdVersion| format!("{}.{}", version.major, version.minor);
        locked.retain(|version| series(*version) != series(running) || *version < OLDEST_NODE);
        Some(obstacle(
            format!(
                "{name} runs etcd {running}, but the recipe has {}",
                locked.first()?
            ),
            format!(
                "set `version = \"{}\"` in [etcd], and run `imgbuild lock NAME --update etcd`. All members need \
                 the same minor version until they are moved",
                series(running)
            ),
        ))
    }

    /// Only a running node knows its disk and memory, so `member` checks those.
    fn check_quota(&self, nodes: &[MemberNode<'_>]) -> Option<Advice> {
        let size = self.survey.responding().map(|(_, it)| it.size).max()?;
        let (database, wanted) = (ByteSize::bytes(size), ByteSize::bytes(size + size / 4));
        let quota = |node: &MemberNode<'_>| limits::max_quota(self.recipe, *node);
        if let Some(node) = nodes.iter().find(|node| quota(node) < wanted) {
            return Some(obstacle(
                format!(
                    "the database has {database}, too much for the quota of {} on {}",
                    quota(node),
                    node.name
                ),
                format!(
                    "set `quota` in [etcd] to at least {wanted}, or compact and defragment the database"
                ),
            ));
        }
        let disk = budget::DiskBudget::with_quota(wanted).partition_size();
        (wanted > budget::min_quota()).then(|| {
            doubt(
                format!("the database has {database}, and a machine's disk is measured only once it is flashed"),
                format!("make sure that each machine has {disk} for /var: see docs/space.md"),
            )
        })
    }

    fn check_login(&self, member: &SurveyedMember) -> Option<Advice> {
        self.survey.failure_tolerance()?;
        let error = self.client.catch_up(member.endpoint.as_ref()?).err()?;
        error.is_denial().then(|| {
            obstacle(
                format!(
                    "{} does not accept the administrator's certificate as the user root",
                    member.name
                ),
                "start its etcd with --client-cert-auth",
            )
        })
    }

    fn check_anonymous_clients(&self, member: &SurveyedMember) -> Option<Advice> {
        let answer = self
            .client
            .shake_hands_without_certificate(member.endpoint.as_ref()?);
        matches!(answer, Handshake::Accepted(_)).then(|| {
            doubt(
                format!(
                    "{} accepts clients without a certificate, and the nodes will not",
                    member.name
                ),
                "give each client a certificate first: `imgbuild pki NAME client CN`",
            )
        })
    }

    fn list_silent(&self, nodes: &[MemberNode<'_>]) -> Vec<Advice> {
        let is_joining = |name: &str| nodes.iter().any(|node| node.name.as_str() == name);
        let silent = self
            .survey
            .voters()
            .filter(|member| member.answer.is_err() && !is_joining(&member.name));
        let describe = |member: &SurveyedMember| {
            doubt(
                format!(
                    "{} does not respond, so its version and certificate were not checked",
                    member.name
                ),
                "switch it on, and run `imgbuild status NAME`",
            )
        };
        silent.map(describe).collect()
    }
}

/// Finds a reason why no recipe can have nodes in one cluster with this member.
pub(super) fn check_support(member: &Member, version: &str) -> Option<Advice> {
    let name = &member.name;
    if version
        .parse()
        .is_ok_and(|it: EtcdVersion| it < OLDEST_MEMBER)
    {
        return Some(obstacle(
            format!("{name} runs etcd {version}, which is older than 3.5"),
            format!("upgrade the members in place, one minor version at a time, {BY_SNAPSHOT}"),
        ));
    }
    let has_tls = |url: &&String| url.parse().is_ok_and(|url: Endpoint| url.has_tls());
    let url = member.peer_urls.iter().find(|url| !has_tls(url))?;
    Some(obstacle(
        format!("{name} has no TLS between peers: its peer URL is {url}"),
        format!("give the members peer certificates and https URLs, {BY_SNAPSHOT}"),
    ))
}

pub(super) fn check_setting(recipe: &Recipe, survey: &Survey) -> Option<Advice> {
    let foreign = survey.list_foreign();
    (!foreign.is_empty() && !recipe.cluster.is_taking_over).then(|| {
        obstacle(
            format!(
                "the recipe does not allow members that were set up by hand: {}",
                foreign.join(", ")
            ),
            "set `takeover = true` in [cluster]",
        )
    })
}
