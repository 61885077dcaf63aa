//! The recovery procedures in docs/secure-boot.md, run with the documented commands. Replacing only
//! the TPM is covered in `tests/boots`.

use crate::support::boot_range;
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::power_cut::SYSTEMD;
use crate::support::vm::secured_node::{LOCKED, SEALING, SecuredNode, secrets_on};

const OWNER: &str = "11111111-2222-3333-4444-555555555555";

#[test]
fn owner_is_never_locked_out() {
    let _turn = boot_slots::machine();
    let mut node = SecuredNode::start();
    node.fill();
    done(&mut node.imgbuild("renew"));
    node.switch_off();

    // Replace the motherboard.
    node.replace_tpm();
    node.shell("rm etcd-0/uefi-vars.fd");
    assert_says(&node.boot(LOCKED), &["keys successfully enrolled"]);
    node.switch_off();
    assert_says(
        &node.shell("mtype -i etcd-0.img@@1M ::boot-error.txt"),
        &["imgbuild node-layer"],
    );
    node.recover_by_layer();
    assert_says(&node.boot(SYSTEMD), &[SEALING]);
    node.switch_off();

    // Change the firmware's keys.
    node.edit_firmware(&["--add-db", OWNER, "out/secure-boot/KEK.der"]);
    node.boot(LOCKED);
    node.type_key("ccccc-ccccc", "not the right one");
    let sloppy = node.state_key().to_uppercase().replace('-', " ");
    assert_says(&node.type_key(&sloppy, SYSTEMD), &[SEALING]);
    starts_unattended(&mut node);

    // Update dbx.
    node.edit_firmware(&["--add-dbx-hash", OWNER, &"5a".repeat(32)]);
    node.boot(LOCKED);
    node.switch_off();
    node.recover_by_layer();
    assert_says(&node.boot(SYSTEMD), &[SEALING]);
    starts_unattended(&mut node);

    // Wipe the boot partition.
    let end = boot_range(&node.disk()).end >> 20;
    node.shell(&format!(
        "dd if=/dev/zero of=etcd-0.img bs=1M seek=1 count={} conv=notrunc",
        end - 1
    ));
    node.recover_boot_partition();
    assert_says(&node.boot(SYSTEMD), &["generation 0"]);
    node.assert_data_kept();
    assert_eq!(done(&mut node.imgbuild("deploy"))["effect"], "nothing");
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    node.cluster.quit();
}

fn starts_unattended(node: &mut SecuredNode) {
    node.switch_off();
    assert!(!node.boot(SYSTEMD).contains(SEALING));
    node.switch_off();
}
