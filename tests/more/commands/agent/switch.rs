//! The actions `entries` and `switch`. The boots `deploy` and `secured` run them with systemd.

use super::machine::{Machine, upload};
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::sandbox::{AGENT, BOOT, Sandbox};
use imgbuild_base::{Body, Epoch, Meta, Tree, TreePath};
use imgbuild_formats::boot_partition::{FileRole, GenerationList};
use imgbuild_formats::squashfs::{self, SquashOptions};
use imgbuild_operate::node::LayerEntries;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use std::io::Cursor;

/// Returns a layer with these files, each with mode 0644.
pub(crate) fn layer(files: &[(&str, &'static str)]) -> Tree {
    let mut tree = Tree::new();
    for (path, text) in files.iter().chain(&[("usr/lib/clock-epoch", "")]) {
        tree.put_file(
            TreePath::new(path).unwrap(),
            Meta::root(0o644, Epoch::ZERO),
            *text,
        );
    }
    tree
}

pub(super) fn squash(tree: &Tree) -> Vec<u8> {
    let mut image = Cursor::new(Vec::new());
    squashfs::write(tree, &SquashOptions::new(Epoch::ZERO), &mut image).unwrap();
    image.into_inner()
}

/// Stores a generation of a base layer and a node layer, and returns their paths.
pub(crate) fn store(node: &Sandbox, number: u32, layers: [&Tree; 2]) -> Vec<String> {
    store_on(Machine::Uefi, node, number, layers)
}

pub(super) fn store_on(
    machine: Machine,
    node: &Sandbox,
    number: u32,
    layers: [&Tree; 2],
) -> Vec<String> {
    store_images(machine, node, number, layers.map(squash))
}

fn store_images(
    machine: Machine,
    node: &Sandbox,
    number: u32,
    images: [Vec<u8>; 2],
) -> Vec<String> {
    let mut system = machine.system(0, 0);
    system.layers.remove(1);
    for (layer, image) in system.layers.iter_mut().zip(images) {
        layer.body = Body::new(image);
    }
    let list = GenerationList::parse(&upload(node, &system, number).render_file_list()).unwrap();
    let layers = list
        .files
        .into_iter()
        .filter(|(role, ..)| *role == FileRole::Layer);
    layers.map(|(.., path)| path).collect()
}

/// Returns a tree below /srv in which few names recur, with varying contents, modes and owners.
fn random_layer(random: &mut StdRng) -> Tree {
    let mut tree = layer(&[("srv/always", "")]);
    let meta = |random: &mut StdRng| {
        let mode = [0o755, 0o755, 0o600, 0o2750, 0o4755, 0o1777][random.random_range(0..6)];
        Meta::root(mode, Epoch::ZERO).owned_by(random.random_range(0..2), random.random_range(0..2))
    };
    for dir in ["srv/a", "srv/a/.b", "srv/a b", "srv/c/-d"] {
        if random.random_bool(0.4) {
            continue;
        }
        tree.put_dir(TreePath::new(dir).unwrap(), meta(random));
        for name in ["-f", "..*", "ä \\n "] {
            let path = TreePath::new(&format!("{dir}/{name}")).unwrap();
            let text = ["/srv", "../missing"][random.random_range(0..2)];
            match random.random_range(0..4) {
                0 => {}
                1 => tree.put_link(path, text, Epoch::ZERO),
                _ => tree.put_file(path, meta(random), text),
            }
        }
    }
    tree
}

/// Stacks the /srv of two layers at `dir`, as the initramfs stacks the root.
fn mount(node: &Sandbox, layers: &[String], dir: &str) {
    node.sh(&format!(
        "set -e; cd $(mktemp -d); mkdir -p base own upper work {dir}
         mount -o ro,loop {BOOT}/{} base; mount -o ro,loop {BOOT}/{} own
         mount -t overlay -o lowerdir=own/srv:base/srv,upperdir=upper,workdir=work root {dir}",
        layers[0], layers[1]
    ));
}

#[test]
fn switching_between_random_layers_equals_a_fresh_mount() {
    for seed in 0..3 {
        let mut random = StdRng::seed_from_u64(seed);
        let node = Machine::Uefi.node();
        let listing = |dir: &str| {
            node.sh(&format!(
                "cd {dir}; {{ find . -exec stat -c '%N %F %a %u %g' {{}} +; find . -type f -exec md5sum {{}} +; }} | sort"
            ))
        };
        let base = random_layer(&mut random);
        let mut layers = store(&node, 1, [&base, &random_layer(&mut random)]);
        mount(&node, &layers, "/srv");
        // Later switches start from the results of earlier ones.
        for number in 2..7 {
            let old =
                LayerEntries::parse(&node.call(&format!("entries {}", layers[1]), "")).unwrap();
            let own = random_layer(&mut random);
            let new = LayerEntries::from_tree(&own);
            let orders: String = old
                .changed_in(&new)
                .iter()
                .map(|path| format!("path {path}\n"))
                .collect();
            assert!(!orders.contains("always"), "{orders}");
            layers = store(&node, number, [&base, &own]);
            node.call(&format!("switch {number} 60"), orders + "end\n");
            node.sh(&format!("SSH_ORIGINAL_COMMAND=continue-switch {AGENT} >&2"));
            mount(&node, &layers, "/tmp/booted");
            assert_eq!(
                listing("/srv"),
                listing("/tmp/booted"),
                "seed {seed}, generation {number}"
            );
        }
    }
}

#[test]
fn entries_lists_a_large_layer_with_any_names() {
    let names: Vec<String> = (0..600)
        .map(|n| format!("srv/{}/line\n{n}", n % 300))
        .collect();
    let files: Vec<_> = names.iter().map(|name| (name.as_str(), "x")).collect();
    let (node, own) = (Machine::Uefi.node(), layer(&files));
    let layers = store(&node, 1, [&layer(&[]), &own]);
    let answer = node.call(&format!("entries {}", layers[1]), "");
    let (found, built) = (
        LayerEntries::parse(&answer).unwrap(),
        LayerEntries::from_tree(&own),
    );
    assert_eq!(built.changed_in(&found), [""; 0]);
    assert_eq!(
        LayerEntries::parse(answer.split_once("free ").unwrap().0),
        None
    );
}

#[test]
fn refused_switch_changes_nothing() {
    let node = Machine::Uefi.node();
    let (base, own) = (layer(&[]), layer(&[("srv/app/conf", "new")]));
    let keys = Machine::Signed.system(0, 0).boot_keys.unwrap();
    let signed = imgbuild_system::boot::signed::sign_layer(squash(&own), &keys).unwrap();
    let mut altered = signed.clone();
    // A digit of the root hash, in the trailer's first line.
    altered[signed.len() - 4096 + 40] ^= 1;
    for (number, image) in [(1, squash(&own)), (2, altered), (3, signed)] {
        store_images(Machine::Uefi, &node, number, [squash(&base), image]);
    }
    node.write("/srv/other/conf", "old");
    node.sh("ln -s other /srv/app");
    let refused = |number: u32, orders: &str, why: &str| {
        let output = node.try_call(&[], &format!("switch {number} 60"), orders.as_bytes());
        assert!(!output.status.success(), "{orders}");
        assert_says(&String::from_utf8_lossy(&output.stderr), &[why]);
        let state = node.state();
        assert_eq!(
            (state.running, state.on_trial, state.applying),
            (0, false, None)
        );
        assert_eq!(node.read("/srv/other/conf"), "old");
    };
    refused(1, "path srv/app/conf\nend\n", "/srv/app is a link");
    refused(1, "path srv/conf\n", "incomplete");
    for order in [
        "path /srv",
        "path ../srv",
        "path srv/..",
        "stop *",
        "stop a b",
        "kill a",
    ] {
        refused(1, &format!("{order}\nend\n"), "invalid order");
    }
    node.write("/run/imgbuild/signer", &format!("{}\n", keys.signer()));
    refused(1, "end\n", "not signed by the cluster");
    refused(2, "end\n", "not signed by the cluster");
    node.call("switch 3 60", "end\n");
}
