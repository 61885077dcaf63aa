//! Tests whether running nodes accept a key on their ports.

use crate::support::nodes::namespaces::Machines;
use crate::support::{etcd_binaries, run};
use std::path::{Path, PathBuf};
use std::process::Command;

/// A private key and its certificate.
#[derive(Clone, Debug)]
pub struct Holder {
    /// The node to connect from. etcd compares the source address with the certificate's SANs.
    pub node: &'static str,
    pub key: PathBuf,
    /// `None` for SSH keys.
    pub certificate: Option<PathBuf>,
}

impl Holder {
    /// Pairs `NAME.key` with `NAME.crt`, or `NAME-key.pem` with `NAME.pem`.
    pub fn of(node: &'static str, key: PathBuf) -> Self {
        let path = key.to_str().unwrap();
        let certificate = match (path.strip_suffix(".key"), path.strip_suffix("-key.pem")) {
            (Some(name), _) => Some(format!("{name}.crt").into()),
            (_, Some(name)) => Some(format!("{name}.pem").into()),
            _ => None,
        };
        Self {
            node,
            key,
            certificate,
        }
    }

    /// Whether a request to `url` succeeds. Panics on any failure other than a TLS rejection.
    #[track_caller]
    pub fn gets(&self, nodes: &Machines, url: &str) -> bool {
        let curl = nodes.command_from(self.node, "curl");
        self.gets_with(curl, &nodes.admin().join("ca.crt"), url)
    }

    #[track_caller]
    pub fn gets_with(&self, mut curl: Command, ca: &Path, url: &str) -> bool {
        curl.args(["--silent", "--show-error", "--fail", "--http1.1"]);
        curl.args(["--max-time", "60", "--noproxy", "*", "--cacert"]);
        curl.arg(ca).arg(url);
        if let Some(certificate) = &self.certificate {
            curl.arg("--cert").arg(certificate);
            curl.arg("--key").arg(&self.key);
        }
        let output = run(&mut curl);
        match output.status.code() {
            Some(0) => true,
            // The handshake failed, or the connection was closed right after it (curl(1), "Exit codes").
            Some(35 | 52 | 55 | 56) => false,
            _ => panic!("{self:?} at {url}: {output:?}"),
        }
    }

    pub fn is_accepted_as_peer(&self, nodes: &Machines, address: &str) -> bool {
        self.gets(nodes, &format!("https://{address}:2380/members"))
    }

    /// Whether etcd allows this command. Panics on any failure other than a permission error.
    #[track_caller]
    pub fn may(&self, nodes: &Machines, address: &str, words: &str) -> bool {
        let mut etcdctl = nodes.command_from(self.node, etcd_binaries().join("etcdctl"));
        etcdctl.arg(format!("--endpoints=https://{address}:2379"));
        etcdctl.args(["--dial-timeout=60s", "--command-timeout=60s"]);
        etcdctl.arg("--cacert").arg(nodes.admin().join("ca.crt"));
        etcdctl
            .arg("--cert")
            .arg(self.certificate.as_ref().unwrap());
        etcdctl.arg("--key").arg(&self.key);
        let output = run(etcdctl.args(words.split(' ')));
        let error = String::from_utf8_lossy(&output.stderr);
        let denials = [
            "permission denied",
            "user name not found",
            "user name is empty",
        ];
        let is_denied = denials.iter().any(|denial| error.contains(denial));
        assert!(output.status.success() || is_denied, "{self:?}: {error}");
        output.status.success()
    }

    /// Returns the output of `id -un` over SSH, or `None` if the server rejects the key.
    #[track_caller]
    pub fn logs_in(&self, nodes: &Machines, account: &str, address: &str) -> Option<String> {
        let known = nodes.admin().join("ssh_known_hosts");
        let mut ssh = nodes.command_from(self.node, "ssh");
        ssh.args(["-F", "none", "-oBatchMode=yes", "-oIdentitiesOnly=yes"]);
        ssh.args(["-oIdentityAgent=none", "-oStrictHostKeyChecking=yes"]);
        ssh.arg(format!("-oUserKnownHostsFile={}", known.display()));
        ssh.arg("-i").arg(&self.key);
        let output = run(ssh.arg(format!("{account}@{address}")).arg("id -un"));
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.code() != Some(255) {
            return Some(text);
        }
        // Check that the server offers no other authentication method, and that ssh was able to
        // load the key.
        assert!(text.contains("Permission denied (publickey)."), "{text}");
        assert!(!text.contains("Load key"), "{text}");
        None
    }
}
