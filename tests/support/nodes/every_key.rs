//! A running cluster with one of every kind of node, key and account.

use crate::support::fixtures::inputs::{files_below, new_ssh_key, small_copy};
use crate::support::nodes::key_holders::Holder;
use crate::support::nodes::namespaces::Machines;
use crate::support::{build, imgbuild, must, scratch, tool};
use std::path::{Path, PathBuf};

/// One member for each PKI layout.
pub const MEMBERS: [&str; 2] = ["10.40.0.10", "10.40.0.11"];

/// The file with a `[[secret]]`, as a path in [`Keys`].
pub const SERVICE_SECRET: &str = "backup/etc/app/signing";

pub const NODES: [(&str, &str); 5] = [
    ("etcd-0", MEMBERS[0]),
    ("etcd-1", MEMBERS[1]),
    ("backup", "10.40.0.20"),
    ("probe", "10.40.0.21"),
    ("control", "10.40.0.22"),
];

/// Recipe text that continues the `[access]` table. Every certificate on a node has a user with the
/// `app` role.
const RECIPE: &str = r#"
ssh_keys = ["OWNER"]

[[user]]
name = "alice"
ssh_keys = ["ALICE"]

# The tests are refused many times in a row.
[[file]]
path = "/etc/ssh/sshd_config.d/tests.conf"
content = "PerSourcePenalties no\n"

[snapshots]
every = "daily"

[[pki.client]]
name = "app"
dir = "/etc/app"
nodes = ["backup"]
owner = "alice"
admin = true

[[pki.server]]
name = "web"
dir = "/etc/web"
nodes = ["etcd-0"]
owner = "alice"

[[pki.client]]
name = "gateway"
common_name = ""
dir = "/etc/app"
nodes = ["backup"]
owner = "alice"

[[pki.authority]]
name = "mesh"
nodes = ["backup"]
owner = "alice"

[[pki.client]]
name = "agent"
authority = "mesh"
common_name = "root"
dir = "/etc/pki"
nodes = ["backup"]
owner = "alice"

[[pki.server]]
name = "api"
authority = "mesh"
dir = "/etc/pki"
nodes = ["etcd-0"]
owner = "alice"

[[secret]]
name = "signing"
kind = "p256"

[[file]]
path = "/etc/app/signing"
secret = "signing"
user = "alice"
nodes = ["backup"]

[[secret]]
name = "password"

[[etcd.role]]
name = "app"
read_write = ["/app/*"]

[[etcd.user]]
name = "app"
roles = ["app"]
password = { secret = "password" }

[[etcd.user]]
name = "etcd-0"
roles = ["app"]

[[etcd.user]]
name = "kubernetes"
roles = ["app"]

[[etcd.user]]
name = "kube-etcd-healthcheck-client"
roles = ["app"]

[[node]]
name = "etcd-0"
address = "10.40.0.10"

[[node]]
name = "etcd-1"
address = "10.40.0.11"
pki.layout = "shared"

[[node]]
name = "backup"
address = "10.40.0.20"
member = false

[[node]]
name = "probe"
address = "10.40.0.21"
member = false
pki.layout = "shared"

[[node]]
name = "control"
address = "10.40.0.22"
member = false
pki.apiserver_client = true
"#;

pub struct Cluster {
    pub nodes: Machines,
    pub recipe: PathBuf,
    pub dir: tempfile::TempDir,
}

impl Cluster {
    /// Starts the nodes without creating any etcd users.
    pub fn start() -> Self {
        let dir = scratch();
        let recipe = small_copy(&dir.path().join("recipe"), "backup-4node");
        let text = fs_err::read_to_string(&recipe).unwrap();
        let (head, _) = text.split_once("[[node]]").unwrap();
        let mut text = format!("{head}{RECIPE}");
        for name in ["owner", "alice"] {
            let public = fs_err::read_to_string(new_ssh_key(dir.path(), name) + ".pub").unwrap();
            text = text.replace(&name.to_uppercase(), public.trim());
        }
        fs_err::write(&recipe, text).unwrap();
        let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
        Self {
            nodes: Machines::start_nodes(&recipe, &out, &NODES),
            recipe,
            dir,
        }
    }

    /// Runs `etcd-users.service` the way systemd would.
    pub fn enable_users(&self) {
        let program = "/usr/local/lib/imgbuild/etcd-users";
        let script = format!("{program} {program}.txt /var/users-applied");
        must(&mut self.nodes.shell("etcd-0", "root", &script));
    }

    /// Copies each node's /etc and `admin/` into a new directory, and adds a certificate from
    /// `imgbuild pki client`.
    pub fn copy_keys(&self, name: &str) -> Keys {
        let dir = self.dir.path().join(name);
        let copy = |from: &Path, to: &Path| {
            fs_err::create_dir_all(to).unwrap();
            tool("cp", &["-a", from.to_str().unwrap(), to.to_str().unwrap()]);
        };
        for (node, _) in NODES {
            copy(&self.nodes.root(node).join("etc"), &dir.join(node));
        }
        copy(&self.nodes.admin(), &dir);
        let mut issue = imgbuild();
        issue.arg("pki").arg(&self.recipe).args(["client", "guest"]);
        must(issue.arg("--out").arg(dir.join("issued")));
        Keys { dir }
    }
}

/// A point-in-time copy of a cluster's files.
pub struct Keys {
    pub dir: PathBuf,
}

impl Keys {
    /// Returns the paths of all private keys, relative to `dir`.
    pub fn paths(&self) -> Vec<String> {
        let is_key = |file: &PathBuf| {
            !file.is_symlink()
                && fs_err::read_to_string(file).is_ok_and(|text| text.contains("PRIVATE KEY-----"))
        };
        let mut paths: Vec<String> = files_below(&self.dir)
            .into_iter()
            .filter(is_key)
            .map(|file| file.strip_prefix(&self.dir).unwrap().display().to_string())
            .collect();
        paths.sort();
        paths
    }

    /// Returns a client that uses the key at `path`. It connects from the key's node or, failing
    /// that, from a member, where etcd is most permissive.
    pub fn holder(&self, path: &str) -> Holder {
        let node = node_of(path).unwrap_or(NODES[0].0);
        Holder::of(node, self.dir.join(path))
    }
}

/// Returns the node that a path in [`Keys`] was copied from.
pub fn node_of(path: &str) -> Option<&'static str> {
    let (first, _) = path.split_once('/')?;
    NODES
        .iter()
        .map(|(node, _)| *node)
        .find(|node| *node == first)
}
