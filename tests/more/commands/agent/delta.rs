//! Assembling new files from the blocks of a node's old ones.

use super::machine::{Machine, Release, refusal};
use super::rollback::deploy;
use super::update::{self, LOOK};
use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::noise::noise;
use crate::support::nodes::sandbox::{BOOT, Sandbox};
use imgbuild_base::{Body, Digest, Epoch, Meta, Tree};
use imgbuild_formats::boot_partition::UNIFIED_KERNEL;
use imgbuild_formats::delta::BlockIndex;
use imgbuild_formats::squashfs::{self, Level, SquashOptions};
use std::io::Cursor;

pub(crate) const BASE: &str = "layers/00-base.squashfs";
const BLOCK: usize = 256 << 10;

/// Returns an indexed layer with one block for each letter. Equal letters give equal blocks.
pub(crate) fn layer(letters: &str) -> Vec<u8> {
    let blocks: Vec<_> = letters
        .bytes()
        .map(|letter| noise(letter.into(), BLOCK))
        .collect();
    let mut tree = Tree::new();
    tree.put_file(
        "a".parse().unwrap(),
        Meta::root(0o644, Epoch::ZERO),
        blocks.concat(),
    );
    let options = SquashOptions {
        level: Level::new(1).unwrap(),
        ..SquashOptions::new(Epoch::ZERO)
    };
    let mut layer = Vec::new();
    squashfs::write_indexed(&tree, &options, &mut Cursor::new(&mut layer)).unwrap();
    layer
}

pub(crate) fn replace(node: &Sandbox, path: &str, content: &[u8]) {
    fs_err::write(node.path("/tmp/new"), content).unwrap();
    node.edit_boot(&format!("mv /tmp/new {path}"));
}

/// Sends a layer, and returns the number of blocks that this takes.
fn send(node: &Sandbox, layer: &[u8]) -> usize {
    node.send_delta("layer", &squashfs::read_index(layer).unwrap(), layer) / BLOCK
}

#[test]
fn only_missing_blocks_are_sent() {
    let node = Machine::Uefi.node();
    replace(&node, BASE, &layer("abcde"));
    replace(&node, "layers/12-app.squashfs", &layer("efgh"));
    for letters in ["abcde", "XabYYdeZ", "edcba", "aabbXa", "ghXabef", "WXYZ"] {
        let missing = letters.matches(char::is_uppercase).count();
        assert_eq!(send(&node, &layer(letters)), missing, "{letters}");
    }
}

#[test]
fn only_the_running_generation_is_a_source() {
    let node = Machine::Uefi.node();
    replace(&node, BASE, &layer("abcd"));
    let mut system = Machine::Uefi.system(0, 0);
    system.layers[0].body = Body::new(layer("efgh"));
    deploy(&node, &system, 1);
    assert_eq!(send(&node, &layer("abfgh")), 2);
}

#[test]
fn signed_kernel_is_sent_in_pieces() {
    let node = Machine::Signed.node();
    let mut kernel = noise(0, 5 * BLOCK + 5000);
    replace(&node, UNIFIED_KERNEL, &kernel);
    kernel[BLOCK] ^= 1;
    let index = BlockIndex::of_signed_kernel(&kernel).unwrap();
    let sent = node.send_delta("kernel", &index, &kernel);
    assert!((BLOCK / 2..BLOCK / 2 + 200).contains(&sent), "{sent}");
}

#[test]
fn damaged_index_costs_only_bytes() {
    let node = Machine::Uefi.node();
    let (old, new) = (layer("abcd"), layer("abcdX"));
    let file_system = &old[..old.len() - 4096];
    let index = squashfs::read_index(&old).unwrap().to_string();
    let header = index.lines().next().unwrap();
    for (good, bad, blocks) in [
        (index.as_str(), "", 5),
        (header, "imgbuild-blocks 1 99999999999999", 5),
        (header, "imgbuild-blocks 1 9999999", 1),
        (header, "imgbuild-blocks 1 -1", 5),
        ("blocks 1", "blocks 2", 5),
        (" 96 ", " 09 ", 2),
        (" 96 ", " a=1 ", 2),
        (" 96 ", "\n*\0\u{ff}", 2),
        (" 96 ", " 9\t6 ", 2),
    ] {
        replace(
            &node,
            BASE,
            &[file_system, index.replace(good, bad).as_bytes()].concat(),
        );
        assert_eq!(send(&node, &new), blocks, "{bad:?}");
    }
}

