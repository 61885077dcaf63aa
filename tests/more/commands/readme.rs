//! Runs the README's uses as they are written, with a file as the card.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::manual::find_block;
use crate::support::program::bash::bash_in;
use crate::support::{must, scratch};
use std::path::Path;

const README: &str = "../README.md";

/// Runs a block on a terminal, at which every question is answered with yes. The answers are limited
/// to one for each line, because `script` holds all unread input in memory.
#[track_caller]
fn follow(dir: &Path, text: &str) {
    let on_terminal = r#"truncate -s 4G card
        sed 's/.*/y/' <<<"$BLOCK" | CARD=$PWD/card script -qec 'bash -ec "$BLOCK"' /dev/null"#;
    must(bash_in(dir, on_terminal).env("BLOCK", find_block(README, text)));
}

#[test]
fn flashes_cards_from_a_build_and_from_a_release() {
    let dir = scratch();
    let inspect = || must(&mut bash_in(dir.path(), "imgbuild inspect card"));
    follow(dir.path(), "imgbuild flash pi-2node controller-1");
    assert_says(&inspect(), &["controller-1", "192.168.1.40"]);
    follow(dir.path(), "imgbuild verify");
    assert_says(&inspect(), &["controller-0", "192.168.1.20"]);
}

#[test]
fn writes_one_template_and_small_configuration_disks() {
    let dir = scratch();
    follow(dir.path(), "imgbuild release vm-3node");
    must(&mut bash_in(
        dir.path(),
        "qemu-img check releases/vm-3node/vm-3node-amd64.qcow2",
    ));
    for node in 0..3 {
        let disk = dir
            .path()
            .join(format!("images/vm-3node/etcd-{node}.config.iso"));
        assert!(fs_err::metadata(disk).unwrap().len() < 192 << 10);
    }
}

#[test]
fn shows_the_real_content_of_an_overlay() {
    let (dir, block) = (scratch(), find_block(README, "tar -tf"));
    let (commands, output): (Vec<&str>, Vec<&str>) =
        block.lines().partition(|line| line.starts_with("$ "));
    let script: String = commands
        .iter()
        .map(|line| format!("{}\n", &line[2..]))
        .collect();
    let printed = must(&mut bash_in(dir.path(), &script));
    let (_, listing) = output.split_first().unwrap();
    assert!(
        printed.lines().collect::<Vec<_>>().ends_with(listing),
        "{printed}"
    );
}
