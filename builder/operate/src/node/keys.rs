//! The ssh credentials for a cluster's nodes: the deploy key and the host keys, all derived from
//! the cluster secret. The user's own ssh configuration is never changed, and is read only for
//! their own logins.

use super::held::HeldLocks;
use super::logins::Logins;
use super::signer::SigningSocket;
use fs_err::os::unix::fs::OpenOptionsExt as _;
use imgbuild_base::{AnyError, Failure, NodeName, with_causes};
use imgbuild_cluster::HostKeyGenerations;
use imgbuild_cluster::access::{deploy_key, known_hosts};
use imgbuild_engine::output::{TemporaryDir, private_socket_dir};
use imgbuild_pki::{ClusterSecret, SshAgent};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::ffi::OsString;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

/// A key exchange is slow on a small, busy board.
const CONNECT_TIMEOUT: &str = "ConnectTimeout=45";
const SHORT_CONNECT_TIMEOUT: &str = "ConnectTimeout=15";

/// A temporary directory with the public keys, the signing agent's socket and ssh's control
/// sockets.
#[derive(Debug)]
pub struct SshKeys {
    /// The node locks that this run holds.
    pub(super) held: HeldLocks,
    pub(crate) logins: Arc<Logins>,
    signer: SigningSocket,
    dir: TemporaryDir,
    connect_timeout: &'static str,
}

impl SshKeys {
    /// Derives the cluster's keys and starts the signing agent.
    pub(crate) fn new(
        secret: &ClusterSecret,
        recipe: &Recipe,
        hosts: HostKeyGenerations,
        logins: Arc<Logins>,
    ) -> Result<Self, AnyError> {
        // While the secret is being replaced, some nodes accept only the former one's key.
        let keys = secret.history().take(2).map(deploy_key);
        let keys = keys.collect::<Result<Vec<_>, _>>()?;
        let mut known = String::new();
        for node in &recipe.nodes {
            known.push_str(&known_hosts(secret, node, hosts, &[node.name.to_string()])?);
        }
        let agent =
            SshAgent::new(&keys).map_err(|error| Failure::Other.error(with_causes(&error)))?;
        Self::create_in_temp_dir(keys[0].public(), &known, agent, logins)
            .map_err(|error| AnyError::from(error).while_doing("writing the ssh keys"))
    }

    fn create_in_temp_dir(
        public: &str,
        known: &str,
        agent: SshAgent,
        logins: Arc<Logins>,
    ) -> io::Result<Self> {
        let dir = private_socket_dir("imgbuild-")?;
        write_private(&dir.path().join("key.pub"), public)?;
        write_private(&dir.path().join("known_hosts"), known)?;
        Ok(Self {
            held: HeldLocks::default(),
            logins,
            signer: SigningSocket::start(agent, dir.path())?,
            dir,
            connect_timeout: CONNECT_TIMEOUT,
        })
    }

    /// Also accepts the host key that the node had under a former name.
    pub(crate) fn accept_former_name(
        &self,
        secret: &ClusterSecret,
        node: &Node,
        former: &NodeName,
        hosts: HostKeyGenerations,
    ) -> Result<(), AnyError> {
        let mut before = node.clone();
        before.name = former.clone();
        let lines = known_hosts(secret, &before, hosts, &[node.name.to_string()])?;
        let path = self.dir.path().join("known_hosts");
        let mut file = fs_err::OpenOptions::new().append(true).open(path)?;
        Ok(file.write_all(lines.as_bytes())?)
    }

    /// Gives up sooner on a node that does not answer, for commands that are cheap to repeat.
    #[must_use]
    pub fn with_short_timeout(mut self) -> Self {
        self.connect_timeout = SHORT_CONNECT_TIMEOUT;
        self
    }

    /// Returns an ssh command that accepts only this node's host key, and does not have the deploy
    /// key. ssh also takes options after the destination, so the caller can add any.
    pub(crate) fn personal_login(&self, node: &str, usual: SocketAddr, user: &str) -> Command {
        let address = self.logins.current(node, usual).address;
        let known = self.dir.path().join("known_hosts");
        let mut ssh = Command::new("ssh");
        for option in [
            self.connect_timeout,
            "StrictHostKeyChecking=yes",
            "CheckHostIP=no",
            "UpdateHostKeys=no",
            "GlobalKnownHostsFile=/dev/null",
            &format!("UserKnownHostsFile=\"{}\"", known.display()),
            &format!("HostKeyAlias={node}"),
        ] {
            ssh.args(["-o", option]);
        }
        ssh.args(["-l", user, "-p", &address.port().to_string()]);
        ssh.arg(address.ip().to_string());
        ssh
    }

    /// Returns the ssh options (ssh_config(5)) that accept only this node's host key.
    pub(super) fn ssh_options(&self, node: &str) -> Vec<OsString> {
        let mut options = ["-F", "none", "-T", "-i"].map(OsString::from).to_vec();
        // Without an identity file, ssh would also try the user's own keys.
        options.push(self.dir.path().join("key.pub").into());
        let known = self.dir.path().join("known_hosts");
        for option in [
            "BatchMode=yes",
            "StrictHostKeyChecking=yes",
            self.connect_timeout,
            "ServerAliveInterval=15",
            "LogLevel=ERROR",
        ] {
            options.extend(["-o", option].map(OsString::from));
        }
        // Reuse one connection until it has been idle for a few seconds.
        let shared = self.dir.path().join("%C");
        for option in [
            "ControlMaster=auto".to_owned(),
            "ControlPersist=20".to_owned(),
            format!("ControlPath={}", shared.display()),
            format!("HostKeyAlias={node}"),
            format!("IdentityAgent={}", self.signer.socket().display()),
            format!("UserKnownHostsFile={}", known.display()),
        ] {
            options.extend([OsString::from("-o"), option.into()]);
        }
        options
    }
}

/// Writes a file with mode 0600.
fn write_private(path: &Path, text: &str) -> io::Result<()> {
    let mut options = fs_err::OpenOptions::new();
    options.write(true).create_new(true).mode(0o600);
    options.open(path)?.write_all(text.as_bytes())
}
