//! Access to a running cluster that will be changed.

pub mod access;
mod key_survey;

use crate::api::EtcdClient;
use crate::api::addresses::{self, ClusterAddresses, LocalCluster};
use crate::diagnosis::DataVerdict;
use crate::node::loaded_ca::KnownCas;
use crate::node::{Logins, NodeError, RemoteNode, SshKeys};
use crate::rollout::{RolloutContext, RolloutOptions};
use access::Credentials;
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::output::node_history::NodeHistory;
use imgbuild_engine::output::ssh_addresses;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_pki::ClusterSecret;
use imgbuild_recipe::resolved::Node;
pub(crate) use key_survey::KeySurvey;
use std::sync::OnceLock;

pub struct ClusterAccess {
    pub(crate) secret: ClusterSecret,
    pub(crate) keys: SshKeys,
    pub(crate) cas: KnownCas,
    pub(crate) client: EtcdClient,
    pub(crate) addresses: ClusterAddresses,
    data: OnceLock<DataVerdict>,
}

impl ClusterAccess {
    /// Connects to the local cluster if one is running from the request's output directory,
    /// otherwise to the recipe's addresses. Fails if a requested node was built without
    /// `deploy = true`, or the lock is behind any node.
    pub(crate) fn find(request: &BuildRequest) -> Result<Self, AnyError> {
        let access = Self::find_unchecked(request)?;
        access.check_keys(request)?;
        Ok(access)
    }

    /// Like [`Self::find`], for a command that changes no node, or has already checked its lock.
    pub(crate) fn find_unchecked(request: &BuildRequest) -> Result<Self, AnyError> {
        request.nodes().into_iter().try_for_each(require_deploy)?;
        Self::open(request)
    }

    pub(crate) fn survey_keys(&self, request: &BuildRequest) -> Result<KeySurvey, AnyError> {
        KeySurvey::take(request, &self.secret, &self.addresses, &self.keys)
    }

    /// Fails if the lock is behind a node that responds.
    pub(crate) fn check_keys(&self, request: &BuildRequest) -> Result<KeySurvey, AnyError> {
        let survey = self.survey_keys(request)?;
        survey.check(request.lock.keys())?;
        Ok(survey)
    }

    /// Derives the keys and locates the nodes, whether or not they accept deploys.
    pub fn open(request: &BuildRequest) -> Result<Self, AnyError> {
        let recipe = &request.project.recipe;
        let secret = request
            .secret()
            .read(request.secret_record(), &request.events)?;
        let composer = request.composer(&secret)?;
        ssh_addresses::record(&composer, recipe, &request.out)?;
        NodeHistory::read(recipe, &request.out).write(&request.out)?;
        let logins = Logins::new(recipe, composer.sources(), &request.out).into();
        let credentials = Credentials::of(&composer)?;
        let issuance = request.times.issuance(&request.lock);
        let cas = KnownCas::new(recipe, &request.lock, &secret, issuance, &composer);
        drop(composer);
        Ok(Self {
            data: OnceLock::new(),
            cas,
            keys: SshKeys::new(&secret, recipe, request.lock.keys().ssh, logins)?,
            client: EtcdClient::new(&credentials)?,
            addresses: match LocalCluster::find(&request.out) {
                Some(running) => running,
                None => addresses::from_recipe(recipe)?,
            },
            secret,
        })
    }

    /// Also looks for nodes at their former addresses, and accepts the host keys of their former names.
    pub(crate) fn follow_history(
        mut self,
        request: &BuildRequest,
        history: &NodeHistory,
    ) -> Result<Self, AnyError> {
        let recipe = &request.project.recipe;
        let composer = request.composer(&self.secret)?;
        let mut logins = Logins::new(recipe, composer.sources(), &request.out);
        drop(composer);
        for node in &recipe.nodes {
            let mut former = history.list_addresses(&node.name);
            former.retain(|at| recipe.nodes.iter().all(|other| other.address != *at));
            logins.add_former(node, &former);
        }
        self.keys.logins = logins.into();
        for node in &recipe.nodes {
            for former in history.list_names(&node.name) {
                let hosts = request.lock.keys().ssh;
                self.keys
                    .accept_former_name(&self.secret, node, former, hosts)?;
            }
        }
        Ok(self)
    }

    pub fn find_node<'a>(&'a self, name: &'a str) -> Result<RemoteNode<'a>, NodeError> {
        RemoteNode::find(name, &self.addresses, &self.keys)
    }

    /// Returns the request's nodes.
    pub(crate) fn nodes<'a>(
        &'a self,
        request: &'a BuildRequest,
    ) -> Result<Vec<RemoteNode<'a>>, NodeError> {
        let nodes = request.nodes().into_iter();
        nodes
            .map(|node| self.find_node(node.name.as_str()))
            .collect()
    }

    pub(crate) fn rollout_context<'a>(
        &'a self,
        request: &'a BuildRequest,
        options: &'a RolloutOptions,
    ) -> RolloutContext<'a> {
        RolloutContext {
            recipe: &request.project.recipe,
            client: &self.client,
            addresses: &self.addresses,
            keys: &self.keys,
            options,
            data: &self.data,
            events: &request.events,
        }
    }
}

pub(crate) fn require_deploy(node: &Node) -> Result<(), AnyError> {
    if node.access.deploy {
        return Ok(());
    }
    let error = Failure::Recipe.error(format!(
        "{} was not built with `deploy = true`, so it cannot be changed while it runs",
        node.name
    ));
    Err(error
        .hint("set `deploy = true` in [access], lock and build again, and flash the nodes' disks"))
}