#[test]
fn invalid_steps_store_nothing() {
    let node = Machine::Uefi.node();
    let before = node.files(BOOT);
    let assemble = format!("assemble store/new {}", Digest::of(b"base 12"));
    let steps = format!("copy {BASE} 0 5\ndata 2\n12");
    for (good, bad, why) in [
        ("\n12", "\n1", "damaged"),
        ("data 2\n12", "", "damaged"),
        (" 0 5", " 9 5", "damaged"),
        (BASE, "store/gone", "No such file"),
        (BASE, "private/20-a", "invalid source"),
        (BASE, "layers/../vmlinuz", "invalid source"),
        (BASE, "/etc/hostname", "invalid source"),
        (" 0 5", " 0 5c", "invalid step"),
        ("data 2", "data 1x2", "invalid step"),
        ("data", "read", "invalid step"),
    ] {
        assert_says(
            &refusal(&node, &assemble, &steps.replace(good, bad)),
            &[why],
        );
        assert_eq!(node.files(BOOT), before, "{bad}");
    }
    let elsewhere = assemble.replace("store/new", BASE);
    assert_says(&refusal(&node, &elsewhere, &steps), &["not below store/"]);
    let held = node.try_call(
        &["flock", "/run/imgbuild/holder"],
        &assemble,
        steps.as_bytes(),
    );
    assert_eq!(held.status.code(), Some(75));
    node.call(&assemble, steps);
    assert_eq!(node.boot_file("store/new"), "base 12");
}

/// `tests/long/upgrades/transfers.rs` uses the real curl, and real servers.
const CURL: &str = r#"range=
while [ $# -gt 1 ]; do [ "$1" != --range ] || range=$2; shift; done
read -r _ _ url; set -- "$1" "$url"
[ -n "$range" ] || exec cp "$2" "$1"
head -c $((${range#*-} + 1)) "$2" | tail -c +$((${range%-*} + 1)) >"$1" && printf 206"#;

/// Creates a self-updating node, and a release that adds a block to its base layer.
pub(crate) fn updating_node() -> Sandbox {
    let node = update::node();
    replace(&node, BASE, &layer("abcd"));
    let new = layer("abcdX");
    let (digest, index) = (
        Digest::of(&new),
        squashfs::read_index(&new).unwrap().to_string(),
    );
    fs_err::write(node.path(&format!("/web/files/{digest}")), &new).unwrap();
    node.write("/web/index", &index);
    let mut system = Machine::Uefi.system(0, 0);
    system.layers[0].body = Body::new(new);
    let list = Release::of(&system).list;
    let row = format!("{} {} index", Digest::of(index.as_bytes()), index.len());
    node.write(
        "/web/nodes/a",
        &format!("{list}index {digest} layer {row}\n"),
    );
    node.sh("cd /web; sha256sum nodes/a >SHA256SUMS");
    node.stub("curl", CURL);
    node
}

#[test]
fn update_falls_back_to_the_whole_file() {
    let flip = format!("printf x | dd of={BASE} bs=1 seek=999 conv=notrunc");
    for (damage, why) in [
        (":", ""),
        (&flip, "it cannot be assembled"),
        ("echo >>/web/index", "its index is missing or damaged"),
        ("sed -i s/206/200/ /usr/bin/curl", "a range request failed"),
    ] {
        let node = updating_node();
        node.edit_boot(damage);
        let printed = node.sh(LOOK);
        assert_says(&printed, &[why, "restarting into"]);
        assert_eq!(
            printed.contains("downloading all"),
            !why.is_empty(),
            "{printed}"
        );
        assert_eq!(node.sh("find /var -type f -size +8k"), "");
    }
}
