//! Secure Boot without encryption, `encrypt = "key"`, and non-PC machines.

use crate::support::fixtures::inputs::{assert_says, first_nodes, own_recipe};
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::power_cut::SYSTEMD;
use crate::support::vm::secured_node::{NODE, SecuredNode, secrets_on};
use crate::support::{boot_range, imgbuild, must_fail, scratch};

/// Starts one member with the given `encrypt` value. A second node, which stays off, keeps the lock
/// unchanged.
fn with_encryption(how: &str) -> SecuredNode {
    SecuredNode::start_with(imgbuild(), &["--node", NODE], |text| {
        let own = format!("\"etcd-0\"\nimage.encrypt = \"{how}\"\n");
        format!("{}member = false\n", first_nodes(&text, 2)).replace("\"etcd-0\"\n", &own)
    })
}

fn of_recipe(name: &str, options: &[&str]) -> SecuredNode {
    let dir = scratch();
    let recipe = own_recipe(dir.path(), name);
    SecuredNode::start_in(dir, recipe, imgbuild(), options)
}

#[test]
fn unencrypted_node_verifies_its_layer_on_the_boot_partition() {
    let _turn = boot_slots::machine();
    let mut node = with_encryption("no");
    node.fill();
    node.shell("cp -r recipes other; sed -i /image.encrypt/d recipes/secure-3node.toml");
    let error = must_fail(&mut node.imgbuild("deploy --node etcd-0"), 3);
    assert_says(&error, &["`image.encrypt` has changed", "replace etcd-0"]);
    node.switch_off();
    assert!(
        secrets_on(&node.disk()).len() > 1,
        "the search finds keys and data"
    );

    node.edit_file("layers/20-*", |layer| layer[8] ^= 1);
    node.boot("is damaged, or not signed by the cluster");
    node.switch_off();
    node.shell(
        "imgbuild build other/secure-3node.toml --secret other/new.secret --node etcd-0 --format layers --out other/out
         mdel -i etcd-0.img@@1M '::layers/20-*'
         mcopy -i etcd-0.img@@1M other/out/layers/20-* ::layers/",
    );
    node.boot("is damaged, or not signed by the cluster");
    node.cluster.quit();
}

#[test]
fn hypervisor_supplies_the_key_and_the_tpm_slot_is_removed() {
    let _turn = boot_slots::machine();
    let mut node = with_encryption("key");
    assert_says(&node.await_end(0, SYSTEMD), &["encrypting"]);
    node.switch_off();
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    let start = boot_range(&node.disk()).end >> 20;
    let header = format!("dd if=etcd-0.img of=header bs=1M skip={start} count=4");
    node.shell(&format!(
        r#"{header}
        imgbuild secret state-key secure-3node etcd-0 --out key
        cryptsetup luksAddKey -d key --pbkdf pbkdf2 --pbkdf-force-iterations 1000 header key
        echo '{{"type":"systemd-tpm2","keyslots":["1"]}}' | cryptsetup token import --disable-external-tokens header
        dd if=header of=etcd-0.img bs=1M seek={start} conv=notrunc"#
    ));
    assert!(!node.boot(SYSTEMD).contains("encrypting"));
    let slots = node.shell(&format!(
        "{header}; cryptsetup luksDump --disable-external-tokens header | grep ': luks2'"
    ));
    assert_eq!(slots.trim(), "0: luks2");
    node.cluster.quit();
}

#[test]
fn raspberry_pi_reads_its_key_from_a_key_medium() {
    let _turn = boot_slots::machine();
    let mut node = of_recipe("encrypted-pi", &[]);
    node.fill();
    assert_eq!(done(&mut node.imgbuild("renew"))["effect"], "certificates");
    node.switch_off();
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    assert_says(&node.boot(SYSTEMD), &["generation 1"]);
    node.assert_data_kept();
    node.cluster.quit();
}

#[test]
fn encrypted_node_boots_on_bios_with_a_backports_kernel() {
    let _turn = boot_slots::machine();
    let mut node = of_recipe("encrypted-bios", &["--firmware", "bios"]);
    assert_says(&node.await_end(0, SYSTEMD), &["encrypting"]);
    starts_again_without_its_layer(node);
}

#[test]
fn arm64_enrols_its_keys_and_encrypts_its_disk() {
    let _turn = boot_slots::machine();
    let mut node = of_recipe("secured-arm64", &["--node", NODE]);
    assert_says(
        &node.await_end(0, SYSTEMD),
        &["keys successfully enrolled", "encrypting"],
    );
    starts_again_without_its_layer(node);
}

/// If this test fails because the node boots, the recipe warning and the docs are out of date.
#[test]
fn arm64_reports_a_missing_tpm_driver() {
    let _turn = boot_slots::machine();
    let mut node = of_recipe("secured-arm64", &["--node", "with-tpm"]);
    let expected = "no working driver for the machine's TPM";
    node.cluster.await_console("with-tpm", 0, expected, 900);
    node.cluster.quit();
}

#[track_caller]
fn starts_again_without_its_layer(mut node: SecuredNode) {
    node.switch_off();
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    assert!(!node.boot(SYSTEMD).contains("encrypting"));
    node.cluster.wait_clean(&[NODE], 900);
    node.cluster.quit();
}
