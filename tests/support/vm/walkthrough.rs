//! The checks that published walkthroughs run against their clusters, with their names, addresses
//! and file paths.

use crate::support::fixtures::etcd_archive::{compiled, lock, release_site};
use crate::support::fixtures::inputs::first_nodes;
use crate::support::servers::debian_archive::Archive;
use crate::support::servers::http::Server;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{must, repository, variant};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The fixed parameters of a walkthrough.
pub struct Walkthrough {
    pub recipe: &'static str,
    /// Node names and addresses, in recipe order.
    pub nodes: &'static [(&'static str, &'static str)],
    pub programs: &'static str,
    /// The endpoint that etcdctl uses to reach the first node's member.
    pub endpoint: &'static str,
    /// The CA, certificate and key passed to etcdctl.
    pub files: [&'static str; 3],
}

pub const KUBEADM: Walkthrough = Walkthrough {
    recipe: "kubeadm-3node",
    nodes: &[
        ("e1", "10.1.1.93"),
        ("e2", "10.1.1.92"),
        ("e3", "10.1.1.91"),
    ],
    programs: "/usr/local/bin",
    endpoint: "https://127.0.0.1:2379",
    files: [
        "/etc/kubernetes/pki/etcd/ca.crt",
        "/etc/kubernetes/pki/etcd/peer.crt",
        "/etc/kubernetes/pki/etcd/peer.key",
    ],
};

/// The walkthrough that configures etcd with an environment file.
pub const ENVFILE: Walkthrough = Walkthrough {
    recipe: "envfile-3node",
    nodes: &[
        ("infra1", "10.0.2.10"),
        ("infra2", "10.0.2.11"),
        ("infra3", "10.0.2.12"),
    ],
    programs: "/usr/local/bin",
    endpoint: "https://127.0.0.1:2379",
    files: [
        "/etc/kubernetes/ssl/ca.pem",
        "/etc/kubernetes/ssl/kubernetes.pem",
        "/etc/kubernetes/ssl/kubernetes-key.pem",
    ],
};

/// The walkthrough that uses Debian's etcd.
pub const DEBIAN: Walkthrough = Walkthrough {
    recipe: "debian-3node",
    nodes: &[
        ("master", "10.140.0.2"),
        ("node1", "10.140.0.3"),
        ("node2", "10.140.0.4"),
    ],
    programs: "/usr/bin",
    endpoint: "https://127.0.0.1:2379",
    files: [
        "/etc/etcd/ca.pem",
        "/etc/etcd/kubernetes.pem",
        "/etc/etcd/kubernetes-key.pem",
    ],
};

impl Walkthrough {
    /// Writes the recipe with a root shell on its consoles, along with its lock.
    pub fn open(&self, dir: &Path, change: impl Fn(String) -> String) -> PathBuf {
        variant(dir, self.recipe, self.recipe, |text| {
            let console = "[access]\nconsole = \"shell\"\n";
            let text = first_nodes(text, self.nodes.len());
            change(if text.contains("\n[access]\n") {
                text.replace("[access]\n", console)
            } else {
                format!("{text}\n{console}")
            })
        })
    }

    /// Returns the etcdctl command line that the walkthrough runs on a node.
    pub fn etcdctl(&self, words: &str) -> String {
        let [ca, cert, key] = self.files;
        format!(
            "{}/etcdctl --command-timeout=60s --endpoints={} --cacert={ca} \
             --cert={cert} --key={key} {words}",
            self.programs, self.endpoint
        )
    }

    /// Asserts that every node is running without failures, that the members respond both on a node
    /// and from the host, and that writes on either side are visible on the other.
    pub fn verify(&self, cluster: &mut Cluster) -> Console {
        let names: Vec<&str> = self.nodes.iter().map(|(name, _)| *name).collect();
        cluster.wait_healthy(&names, 900);
        cluster.wait_clean(&names, 300);
        let (first, last) = (names[0], names[names.len() - 1]);
        let mut console = Console::connect(&cluster.console_socket(first), 120);
        console.assert_no_data_in_ram();

        let output = console.run(&self.etcdctl("endpoint health --cluster"));
        for (_, address) in self.nodes {
            let healthy = format!("https://{address}:2379 is healthy");
            assert!(output.contains(&healthy), "{output}");
        }
        self.check_members(&console.run(&self.etcdctl("member list")));
        assert_eq!(console.run(&self.etcdctl("put inside one")), "OK");

        let here = |words: &[&str]| must(host_etcdctl(cluster, &names).args(words));
        let output = here(&["endpoint", "health"]);
        assert_eq!(
            output.matches("is healthy").count(),
            names.len(),
            "{output}"
        );
        self.check_members(&here(&["member", "list"]));
        assert_eq!(here(&["get", "inside", "--print-value-only"]), "one\n");
        cluster.put(last, "outside", "two");
        let get = self.etcdctl("get outside --print-value-only");
        assert_eq!(console.run(&get), "two");
        console
    }

