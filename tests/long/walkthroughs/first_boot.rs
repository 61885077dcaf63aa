//! docs/walkthroughs.md: the first node of a recipe, alone, answers what its walkthrough asks. The whole
//! clusters are in `tests/long`. Before it may, the power fails twice.

use crate::support::fixtures::inputs::reference;
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::power_cut::{FILE_SYSTEM, PARTITION, SYSTEMD, cut_off};
use crate::support::vm::walkthrough::{KUBEADM, Kubeadm, judge_kubeadm};

#[test]
fn kubeadm() {
    let _turn = boot_slots::machine();
    reference();
    let (dir, out) = (scratch(), scratch());
    let walkthrough = KUBEADM.alone();
    let Kubeadm { recipe, server } = Kubeadm::new(&walkthrough, dir.path());
    let there = server.url("");
    let options = ["--memory", "256", "--etcd-mirror", &there];
    let mut cluster = Cluster::start_in(dir.path(), &recipe, out.path(), &options);
    // In the midst of making the partition and its file system; a fast machine is done with both.
    let (node, _) = walkthrough.nodes[0];
    let cuts = [(&[PARTITION][..], 0), (&[FILE_SYSTEM, SYSTEMD][..], 200)];
    cut_off(&mut cluster, node, &cuts);
    cluster.command(&format!("start {node}"));
    let mut console = walkthrough.verify(&mut cluster);
    judge_kubeadm(&cluster, &mut console);
    cluster.quit();
}
