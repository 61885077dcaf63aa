//! The recipe `secure-3node`. Attacks, power cuts and a cluster's life are in `tests/long/secured`.

use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::power_cut::SYSTEMD;
use crate::support::vm::secured_node::{LOCKED, NODE, SEALING, SecuredNode, secrets_on};

#[test]
fn a_node_enrols_its_keys_encrypts_its_disk_and_survives_a_new_tpm() {
    let _turn = boot_slots::machine();
    let mut node = SecuredNode::start();
    node.fill();
    assert_says(
        &node.cluster.console(NODE),
        &["keys successfully enrolled", SEALING],
    );
    let status = node.status();
    assert_eq!(status["nodes"][0]["secure_boot"], "own", "{status}");
    assert_eq!(status["nodes"][0]["encrypt"], "tpm2", "{status}");
    assert_eq!(done(&mut node.imgbuild("renew"))["effect"], "certificates");
    let renewed = node.cluster.served_until(NODE);

    node.switch_off();
    assert_eq!(secrets_on(&node.path("out/etcd-0.img")).len(), 1);
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    let described = node.shell("imgbuild inspect etcd-0.img");
    assert_says(
        &described,
        &["etcd-0", "encrypted", "kernel and all layers"],
    );

    node.replace_tpm();
    assert_says(
        &node.boot(LOCKED),
        &["imgbuild: /dev/vda2 is locked: the TPM or"],
    );
    node.cluster.wait("the lab reports it", 60, |nodes| {
        nodes[NODE].state == "waiting for its state key"
    });
    node.switch_off();
    node.recover_by_layer();
    assert_says(&node.boot(SYSTEMD), &["generation 1", SEALING]);
    node.switch_off();
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    assert!(!node.boot(SYSTEMD).contains(SEALING));
    node.assert_data_kept();
    assert_eq!(node.cluster.served_until(NODE), renewed);
    node.cluster.quit();
}