    /// Asserts that the list contains exactly the expected members and addresses.
    fn check_members(&self, output: &str) {
        for (name, address) in self.nodes {
            let member =
                format!("started, {name}, https://{address}:2380, https://{address}:2379, false");
            assert!(output.contains(&member), "{output}");
        }
        assert_eq!(output.lines().count(), self.nodes.len(), "{output}");
    }
}

/// Returns an etcdctl command for the host, using the admin bundle and every member's forwarded
/// port.
fn host_etcdctl(cluster: &Cluster, names: &[&str]) -> Command {
    let endpoints: Vec<String> = names
        .iter()
        .map(|name| cluster.node(name).endpoint)
        .collect();
    let mut command = Command::new(compiled("etcdctl"));
    command.arg("--command-timeout=60s");
    command.arg(format!("--endpoints={}", endpoints.join(",")));
    for (flag, file) in [
        ("cacert", "ca.crt"),
        ("cert", "client.crt"),
        ("key", "client.key"),
    ] {
        let path = cluster.admin().join(file);
        command.arg(format!("--{flag}={}", path.display()));
    }
    command
}

/// Returns the etcd version that a built-in recipe's lock pins.
pub fn etcd_version(recipe: &str) -> String {
    let path = repository().join("recipes").join(format!("{recipe}.lock"));
    let lock: toml::Table = fs_err::read_to_string(path).unwrap().parse().unwrap();
    lock["inputs"]["etcd.version"].as_str().unwrap().to_owned()
}

/// Checks for upstream's etcd archive, kubeadm's certificates, and a metrics endpoint that needs no
/// certificate but is local to the node.
pub fn check_kubeadm(cluster: &Cluster, console: &mut Console) {
    let (node, _) = KUBEADM.nodes[0];
    let version = cluster.read_page(node, "/version");
    assert!(version.contains("\"etcdserver\":\"3.6.18\""), "{version}");
    let origin = console.run("cat /usr/share/doc/imgbuild/etcd-origin.json");
    assert!(
        origin.contains("etcd-v3.6.18-linux-amd64.tar.gz"),
        "{origin}"
    );
    let listening = console.run("cat /proc/net/tcp /proc/net/tcp6");
    let port = |address: &str| listening.contains(&format!(" {address}:094D "));
    assert!(port("0100007F") && !port("00000000"), "{listening}");
    // The CA key is not on the node, and every key is readable only by its owner.
    let keys = console.run("cd /etc/kubernetes/pki && stat -c '%a %n' *.key */*.key");
    let mut keys: Vec<&str> = keys.lines().collect();
    keys.sort_unstable();
    assert_eq!(
        keys,
        [
            "600 apiserver-etcd-client.key",
            "600 etcd/healthcheck-client.key",
            "600 etcd/peer.key",
            "600 etcd/server.key",
        ]
    );
}

/// Asserts that etcd is configured only through the environment file.
pub fn check_envfile(console: &mut Console) {
    let line = console.run("tr '\\0' ' ' </proc/$(systemctl show -P MainPID etcd)/cmdline");
    assert_eq!(line.trim(), "/usr/local/bin/etcd");
    let shown = console
        .run("systemctl show etcd --property=EnvironmentFiles,WorkingDirectory,LimitNOFILE,User");
    for property in [
        "EnvironmentFiles=/etc/etcd/etcd.conf (ignore_errors=yes)",
        "WorkingDirectory=/var/lib/etcd",
        "LimitNOFILE=65536",
        "User=etcd",
    ] {
        assert!(shown.lines().any(|line| line == property), "{shown}");
    }
}

/// Asserts that the node runs the etcd binary from Debian's package.
pub fn check_debian(cluster: &Cluster, console: &mut Console) {
    let (node, _) = DEBIAN.nodes[0];
    let version = cluster.read_page(node, "/version");
    assert!(version.contains("\"etcdserver\":\"3.5.16\""), "{version}");
    let program = console.run("readlink /proc/$(systemctl show -P MainPID etcd)/exe");
    assert_eq!(program, "/usr/bin/etcd");
}

/// The kubeadm walkthrough, with upstream's archive served by a local server.
pub struct Kubeadm {
    pub recipe: PathBuf,
    pub server: Server,
}

impl Kubeadm {
    /// Creates the archive and the lock under `dir`.
    pub fn new(walkthrough: &Walkthrough, dir: &Path) -> Self {
        // Use the version that the shared store has compiled, since the archive is assembled from
        // it.
        let recipe = walkthrough.open(dir, |text| {
            text.replace("version = \"3.6\"", "version = \"3.6.18\"")
        });
        let lock_file = recipe.with_extension("lock");
        let archive = Archive::of_lock(&dir.join("archive"), &lock_file, "amd64");
        let server = Server::start(&release_site(&dir.join("upstream")));
        must(&mut lock(
            &recipe,
            &archive,
            &["--etcd-mirror", &server.url("")],
        ));
        Self { recipe, server }
    }
}
