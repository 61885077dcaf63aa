//! Tampers with one signed and encrypted node over several boots, and then replaces its TPM.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::console::Console;
use crate::support::vm::live_changes;
use crate::support::vm::power_cut::SYSTEMD;
use crate::support::vm::secured_node::{LOCKED, NODE, SEALING, SecuredNode, secrets_on};
use crate::support::{imgbuild, must_fail, scratch};
use imgbuild_base::Digest;

const OWNER: &str = "11111111-2222-3333-4444-555555555555";

#[test]
fn rejects_changed_boot_files_and_survives_a_new_tpm() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipes"), "secure-3node");
    live_changes::add_services(&recipe);
    let mut node = SecuredNode::start_with_swapped_files(dir, recipe, imgbuild);
    node.fill();
    assert_says(
        &node.cluster.console(NODE),
        &["keys successfully enrolled", SEALING],
    );
    let mut console = Console::connect(&node.cluster.console_socket(NODE), 120);
    changed_files_are_not_approved(&node, &mut console);
    live_changes::assert_applied(&node.recipe, &mut node.imgbuild("deploy"), |script| {
        console.run(script)
    });
    drop(console);
    let status = node.status();
    assert!(
        !status.to_string().contains("etcd-0 has a modified"),
        "{status}"
    );
    assert!(!status.to_string().contains("also boots"), "{status}");
    assert_eq!(done(&mut node.imgbuild("renew"))["effect"], "certificates");
    let renewed = node.cluster.served_until(NODE);

    node.switch_off();
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    assert_says(&node.inspect(), &["etcd-0", "encrypted", "\nverified "]);

    an_entry_cannot_add_an_initramfs(&mut node);
    the_tpm_needs_secure_boot(&mut node);

    // Simulate a new motherboard with an extra certificate in db. The owner first copies the wrong
    // layer.
    node.replace_tpm();
    node.edit_firmware(&["--add-db", OWNER, "out/secure-boot/KEK.der"]);
    node.shell(
        "sed -i s/etcd-0/etcd-1/ other/secure-3node.toml
         imgbuild node-layer other/secure-3node.toml etcd-1 --out other/layers
         mcopy -i etcd-0.img@@1M other/layers/20-* ::layers/",
    );
    assert_says(&node.inspect(), &["NOT ENCRYPTED 20-etcd-1-"]);
    assert_says(
        &node.boot(LOCKED),
        &[
            "its key does not open",
            "imgbuild: /dev/vda2 is locked: the TPM or",
        ],
    );
    node.cluster.wait("the lab reports it", 60, |nodes| {
        nodes[NODE].state == "waiting for its state key"
    });
    node.switch_off();
    node.recover_by_layer();
    list_the_other_nodes_layer(&node);
    assert_says(
        &node.boot(SYSTEMD),
        &[
            "generation 2",
            SEALING,
            "erasing the unused layer 20-etcd-1-",
        ],
    );
    node.switch_off();
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    assert!(!node.boot(SYSTEMD).contains(SEALING));
    node.assert_data_kept();
    assert_eq!(node.cluster.served_until(NODE), renewed);
    assert_says(
        &must_fail(&mut node.imgbuild("status"), 9),
        &["also boots programs that are signed by O=secure-3node, CN=imgbuild platform key"],
    );
    node.cluster.quit();
}

/// Checks that `renew` does not copy the swapped files into a list that the state trusts. Restores
/// the original files afterwards.
fn changed_files_are_not_approved(node: &SecuredNode, console: &mut Console) {
    let change_boot = |console: &mut Console, script: &str| {
        console.run(&format!(
            "(cd /boot && mount -o remount,rw /boot && {script} && mount -o remount,ro /boot)"
        ));
    };
    assert_says(
        &must_fail(&mut node.imgbuild("status"), 9),
        &["etcd-0 has a modified boot partition"],
    );
    assert_says(
        &must_fail(&mut node.imgbuild("renew"), 3),
        &["boot partition of etcd-0 was changed", "imgbuild deploy"],
    );

    // Text on the boot partition must not be able to inject lines into the agent's reply.
    change_boot(
        console,
        r"printf '%s\n' 'options \nrunning 7' >loader/entries/0.conf && cp real/linux.efi EFI/imgbuild/ && cp real/cmdline.txt loader/",
    );
    let state = console.run("SSH_ORIGINAL_COMMAND=state /usr/lib/imgbuild/agent");
    assert_says(&state, &[r"entry 0.conf \nrunning 7"]);
    assert!(!state.contains("\nrunning 7"), "{state}");
    change_boot(console, "cp real/0.conf loader/entries/ && rm -r real");
}

/// Checks that a boot entry cannot add an initramfs. Only systemd-stub prevents this: see
/// `NEWEST_STUB`.
fn an_entry_cannot_add_an_initramfs(node: &mut SecuredNode) {
    const ENTRY: &str = "loader/entries/2.conf";
    let mut original = Vec::new();
    node.edit_file(ENTRY, |entry| {
        original.clone_from(entry);
        *entry = String::from_utf8_lossy(entry)
            .replace("\nefi /", "\ninitrd /loader/cmdline.txt\nlinux /")
            .into();
    });
    assert!(!node.boot("Error registering initrd").contains(SYSTEMD));
    node.switch_off();
    node.edit_file(ENTRY, |entry| *entry = original);
}

fn the_tpm_needs_secure_boot(node: &mut SecuredNode) {
    let advice = ["is locked: Secure Boot is off. Switch it on"];
    node.edit_firmware(&["--set-false", "SecureBootEnable"]);
    assert_says(&node.boot(LOCKED), &advice);
    node.switch_off();
    let note = node.shell("mtype -i etcd-0.img@@1M ::boot-error.txt");
    assert_says(&note, &advice);
    assert!(!note.contains("node-layer"), "{note}");
    node.edit_firmware(&["--set-true", "SecureBootEnable"]);
}

/// Points the list on the boot partition at the other node's layer. Only the list in the state
/// selects the node's layers, so the node keeps its renewed certificates.
fn list_the_other_nodes_layer(node: &SecuredNode) {
    let layer = node.shell("cd other; ls layers/20-*");
    node.edit_file("generations/2", |list| {
        let text = String::from_utf8_lossy(list);
        let (shared, _) = text.split_once("private/").unwrap();
        let body = format!("{shared}{}\n", layer.trim());
        *list = format!("{body}end {}\n", Digest::of(body.as_bytes())).into();
    });
}
