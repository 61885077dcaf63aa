//! The script that makes a node's /var follow its image. The scenarios are in `sync_state.sh`.

use crate::support::nodes::programs;
use std::process::Command;

fn scenario(name: &str) {
    let output = Command::new("unshare")
        .args(["--mount", "bash", "-c", include_str!("sync_state.sh"), "-"])
        .arg(programs::overlays().join("base/usr/lib/imgbuild/sync-state"))
        .env("NODE_SHELL", programs::shell())
        .arg(name)
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
}

#[test]
fn unchanged_files_follow_the_image_in_both_directions() {
    scenario("follows");
}

#[test]
fn changed_files_stay_and_are_reported() {
    scenario("keeps_changes");
}

#[test]
fn writes_nothing_through_a_link() {
    scenario("follows_no_links");
}

#[test]
fn updates_a_disk_mounted_below_var() {
    scenario("other_disk");
}

#[test]
fn any_image_can_follow_an_interrupted_run() {
    scenario("interrupted");
}

#[test]
fn updates_files_that_an_older_version_copied() {
    scenario("legacy");
}

#[test]
fn signed_node_does_not_read_older_layers() {
    scenario("legacy_signed");
}
