//! Access to a single running node, for `imgbuild logs`, `ssh` and `replace-disk`. It needs no
//! build, no etcd, no CA and no lock on the node.

use crate::api::addresses::{self, LocalCluster};
use crate::cluster_access::access::ClusterKeys;
use crate::node::{LogQuery, LogSink, LogSource, NodeError, RemoteNode, SshKeys};
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::node_index;
use imgbuild_engine::project::secret::SecretOptions;
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::values::DiskId;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

const ROOT: &str = "root";

const ADD_A_KEY: &str = "add your public key to `ssh_keys` in [access] or in a [[user]]";

#[derive(Debug)]
pub struct NodeAccess<'a> {
    node: &'a Node,
    /// `None` under `imgbuild run`, if the recipe has no ssh server.
    address: Option<SocketAddr>,
    keys: SshKeys,
}

impl<'a> NodeAccess<'a> {
    /// Locates a node in the cluster that `imgbuild run` has started from `out`, or else at the
    /// recipe's address.
    pub fn find(
        project: &'a Project,
        name: &str,
        out: &Path,
        secret: &SecretOptions,
        events: &Events,
    ) -> Result<Self, AnyError> {
        let mut found = Self::find_several(project, Some(name), out, secret, events)?;
        let error = || Failure::Cluster.error(format!("`imgbuild run` was started without {name}"));
        found
            .pop()
            .ok_or_else(|| error().hint("stop it, or start it again with this node"))
    }

    /// Like [`Self::find`], for all running nodes, or `only` one of them.
    pub fn find_several(
        project: &'a Project,
        only: Option<&str>,
        out: &Path,
        secret: &SecretOptions,
        events: &Events,
    ) -> Result<Vec<Self>, AnyError> {
        let recipe = &project.recipe;
        let nodes = match only {
            Some(name) => std::slice::from_ref(&recipe.nodes[node_index(recipe, name)?]),
            None => &recipe.nodes,
        };
        let addresses = match LocalCluster::find(out) {
            Some(running) => running,
            None => addresses::from_recipe(recipe)?,
        };
        let hint = "pass it with --secret FILE. Without it, use ssh directly, with the host keys in a \
                    build's admin/ssh_known_hosts";
        let cluster = ClusterKeys::read(project, out, secret, hint, events)?;
        let is_running = |node: &&Node| {
            addresses
                .node_names()
                .any(|name| name == node.name.as_str())
        };
        let access = |node: &'a Node| {
            Ok(Self {
                node,
                address: addresses.ssh_address(node.name.as_str()),
                keys: cluster.ssh_keys(out)?.with_short_timeout(),
            })
        };
        nodes.iter().filter(is_running).map(access).collect()
    }

    pub fn name(&self) -> &'a str {
        self.node.name.as_str()
    }

    /// Passes entries of the node's journal to `sink`, the oldest first.
    pub fn logs(&self, query: &LogQuery<'_>, sink: &mut LogSink<'_>) -> Result<(), AnyError> {
        let name = &self.node.name;
        let by_hand = format!("`imgbuild ssh NAME {name} -- journalctl --boot`");
        if !self.node.access.deploy {
            let text =
                format!("{name} was not built with `deploy = true`, so its logs cannot be read");
            return Err(Failure::Recipe.error(text).hint(format!(
                "if it has your ssh key, run {by_hand}; in QEMU, type `logs {name}` in `imgbuild run`"
            )));
        }
        let mut has_answered = false;
        let result = self.remote_node()?.logs(query, &mut |entry| {
            has_answered = true;
            sink(entry)
        });
        result.map_err(|error| match error {
            NodeError::Outdated(_) => AnyError::from(error).hint(format!(
                "deploy first, with `imgbuild deploy NAME`, or run {by_hand}"
            )),
            NodeError::Unreachable { .. } if has_answered => Failure::Cluster
                .error(format!("lost the connection to {name}"))
                .hint("if it has rebooted, pass --previous to see its last entries"),
            NodeError::Refused { .. } if query.source == LogSource::Previous => {
                AnyError::from(error).hint("if this is its first boot, omit --previous")
            }
            error => error.into(),
        })
    }

    /// Formats a blank disk for the missing `[[disk]]` named `disk`, and returns its device.
    pub fn replace_disk(&self, disk: &str) -> Result<String, AnyError> {
        let (name, disks) = (&self.node.name, &self.node.system.disks);
        let Some(found) = disks.iter().find(|it| it.name.as_str() == disk) else {
            let names: Vec<&str> = disks.iter().map(|it| it.name.as_str()).collect();
            let error = Failure::Usage.error(format!("{name} has no disk named {disk:?}"));
            return Err(error.hint(if names.is_empty() {
                "add a [[disk]] to the recipe, and deploy".to_owned()
            } else {
                format!("pass one of {}", names.join(", "))
            }));
        };
        if !self.node.access.deploy {
            let error = Failure::Recipe.error(format!("{name} was not built with `deploy = true`"));
            return Err(error.hint(format!(
                "run `/usr/lib/imgbuild/disks replace {disk}` on the node, as root"
            )));
        }
        let selector = found.selector.as_ref().map_or("", DiskId::as_str);
        Ok(self.remote_node()?.replace_disk(disk, selector)?)
    }

    /// Returns root, or the first user with an ssh key if root has none.
    pub fn default_user(&self) -> &'a str {
        self.users_with_keys().next().unwrap_or(ROOT)
    }

    /// Returns an ssh command that logs in with the person's own keys and settings.
    pub fn login_command(&self, user: &str) -> Result<Command, AnyError> {
        let remote = self.remote_node()?;
        Ok(self.keys.personal_login(remote.name, remote.address, user))
    }

    /// Returns the error for a login that ssh could not establish or keep.
    pub fn login_failed(&self, user: &str) -> AnyError {
        let name = &self.node.name;
        let users: Vec<&str> = self.users_with_keys().collect();
        let key = if users.contains(&user) {
            "pass your private key with `-- -i FILE`".to_owned()
        } else if users.is_empty() {
            format!("{ADD_A_KEY}, and deploy")
        } else {
            format!(
                "log in as {}, since the recipe has no key for {user}",
                users.join(" or ")
            )
        };
        let error = Failure::Cluster.error(format!("the ssh connection to {user}@{name} failed"));
        error.hint(format!(
            "check with `imgbuild status NAME` that the node is running. If permission was denied, {key}"
        ))
    }

    fn users_with_keys(&self) -> impl Iterator<Item = &'a str> {
        let root = self.node.access.ssh.iter().map(|ssh| (ROOT, &ssh.keys));
        let accounts = self.node.system.accounts.iter();
        root.chain(accounts.map(|account| (account.name.as_str(), &account.ssh_keys)))
            .filter(|(_, keys)| !keys.is_empty())
            .map(|(user, _)| user)
    }

    fn remote_node(&self) -> Result<RemoteNode<'_>, AnyError> {
        let name = self.node.name.as_str();
        let address = self.address.ok_or_else(|| {
            let error = Failure::Recipe.error(format!("{name} has no ssh server"));
            error.hint(format!("{ADD_A_KEY}, then lock and run the recipe again"))
        })?;
        Ok(RemoteNode {
            name,
            address,
            keys: &self.keys,
        })
    }
}
