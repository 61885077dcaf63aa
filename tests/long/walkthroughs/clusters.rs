//! Boots the clusters of docs/recipes.md with all of their nodes.

use crate::support::fixtures::inputs::reference;
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::walkthrough::{
    DEBIAN, ENVFILE, KUBEADM, Kubeadm, Walkthrough, check_debian, check_envfile, check_kubeadm,
};

/// The members start one at a time.
#[test]
fn kubeadm_3node() {
    let _turn = boot_slots::cluster(3);
    reference();
    let (dir, out) = (scratch(), scratch());
    let Kubeadm { recipe, server } = Kubeadm::new(&KUBEADM, dir.path());
    let there = server.url("");
    let options = [
        "--memory",
        "256",
        "--powered-off",
        "e2",
        "--powered-off",
        "e3",
    ];
    let options = [&options[..], &["--etcd-mirror", &there]].concat();
    let mut cluster = Cluster::start_in(dir.path(), &recipe, out.path(), &options);
    cluster.wait("e1 waits for its peers", 600, |nodes| {
        nodes
            .get("e1")
            .is_some_and(|node| node.report.contains("etcd=activating"))
    });
    // Waiting longer than the default service timeout is covered by `late_peer`.
    cluster.command("start e2");
    cluster.wait("a majority still waits for e3", 600, |nodes| {
        let waits = |node: &&str| nodes[*node].report.contains("awaits=e3 ");
        ["e1", "e2"].iter().all(waits)
    });
    cluster.command("start e3");
    let mut console = KUBEADM.verify(&mut cluster);
    check_kubeadm(&cluster, &mut console);
    cluster.quit();
}

#[test]
fn envfile_3node() {
    all_nodes(&ENVFILE, |_, console| check_envfile(console));
}

#[test]
fn debian_3node() {
    all_nodes(&DEBIAN, check_debian);
}

fn all_nodes(walkthrough: &Walkthrough, judge: impl Fn(&Cluster, &mut Console)) {
    let _turn = boot_slots::cluster(3);
    reference();
    let (dir, out) = (scratch(), scratch());
    let recipe = walkthrough.open(dir.path(), |text| text);
    let options = ["--memory", "256"];
    let mut cluster = Cluster::start_in(dir.path(), &recipe, out.path(), &options);
    let mut console = walkthrough.verify(&mut cluster);
    judge(&cluster, &mut console);
    cluster.quit();
}
