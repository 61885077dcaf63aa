//! Finds the address and user name with which a node accepts the deploy key. Both depend on the
//! generation that it runs, so they can change in the middle of a deploy, and again in a rollback.

use imgbuild_cluster::RecipeFiles;
use imgbuild_cluster::sshd::{self, SshdConfig};
use imgbuild_engine::output::ssh_addresses;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

const ROOT: &str = "root";

/// Time to wait for one of several addresses. A firewall drops connections to the wrong ones.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug)]
pub(super) struct Login {
    pub(super) user: &'static str,
    pub(super) address: SocketAddr,
}

/// The possible logins of each node, by name.
#[derive(Debug)]
pub(crate) struct Logins(BTreeMap<String, NodeLogins>);

#[derive(Debug)]
struct NodeLogins {
    /// The most likely first.
    addresses: Vec<SocketAddr>,
    found: Mutex<WorkingLogin>,
}

#[derive(Debug)]
struct WorkingLogin {
    user: &'static str,
    address: Option<SocketAddr>,
}

impl NodeLogins {
    fn lock_working(&self) -> MutexGuard<'_, WorkingLogin> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Logins {
    /// Collects the logins of the recipe, and of earlier builds into `out`.
    pub(crate) fn new(recipe: &Recipe, sources: &RecipeFiles, out: &Path) -> Self {
        let nodes = recipe.nodes.iter().map(|node| {
            let server = SshdConfig::find(recipe, sources, node);
            let user = if server.as_ref().is_some_and(SshdConfig::is_configured) {
                sshd::DEPLOY_USER
            } else {
                ROOT
            };
            let logins = NodeLogins {
                addresses: ssh_addresses::candidates(server.as_ref(), node, out),
                found: Mutex::new(WorkingLogin {
                    user,
                    address: None,
                }),
            };
            (node.name.to_string(), logins)
        });
        Self(nodes.collect())
    }

    /// Tries the node's former addresses last, with each of its ports.
    pub(crate) fn add_former(&mut self, node: &Node, former: &[IpAddr]) {
        if let Some(logins) = self.0.get_mut(node.name.as_str()) {
            let own = logins.addresses.iter().filter(|at| at.ip() == node.address);
            let ports: Vec<u16> = own.map(SocketAddr::port).collect();
            for ip in former {
                let sockets = ports.iter().map(|port| SocketAddr::new(*ip, *port));
                logins.addresses.extend(sockets);
            }
        }
    }

    /// Returns the login to try. `usual` is the node's address unless its recipe changes it.
    pub(super) fn current(&self, node: &str, usual: SocketAddr) -> Login {
        let Some(logins) = self.0.get(node) else {
            return Login {
                user: ROOT,
                address: usual,
            };
        };
        let mut found = logins.lock_working();
        // `imgbuild run` forwards a loopback port to whichever port the node uses.
        let addresses = if usual.ip().is_loopback() {
            &[usual][..]
        } else {
            &logins.addresses
        };
        if found.address.is_none() && addresses.len() > 1 {
            let answers = |address: &_| TcpStream::connect_timeout(address, PROBE_TIMEOUT).is_ok();
            found.address = addresses.iter().copied().find(answers);
        }
        let address = found.address.or(addresses.first().copied());
        Login {
            user: found.user,
            address: address.unwrap_or(usual),
        }
    }

    /// Makes the next login search for the address again.
    pub(super) fn forget_address(&self, node: &str) {
        if let Some(logins) = self.0.get(node) {
            logins.lock_working().address = None;
        }
    }

    /// Makes the next login use the other of the two user names.
    pub(super) fn switch_user(&self, node: &str) {
        if let Some(logins) = self.0.get(node) {
            let mut found = logins.lock_working();
            found.user = if found.user == ROOT {
                sshd::DEPLOY_USER
            } else {
                ROOT
            };
        }
    }
}
