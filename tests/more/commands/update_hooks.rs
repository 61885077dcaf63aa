//! Automatic updates wait for the other nodes' health, and run the hooks under the maintenance lock.

use crate::support::build;
use crate::support::fixtures::inputs::{assert_says, first_nodes, scratch_beside_store};
use crate::support::nodes::systems::{Node, Site};
use crate::updates::{Publisher, ROUTER};
use std::time::{Duration, Instant};

const WINDOW_MINUTES: u64 = 5;
const GET: &str = "etcdctl get --print-value-only imgbuild/updates";

#[track_caller]
fn sh(node: &Node<'_>, script: &str) -> String {
    let output = node.run(&["sh", "-c", script]);
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn look(node: &Node<'_>) -> String {
    node.update(&["look", &WINDOW_MINUTES.to_string()])
}

#[track_caller]
fn wait_for_key(node: &Node<'_>, key: &str, text: &str) {
    let deadline = Instant::now() + Duration::from_secs(60 * WINDOW_MINUTES);
    loop {
        let value = sh(node, &format!("{GET}/{key} || :"));
        if value.contains(text) {
            return;
        }
        assert!(Instant::now() < deadline, "{key}: {value}");
        std::thread::sleep(Duration::from_secs(1));
    }
}

/// Asserts that an update waits for this reason, and restarts the node after `unblock`.
fn assert_waits(node: &Node<'_>, why: &str, unblock: impl FnOnce()) {
    std::thread::scope(|scope| {
        let update = scope.spawn(|| look(node));
        wait_for_key(node, &format!("node/{}", node.name), why);
        assert_finished(node, "");
        unblock();
        assert_says(&update.join().unwrap(), &["restarting into release"]);
    });
}

/// Asserts that the lock is free, and that these hooks have run since the last call.
#[track_caller]
fn assert_finished(node: &Node<'_>, hooks: &str) {
    assert_eq!(
        sh(node, "touch /var/hooks; cat /var/hooks; rm /var/hooks"),
        hooks
    );
    assert_eq!(sh(node, &format!("{GET}/turn")), "");
    assert!(!node.restarts());
}

#[test]
fn update_waits_for_healthy_peers_and_releases_the_lock_last() {
    let dir = scratch_beside_store();
    let publisher = Publisher::new(dir.path());
    // Each hook logs the generation and the lock's holder.
    let [before, after] = ["before", "after"].map(|hook| {
        format!(
            "{hook}_restart = ['echo {hook} $(cat /run/imgbuild/generation) $({GET}/turn) >>/var/hooks', \
             '! cat /var/fail-{hook}']\n"
        )
    });
    let text = first_nodes(&fs_err::read_to_string(&publisher.recipe).unwrap(), 2)
        .replace("test -e /etc/hostname", "test ! -e /var/sick")
        .replace("[updates]\n", &format!("[updates]\n{before}{after}"));
    fs_err::write(&publisher.recipe, text).unwrap();
    let images = build(
        publisher.recipe.to_str().unwrap(),
        &dir.path().join("images"),
    );
    let [good, broken] = ["good", "broken"].map(|word| publisher.release(word, None));
    let site = Site::new(dir, ROUTER);
    let [mut first, second] = [0, 1].map(|number| {
        let name = format!("etcd-{number}");
        let image = images.join(format!("{name}.img"));
        let mut node = Node::new(&site, &name, &format!("10.40.0.1{number}"), &image);
        node.publishes = true;
        node.start();
        node
    });
    publisher.serve(&good);
    let _server = publisher.server(&site);

    // An earlier report of good health does not count. A check that fails on both nodes is ignored.
    wait_for_key(&first, "health/etcd-1", "well");
    sh(&second, "touch /var/sick");
    let why = "etcd-1 is not healthy: check failed: test ! -e /var/sick";
    assert_waits(&first, why, || drop(sh(&first, "touch /var/sick")));
    for node in [&first, &second] {
        sh(node, "rm /var/sick");
    }
    first.restart(|| {});
    assert_finished(&first, "before 0 etcd-0\nafter 1 etcd-0\n");

    // `after_restart` also follows a failed `before_restart`.
    sh(&second, "echo no replica >/var/fail-before");
    assert_says(
        &look(&second),
        &["no update: before_restart failed", "-- no replica"],
    );
    assert_finished(&second, "before 0 etcd-1\nafter 0 etcd-1\n");
    sh(&second, "rm /var/fail-before");

    // And a rollback. While it fails, the other node waits.
    publisher.serve(&broken);
    sh(&first, "touch /var/fail-after");
    assert_says(&look(&first), &["restarting into release"]);
    first.restart(|| {});
    assert_finished(&first, "before 1 etcd-0\nafter 1 etcd-0\n");
    wait_for_key(&first, "node/etcd-0", "after_restart failed");
    publisher.serve(&good);
    assert_waits(
        &second,
        "etcd-0 is not healthy: after_restart has failed",
        || {
            sh(&first, "rm /var/fail-after");
            first.agent("finish", b"").unwrap();
        },
    );
}
