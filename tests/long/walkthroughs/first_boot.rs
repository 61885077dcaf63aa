//! Boots only the first node of a recipe from docs/walkthroughs.md, cuts its power twice, and then
//! runs the walkthrough's checks. Full clusters are covered in `clusters.rs`.

use crate::support::fixtures::inputs::reference;
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::power_cut::{FILE_SYSTEM, PARTITION, SYSTEMD, cut_off};
use crate::support::vm::walkthrough::{KUBEADM, Kubeadm, check_kubeadm};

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
    // Cut the power while the partition and its file system are being created. A fast machine may
    // already have finished both.
    let (node, _) = walkthrough.nodes[0];
    let cuts = [(&[PARTITION][..], 0), (&[FILE_SYSTEM, SYSTEMD][..], 200)];
    cut_off(&mut cluster, node, &cuts);
    cluster.command(&format!("start {node}"));
    let mut console = walkthrough.verify(&mut cluster);
    check_kubeadm(&cluster, &mut console);
    cluster.quit();
}
