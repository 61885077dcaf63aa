//! Runs etcd members on loopback with the certificates that their images would contain.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{recipe_copy, secret};
use crate::support::nodes::containers::output;
use crate::support::program::json_output::message;
use crate::support::servers::debian_archive::now;
use crate::support::servers::port::free_port;
use crate::support::{etcd_binaries, imgbuild, repository, run, scratch};
use imgbuild_base::{Epoch, Kind};
use imgbuild_cluster::{Composer, RecipeFiles};
use imgbuild_operate::api::addresses::MemberAddress;
use imgbuild_operate::api::{Credentials, Endpoint, EtcdClient};
use imgbuild_recipe::Recipe;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// Database quota in bytes, small enough to fill quickly.
pub const QUOTA: u64 = 16 << 20;

/// Changes a value in the database of a stopped member, as a failing disk might.
pub fn damage_database(data_dir: &Path, old: &str, new: &str) {
    let file = data_dir.join("member/snap/db");
    let mut bytes = fs_err::read(&file).unwrap();
    while let Some(at) = bytes.windows(old.len()).position(|it| it == old.as_bytes()) {
        bytes[at..at + old.len()].copy_from_slice(new.as_bytes());
    }
    fs_err::write(file, bytes).unwrap();
}

/// An etcd member, killed on drop.
pub struct Member {
    pub name: String,
    pub client: u16,
    pub peer: u16,
    pub child: Option<Child>,
}

impl Drop for Member {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Member {
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

pub struct Cluster {
    pub dir: tempfile::TempDir,
    pub recipe: PathBuf,
    pub epoch: u64,
    pub members: Vec<Member>,
    /// In bytes.
    quota: u64,
}

impl Cluster {
    /// Starts three members of `vm-3node` and picks ports for a fourth.
    pub fn start() -> Self {
        Self::start_with_quota(QUOTA)
    }

    pub fn start_with_quota(quota: u64) -> Self {
        let dir = scratch();
        let recipe = recipe_copy(dir.path(), "vm-3node");
        let text = fs_err::read_to_string(&recipe).unwrap();
        let nodes = imgbuild_recipe::load(&text, "vm-3node.toml").unwrap().nodes;
        let mut names: Vec<String> = nodes.iter().map(|node| node.name.to_string()).collect();
        names.push("more".to_owned());
        let members = names.into_iter().map(|name| {
            let (client, peer) = (free_port(), free_port());
            Member {
                name,
                client,
                peer,
                child: None,
            }
        });
        let mut cluster = Self {
            members: members.collect(),
            epoch: now(),
            dir,
            recipe,
            quota,
        };
        cluster.certificates(&text);
        for at in 0..3 {
            cluster.boot(at, "new", 3);
        }
        cluster
    }

    /// Writes the first node's certificates. They are valid for 127.0.0.1, so all members can share
    /// them.
    fn certificates(&self, recipe: &str) {
        let recipe: Recipe = imgbuild_recipe::load(recipe, "vm-3node.toml").unwrap();
        let (secret, sources) = (secret(), RecipeFiles::default());
        let epoch = Epoch::try_from(self.epoch).unwrap();
        let composer = Composer::new(&recipe, &secret, epoch, &sources).unwrap();
        let node = composer.certificate_tree(&recipe.nodes[0]).unwrap();
        for (tree, below) in [
            (node, "node"),
            (composer.build_admin_files().unwrap(), "admin"),
        ] {
            for (path, entry) in tree.iter() {
                if let Kind::File(body) = &entry.kind {
                    let to = self.dir.path().join(below).join(path.as_str());
                    fs_err::create_dir_all(to.parent().unwrap()).unwrap();
                    fs_err::write(to, body.bytes()).unwrap();
                }
            }
        }
    }

    /// Starts member `at` of a cluster with `count` members.
    pub fn boot(&mut self, at: usize, state: &str, count: usize) {
        let pki = self.dir.path().join("node/etc/kubernetes/pki/etcd");
        let url = |port: u16| format!("https://127.0.0.1:{port}");
        let peers: Vec<String> = self.members[..count]
            .iter()
            .map(|member| format!("{}={}", member.name, url(member.peer)))
            .collect();
        let Member {
            name, client, peer, ..
        } = &self.members[at];
        let log = fs_err::File::create(self.dir.path().join(format!("{name}.log"))).unwrap();
        let mut etcd = Command::new(etcd_binaries().join("etcd"));
        for (option, value) in [
            ("name", name.clone()),
            ("data-dir", self.dir.path().join(name).display().to_string()),
            ("listen-client-urls", url(*client)),
            ("advertise-client-urls", url(*client)),
            ("listen-peer-urls", url(*peer)),
            ("initial-advertise-peer-urls", url(*peer)),
            ("initial-cluster", peers.join(",")),
            ("initial-cluster-state", state.to_owned()),
            ("quota-backend-bytes", self.quota.to_string()),
            ("cert-file", pki.join("server.crt").display().to_string()),
            ("key-file", pki.join("server.key").display().to_string()),
            ("trusted-ca-file", pki.join("ca.crt").display().to_string()),
            ("client-cert-auth", "true".to_owned()),
            ("peer-cert-file", pki.join("peer.crt").display().to_string()),
            ("peer-key-file", pki.join("peer.key").display().to_string()),
            (
                "peer-trusted-ca-file",
                pki.join("ca.crt").display().to_string(),
            ),
            ("peer-client-cert-auth", "true".to_owned()),
        ] {
            etcd.arg(format!("--{option}={value}"));
        }
        let child = etcd
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log.into_parts().0)
            .spawn();
        self.members[at].child = Some(child.unwrap());
    }

