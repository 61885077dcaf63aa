//! The files that kubernetes-3node renders. The long tests of `services::kubernetes` run them.

use crate::downloads::printed;
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::{imgbuild, must, run, scratch};
use std::process::Command;

const WORKER: &str = "[[node]]\nname = \"worker\"\naddress = \"10.40.0.20\"\nmember = false";

struct Recipe(tempfile::TempDir);

impl Recipe {
    fn with(old: &str, new: &str) -> Self {
        let recipe = Self(scratch());
        must(&mut recipe.imgbuild("init --name kube --from kubernetes-3node"));
        replace_in(&recipe.0.path().join("recipes/kube.toml"), old, new);
        let shown = printed(&mut recipe.imgbuild("show kube"));
        assert!(!shown.contains("warning:"), "{shown}");
        recipe
    }

    fn imgbuild(&self, line: &str) -> Command {
        let mut command = imgbuild();
        command.current_dir(&self.0).args(line.split(' '));
        command
    }

    fn file(&self, node: &str, path: &str) -> Option<String> {
        let shown = run(&mut self.imgbuild(&format!("show kube --node {node} --file {path}")));
        shown
            .status
            .success()
            .then(|| String::from_utf8(shown.stdout).unwrap())
    }
}

#[test]
fn worker_joins_the_pod_network_but_not_the_control_plane() {
    let recipe = Recipe::with("# A worker:", WORKER);
    for path in [
        "kube-apiserver.service",
        "/etc/kubernetes/admin.conf",
        "/etc/kubernetes/encryption.yaml",
        "/etc/kubernetes/service-accounts.key",
    ] {
        assert!(recipe.file("kube-2", path).is_some(), "{path}");
        assert_eq!(recipe.file("worker", path), None);
    }
    let servers = recipe.file("worker", "/etc/haproxy/haproxy.cfg").unwrap();
    assert_eq!(servers.matches(":6443").count(), 3, "{servers}");

    let mac = "MACAddress=02:6b:38:00:00:14";
    let device = recipe.file("worker", "/etc/systemd/network/20-pods.netdev");
    assert_says(&device.unwrap(), &[mac]);
    let routes = recipe.file("kube-0", "/etc/systemd/network/20-pods.network");
    assert_says(&routes.unwrap(), &[mac, "=10.244.20.0/24", "=10.40.0.20"]);

    let kubelet = |node| recipe.file(node, "/etc/kubernetes/kubelet.yaml").unwrap();
    assert_says(&kubelet("worker"), &["10.40.0.20", "memory: 384Mi"]);
    assert_says(&kubelet("kube-0"), &["10.40.0.10", "memory: 1Gi"]);
}

#[test]
fn api_address_follows_the_node_to_any_link() {
    let bond =
        "interface = \"bond0\"\nbond = [{ name = \"bond0\", interfaces = [\"eth0\", \"eth1\"] }]";
    for (settings, link) in [
        ("vlan = 7", "eth0.7"),
        ("interface = \"eth1\"", "eth1"),
        (bond, "bond0"),
    ] {
        let recipe = Recipe::with("[network]", &format!("[network]\n{settings}"));
        let text = recipe
            .file("kube-0", "/etc/keepalived/keepalived.conf")
            .unwrap();
        assert!(text.contains(&format!("interface {link}\n")), "{text}");
    }
}
