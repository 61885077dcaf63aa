//! The addresses of a cluster's nodes.

use crate::api::{Endpoint, EndpointError};
use imgbuild_base::{AnyError, Failure, input};
use imgbuild_cluster::config::{client_urls, http_url};
use imgbuild_cluster::sshd;
use imgbuild_recipe::Recipe;
use std::fs::TryLockError;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

/// Network addresses of a cluster's nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterAddresses {
    pub members: Vec<MemberAddress>,
    /// The nodes that are not members.
    pub others: Vec<NonMemberAddress>,
}

/// The address of a node that is not a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NonMemberAddress {
    pub node: String,
    /// Its ssh server, if it has one.
    pub ssh: Option<SocketAddr>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberAddress {
    /// The node's name, or `None` if only the address is known.
    pub node: Option<String>,
    pub endpoint: Endpoint,
    /// The endpoint that serves `/version`, if it differs from `endpoint`.
    pub http: Option<Endpoint>,
    /// The node's ssh server, if known.
    pub ssh: Option<SocketAddr>,
    /// Whether it is known to be a Raspberry Pi, which makes a slow leader.
    pub is_raspberry_pi: bool,
}

impl ClusterAddresses {
    /// Returns the node names that are known.
    pub fn node_names(&self) -> impl Iterator<Item = &str> {
        self.members
            .iter()
            .filter_map(|member| member.node.as_deref())
            .chain(self.others.iter().map(|other| other.node.as_str()))
    }

    /// Returns the address of a node's ssh server, if known.
    pub fn ssh_address(&self, node: &str) -> Option<SocketAddr> {
        let member = self
            .members
            .iter()
            .find(|member| member.node.as_deref() == Some(node));
        let other = self.others.iter().find(|other| other.node == node);
        member
            .and_then(|member| member.ssh)
            .or_else(|| other.and_then(|other| other.ssh))
    }
}

/// Rejects a recipe without etcd, for commands that need members.
pub fn check_members(recipe: &Recipe) -> Result<(), AnyError> {
    if recipe.members().next().is_some() {
        return Ok(());
    }
    let name = &recipe.cluster.name;
    let error = Failure::Recipe.error(format!(
        "{name} has no etcd: the recipe sets `etcd = false`"
    ));
    Err(error.hint(
        "this command applies only to members; `imgbuild status`, `deploy` and `renew` also work without etcd",
    ))
}

/// Returns the addresses of a recipe's nodes on their network.
///
/// # Errors
/// [`EndpointError`] if a node's advertised URL is not a valid endpoint.
pub fn from_recipe(recipe: &Recipe) -> Result<ClusterAddresses, EndpointError> {
    let first = recipe
        .members()
        .filter_map(|node| Some((node, client_urls(node).next()?)));
    let members = first
        .map(|(node, url)| {
            Ok(MemberAddress {
                node: Some(node.name.to_string()),
                http: match http_url(node) {
                    Some(other) if other != url => Some(other.parse()?),
                    _ => None,
                },
                endpoint: url.parse()?,
                is_raspberry_pi: node.machine().is_raspberry_pi(),
                ssh: Some(SocketAddr::new(node.address, sshd::DEFAULT_PORT)),
            })
        })
        .collect::<Result<_, EndpointError>>()?;
    let others = recipe
        .nodes
        .iter()
        .filter(|node| node.member().is_none())
        .map(|node| NonMemberAddress {
            node: node.name.to_string(),
            ssh: Some(SocketAddr::new(node.address, sshd::DEFAULT_PORT)),
        });
    Ok(ClusterAddresses {
        members,
        others: others.collect(),
    })
}

/// File in the output directory that lists the addresses of a cluster under `imgbuild run`.
const FILE: &str = ".running";
/// Ends the line of a member that is a Raspberry Pi.
const RASPBERRY_PI: &str = " raspberry-pi";

/// Placeholder for the endpoint of a node that is not a member.
const NO_ENDPOINT: &str = "-";

