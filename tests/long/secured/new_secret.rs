//! Replaces the secret of a signed and encrypted node with a data disk.

use crate::support::fixtures::inputs::{assert_says, first_nodes};
use crate::support::vm::boot_slots;
use crate::support::vm::power_cut::SYSTEMD;
use crate::support::vm::secured_node::SecuredNode;
use crate::support::{imgbuild, must};

/// Prints the keys that cryptsetup accepts for /var and for the data disk.
const TRY_KEYS: &str = r"start=$(partx -g -o START -n -1 etcd-0.img)
    dd if=etcd-0.img of=var.img skip=$((start)) count=8192
    for key in *.key; do for disk in var.img etcd-0/disk-data.img; do
        if cryptsetup open --test-passphrase --disable-external-tokens --key-file $key $disk; then echo $key; fi
    done; done";

#[test]
fn old_secret_opens_neither_var_nor_the_data_disk() {
    let _slot = boot_slots::machine();
    let disk = "[[disk]]\nname = 'data'\npath = '/var/lib/etcd'\n";
    let mut node = SecuredNode::start_with(imgbuild(), &["--memory", "512"], |text| {
        format!("{}{disk}", first_nodes(&text, 1))
    });
    node.fill();
    node.shell(
        "imgbuild secret state-key secure-3node etcd-0 --out old.key
        imgbuild secret pin secure-3node; imgbuild secret replace secure-3node",
    );
    must(&mut node.imgbuild("renew --ca --yes"));
    must(&mut node.imgbuild("renew --ca --switch --yes"));
    node.shell("imgbuild secret state-key secure-3node etcd-0 --out new.key");
    assert_eq!(node.shell(TRY_KEYS), "new.key\nnew.key\nold.key\nold.key\n");
    must(&mut node.imgbuild("renew --ca --finish --yes"));
    node.switch_off();
    assert_eq!(node.shell(TRY_KEYS), "new.key\nnew.key\n");
    node.boot(SYSTEMD);
    node.assert_data_kept();
    let exposed = ["signing key is exposed", "platform key is exposed"];
    assert_says(&node.status().to_string(), &exposed);

    // The manual's steps for the platform key.
    must(&mut node.imgbuild("renew --boot-key --yes"));
    node.switch_off();
    node.shell(
        r#"sed -i -E 's/"platform-key",?//' recipes/secure-3node.lock; rm etcd-0/uefi-vars.fd"#,
    );
    node.recover_boot_partition();
    node.boot(SYSTEMD);
    node.assert_data_kept();
    let status = node.status();
    assert!(!status.to_string().contains("is exposed"), "{status}");
    assert_eq!(status["nodes"][0]["secure_boot"], "own", "{status}");
    node.cluster.quit();
}