    pub fn admin(&self) -> PathBuf {
        self.dir.path().join("admin")
    }

    /// Returns the comma-separated client URLs of the first `count` members.
    pub fn endpoints(&self, count: usize) -> String {
        let members = self.members[..count].iter();
        let urls = members.map(|member| format!("https://127.0.0.1:{}", member.client));
        urls.collect::<Vec<_>>().join(",")
    }

    /// Runs the nodes' script for scheduled snapshots against a member. It keeps one in `dir`.
    pub fn run_snapshot_script(&self, member: usize, dir: &Path) -> Result<String, String> {
        output(&mut self.snapshot_script(member, dir))
    }

    pub fn snapshot_script(&self, member: usize, dir: &Path) -> Command {
        let mut script = Command::new("sh");
        script.arg(repository().join("overlays/etcd/snapshot"));
        script.env("PATH", format!("{}:/usr/bin", etcd_binaries().display()));
        let endpoint = format!("https://127.0.0.1:{}", self.members[member].client);
        script.env("ETCDCTL_ENDPOINTS", endpoint);
        for (name, file) in [
            ("CACERT", "ca.crt"),
            ("CERT", "client.crt"),
            ("KEY", "client.key"),
        ] {
            script.env(format!("ETCDCTL_{name}"), self.admin().join(file));
        }
        script.arg(dir).arg("1");
        script
    }

    /// Returns an imgbuild command that targets the first `count` members.
    pub fn imgbuild(&self, words: &[&str], count: usize) -> Command {
        let mut command = imgbuild();
        command
            .args(&words[..1])
            .arg(&self.recipe)
            .args(&words[1..])
            .args(["--endpoints", &self.endpoints(count)])
            .env("SOURCE_DATE_EPOCH", self.epoch.to_string());
        command
    }

    /// Returns a client, and the addresses of the first three members.
    pub fn connect(&self) -> (EtcdClient, Vec<MemberAddress>) {
        let credentials = Credentials::read(&self.dir.path().join("admin")).unwrap();
        let addresses = self.members[..3].iter().map(|member| MemberAddress {
            is_raspberry_pi: false,
            node: Some(member.name.clone()),
            endpoint: Endpoint::loopback(member.client),
            http: None,
            ssh: None,
        });
        (EtcdClient::new(&credentials).unwrap(), addresses.collect())
    }

    /// Returns the output of `status --json` and whether it succeeded.
    pub fn status(&self, count: usize) -> (Value, bool) {
        let output = run(&mut self.imgbuild(&["status", "--json"], count));
        let printed = String::from_utf8(output.stdout).unwrap();
        let first = printed.lines().next().unwrap_or_default();
        let value = message(first);
        assert_eq!(value["type"], "status", "{printed}");
        (value["data"].clone(), output.status.success())
    }

    /// Polls the status until `holds` returns true, allowing enough time for elections.
    #[track_caller]
    pub fn wait(&self, count: usize, holds: impl Fn(&Value) -> bool) -> (Value, bool) {
        let deadline = Deadline::after_secs(90);
        loop {
            let (status, well) = self.status(count);
            if holds(&status) {
                return (status, well);
            }
            assert!(!deadline.has_passed(), "{status:#}");
            std::thread::sleep(Duration::from_millis(300));
        }
    }

    /// Returns an etcdctl command that targets the first running member.
    pub fn ctl(&self, words: &[&str]) -> Command {
        let admin = self.dir.path().join("admin");
        let alive = self
            .members
            .iter()
            .find(|member| member.child.is_some())
            .unwrap();
        let mut ctl = Command::new(etcd_binaries().join("etcdctl"));
        ctl.arg(format!("--endpoints=https://127.0.0.1:{}", alive.client))
            .arg(format!("--cacert={}", admin.join("ca.crt").display()))
            .arg(format!("--cert={}", admin.join("client.crt").display()))
            .arg(format!("--key={}", admin.join("client.key").display()))
            .args(words);
        ctl
    }
}