/// Advertises a cluster under `imgbuild run` to other commands until dropped. They check the file's
/// `flock(2)` lock, which is released even if the process is killed.
#[derive(Debug)]
pub struct LocalCluster {
    path: PathBuf,
    _locked: fs_err::File,
}

impl LocalCluster {
    /// Publishes the addresses of the cluster built into `out`. Returns `None` if that cluster is
    /// already running.
    pub fn publish(out: &Path, addresses: &ClusterAddresses) -> io::Result<Option<Self>> {
        let path = out.join(FILE);
        let mut file = fs_err::OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)?;
        match file.file().try_lock() {
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
            Ok(()) => file.set_len(0)?,
        }
        let line = |node: &str, endpoint: &str, ssh: Option<SocketAddr>, board: &str| {
            let ssh = ssh.map_or_default(|ssh| format!(" {ssh}"));
            format!("{node} {endpoint}{ssh}{board}\n")
        };
        let members = addresses.members.iter().map(|address| {
            let node = address.node.as_deref().unwrap_or_default();
            let board = if address.is_raspberry_pi {
                RASPBERRY_PI
            } else {
                ""
            };
            line(node, &address.endpoint.to_string(), address.ssh, board)
        });
        let others = addresses
            .others
            .iter()
            .map(|other| line(&other.node, NO_ENDPOINT, other.ssh, ""));
        let lines = members.chain(others);
        file.write_all(lines.collect::<String>().as_bytes())?;
        Ok(Some(Self {
            path,
            _locked: file,
        }))
    }

    /// Returns the addresses of the cluster built into `out`, if it is running.
    pub fn find(out: &Path) -> Option<ClusterAddresses> {
        let file = fs_err::File::open(out.join(FILE)).ok()?;
        if file.file().try_lock_shared().is_ok() {
            return None;
        }
        let text = input::read_to_string(out.join(FILE)).ok()?;
        let mut addresses = ClusterAddresses::default();
        for line in text.lines() {
            let mut words = line.split(' ');
            let (node, endpoint) = (words.next()?.to_owned(), words.next()?);
            let ssh = words.next().and_then(|ssh| ssh.parse().ok());
            match endpoint {
                NO_ENDPOINT => addresses.others.push(NonMemberAddress { node, ssh }),
                _ => addresses.members.push(MemberAddress {
                    node: Some(node),
                    endpoint: endpoint.parse().ok()?,
                    http: None,
                    ssh,
                    is_raspberry_pi: line.ends_with(RASPBERRY_PI),
                }),
            }
        }
        (addresses != ClusterAddresses::default()).then_some(addresses)
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        // A leftover file is harmless: it is no longer locked.
        let _ = fs_err::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_local_cluster_only_while_it_runs() {
        let dir = tempfile::tempdir().unwrap();
        let addresses = ClusterAddresses {
            members: vec![MemberAddress {
                is_raspberry_pi: true,
                node: Some("e1".to_owned()),
                endpoint: "https://127.0.0.1:4001".parse().unwrap(),
                http: None,
                ssh: Some("127.0.0.1:4002".parse().unwrap()),
            }],
            others: vec![NonMemberAddress {
                node: "watch".to_owned(),
                ssh: Some("127.0.0.1:4003".parse().unwrap()),
            }],
        };
        assert_eq!(addresses.ssh_address("watch"), addresses.others[0].ssh);
        assert_eq!(LocalCluster::find(dir.path()), None);
        let running = LocalCluster::publish(dir.path(), &addresses)
            .unwrap()
            .unwrap();
        assert_eq!(LocalCluster::find(dir.path()).as_ref(), Some(&addresses));
        assert!(
            LocalCluster::publish(dir.path(), &addresses)
                .unwrap()
                .is_none()
        );
        drop(running);
        assert_eq!(LocalCluster::find(dir.path()), None);
        // A killed process leaves the file behind, unlocked.
        fs_err::write(dir.path().join(FILE), "e1 https://127.0.0.1:4001\n").unwrap();
        assert_eq!(LocalCluster::find(dir.path()), None);
    }
}
