//! Tests the peer port on loopback with each etcd configuration style.

use crate::etcd_tls::{identity, lay_out, ports, recipe, start_program, today, words};
use crate::support::fixtures::inputs::{assert_says, secret};
use crate::support::nodes::key_holders::Holder;
use crate::support::{build, etcd_binaries, extract_layer, scratch, unsquash};
use imgbuild_base::Epoch;
use imgbuild_cluster::{ClientRequest, Composer, RecipeFiles};
use imgbuild_recipe::Recipe;
use std::path::Path;
use std::process::Command;

const PEER: &str = "node/etc/kubernetes/pki/etcd/peer.key";
const SERVER: &str = "node/etc/kubernetes/pki/etcd/server.key";
const SHARED: &str = "node/etc/etcd/kubernetes-key.pem";

/// Starts the recipe's member, and returns the keys that its peer port accepts.
fn accepted(program: &Path, recipe: &Recipe) -> Vec<&'static str> {
    let dir = scratch();
    lay_out(recipe, [7; 32], today(), dir.path());
    let ports = ports();
    let mut etcd = start_program(program, recipe, dir.path(), ports);
    let admin = dir.path().join("admin");
    let ca = admin.join("ca.crt");
    etcd.wait_until_healthy(&words(&identity(&ca, &admin, "client")));
    let url = format!("https://127.0.0.1:{}/members", ports.1);
    [PEER, SERVER, SHARED, "admin/client.key", "admin/app.key"]
        .into_iter()
        .filter(|key| {
            let holder = Holder::of("a", dir.path().join(key));
            holder.key.exists() && holder.gets_with(Command::new("curl"), &ca, &url)
        })
        .collect()
}

fn assert_only_peers_accepted(program: &Path, source: &str) {
    for style in ["file", "environment", "flags"] {
        for (layout, key) in [("kubeadm", PEER), ("shared", SHARED)] {
            let etcd = format!("{source}\nconfig = \"{style}\"");
            let recipe = recipe(&etcd, &format!("layout = \"{layout}\""));
            assert_eq!(accepted(program, &recipe), [key], "{etcd} {layout}");
        }
    }
}

#[test]
fn compiled_etcd_accepts_only_peers() {
    assert_only_peers_accepted(&etcd_binaries().join("etcd"), "");
}

#[test]
fn debian_etcd_accepts_only_peers() {
    let dir = scratch();
    let out = build("debian-3node", &dir.path().join("out"));
    let root = dir.path().join("etcd");
    unsquash(&extract_layer(&out, "10-etcd", dir.path()), &root);
    let program = root.join("usr/bin/etcd");
    assert_only_peers_accepted(&program, "source = \"debian\"");

    let older = recipe("source = \"build\"\nversion = \"3.5.14\"", "");
    assert_says(
        &older.warning_messages().join("\n"),
        &["flags instead of a configuration file"],
    );
    assert_eq!(accepted(&program, &older), [PEER]);
}

#[test]
fn recipe_options_do_not_open_the_peer_port_to_clients() {
    let program = etcd_binaries().join("etcd");
    let by_name = "[etcd.options]\npeer-cert-allowed-cn = [\"a\"]";
    let namesake = recipe(
        by_name,
        "[[pki.client]]\nname = \"app\"\ncommon_name = \"a\"",
    );
    assert_says(
        &namesake.warning_messages().join("\n"),
        &["peer-cert-allowed-cn is ignored"],
    );
    assert_eq!(accepted(&program, &namesake), [PEER]);

    // These exceptions are documented in docs/security.md.
    let by_name = recipe(by_name, "");
    assert_eq!(accepted(&program, &by_name), [PEER, SERVER]);
    let loopback = recipe("", "extra_sans = [\"::1\"]");
    assert_eq!(accepted(&program, &loopback), [PEER, SERVER]);

    let (secret, files) = (secret(), RecipeFiles::default());
    let composer = Composer::new(&by_name, &secret, Epoch::from_u32(today()), &files).unwrap();
    let issue = |common_name| {
        composer.issue_client_certificate(&ClientRequest {
            common_name,
            organisation: None,
            authority: None,
            days: None,
            now: Epoch::ZERO,
        })
    };
    assert!(issue("a").is_err() && issue("b").is_ok());
}
