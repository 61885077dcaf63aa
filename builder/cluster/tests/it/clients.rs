//! Tests for client-only nodes and nodes without etcd.

use crate::common::*;
use imgbuild_base::Tree;
use imgbuild_recipe::Recipe;
use std::collections::BTreeSet;

/// Returns a recipe with three nodes, the last of which is only a client.
fn with_client(pki: &str) -> Recipe {
    let nodes = "[[node]]\nname = \"n1\"\naddress = \"10.0.2.11\"\n[[node]]\nname = \"n2\"\n\
                 address = \"10.0.2.12\"\n[[node]]\nname = \"watch\"\naddress = \"10.0.2.20\"\n\
                 member = false\n[node.firewall]\nenabled = true";
    recipe(&format!(
        "{HEAD}[etcd]\nsource = \"build\"\n[pki]\n{pki}\n{nodes}\n"
    ))
}

const HEAD: &str = "[image]\nboard = \"vm\"\n[network]\nsubnet = \"10.0.2.0/24\"\n\
                    [access]\ndeploy = true\n[cluster]\nname = \"home\"\n";

fn without_etcd() -> Recipe {
    recipe(&format!(
        "{HEAD}etcd = false\n[[pki.client]]\nname = \"app\"\ndir = \"/etc/app\"\n[[node]]\n\
         name = \"ns1\"\naddress = \"10.0.2.11\"\nchecks = [\"true\"]\n"
    ))
}

fn files(tree: &Tree) -> BTreeSet<String> {
    tree.iter()
        .filter(|(path, _)| tree.file(path.as_str()).is_some())
        .map(|(path, _)| path.to_string())
        .collect()
}

/// Returns the files that `member` has and `other` lacks.
fn missing(member: &Tree, other: &Tree) -> Vec<String> {
    files(member).difference(&files(other)).cloned().collect()
}

#[test]
fn client_node_has_no_server_files_and_uses_all_members() {
    let layers = layers(&with_client(""));
    let (member, client) = (&layers[0].1, &layers[2].1);
    assert_eq!(
        missing(member, client),
        [
            "etc/etcd/etcd.conf.yml",
            "etc/kubernetes/pki/apiserver-etcd-client.crt",
            "etc/kubernetes/pki/apiserver-etcd-client.key",
            "etc/kubernetes/pki/etcd/peer.crt",
            "etc/kubernetes/pki/etcd/peer.key",
            "etc/kubernetes/pki/etcd/server.crt",
            "etc/kubernetes/pki/etcd/server.key",
            "etc/systemd/system/etcd-reclaim.service",
            "etc/systemd/system/etcd-snapshot-release.path",
            "etc/systemd/system/etcd-snapshot-release.service",
            "etc/systemd/system/etcd-snapshot-schedule.service",
            "etc/systemd/system/etcd-snapshot.service",
            "etc/systemd/system/etcd-snapshot.timer",
            "etc/systemd/system/etcd.service",
            "usr/local/lib/imgbuild/etcd-founding",
            "usr/local/lib/imgbuild/etcd-limits",
            "usr/local/lib/imgbuild/etcd-limits.conf",
            "usr/local/lib/imgbuild/etcd-location",
            "usr/local/lib/imgbuild/etcd-prestart",
            "usr/local/lib/imgbuild/etcd-reclaim",
            "usr/local/lib/imgbuild/etcd-snapshot",
            "usr/local/lib/imgbuild/etcd-snapshot-release",
            "usr/local/lib/imgbuild/etcd-snapshot-schedule",
            "usr/local/lib/imgbuild/etcd-snapshot.conf",
            "usr/local/lib/imgbuild/etcd-snapshot.d/budget.conf",
            "usr/local/lib/imgbuild/etcd-snapshot.d/compare",
            "usr/local/lib/imgbuild/etcd-snapshot.d/names",
            "usr/local/lib/imgbuild/etcd-snapshot.d/space",
            "usr/local/lib/imgbuild/etcd-snapshot.d/upload",
            "usr/local/lib/imgbuild/etcd-unborn",
        ]
    );
    let etcdctl = text(client, "usr/local/sbin/etcdctl");
    let all = "https://10.0.2.11:2379,https://10.0.2.12:2379";
    assert!(etcdctl.contains(all), "{etcdctl}");
    let config = text(member, "etc/etcd/etcd.conf.yml");
    assert!(!config.contains("watch"), "{config}");
    assert!(text(member, "etc/hosts").contains("10.0.2.20"));
    let firewall = text(client, "etc/nftables.conf");
    assert!(!firewall.contains("2379"), "{firewall}");
    assert!(firewall.contains("dport 22 accept"), "{firewall}");
}

/// In the shared layout, the members' certificate would let a client impersonate a member.
#[test]
fn client_node_gets_a_separate_certificate() {
    let layers = layers(&with_client("layout = \"shared\""));
    let certificate = |at: usize| text(&layers[at].1, "etc/etcd/kubernetes.pem");
    assert_eq!(certificate(0), certificate(1));
    assert_ne!(certificate(0), certificate(2));
    assert!(files(&layers[2].1).contains("etc/etcd/kubernetes-key.pem"));
}

#[test]
fn node_without_etcd_gets_only_the_ca_and_recipe_additions() {
    let recipe = without_etcd();
    let layers = layers(&recipe);
    let files = files(&layers[0].1);
    let pki: Vec<&str> = files
        .iter()
        .map(String::as_str)
        .filter(|path| path.contains("pki") || path.starts_with("etc/app"))
        .collect();
    assert_eq!(
        pki,
        [
            "etc/app/app.crt",
            "etc/app/app.key",
            "etc/kubernetes/pki/etcd/ca.crt"
        ]
    );
    assert!(!files.contains("usr/local/sbin/etcdctl"));
    assert!(!files.contains("etc/systemd/system/etcd.service"));
    assert_eq!(
        text(&layers[0].1, "usr/local/lib/imgbuild/checks"),
        "true\n"
    );
    let (summary, authority) = with(&recipe, |composer| {
        let authority = composer.authority().certificate().subject().to_owned();
        (composer.summary().unwrap(), authority)
    });
    assert_eq!(summary.quorum.to_string(), "No etcd.");
    assert!(authority.contains("cluster-ca"), "{authority}");
}

#[test]
fn admin_bundle_matches_the_node_roles() {
    let bundle = with(&without_etcd(), |composer| {
        composer.build_admin_files().unwrap()
    });
    let expected = [
        "README.md",
        "app.crt",
        "app.key",
        "ca.crt",
        "client.crt",
        "client.key",
        "inventory.yml",
        "ssh_known_hosts",
    ];
    assert_eq!(files(&bundle), expected.map(str::to_owned).into());
    let readme = text(&bundle, "README.md");
    assert!(!readme.contains("etcd"), "{readme}");
    assert!(text(&bundle, "inventory.yml").contains("\nnodes:\n  hosts:\n    \"ns1\":\n"));

    let bundle = with(&with_client(""), |composer| {
        composer.build_admin_files().unwrap()
    });
    let inventory = text(&bundle, "inventory.yml");
    let (members, clients) = inventory.split_once("\nclients:\n").unwrap();
    assert!(
        members.contains("\"n2\":") && !members.contains("watch"),
        "{inventory}"
    );
    assert!(clients.contains("\"watch\":"), "{inventory}");
    let env = text(&bundle, "env");
    assert!(!env.contains("10.0.2.20"), "{env}");
}
