//! The first boot of a node of `secure-3node`: enrolment, encryption, private keys and a live change.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::vm::console::Console;
use crate::support::vm::local_users::assert_private;
use crate::support::vm::secured_node::{NODE, SEALING, SecuredNode, add_shell, secrets_on};
use crate::support::vm::{boot_slots, live_changes};
use crate::support::{imgbuild, scratch};

#[test]
fn enrols_keys_and_encrypts_the_disk() {
    let _turn = boot_slots::machine();
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipes"), "secure-3node");
    live_changes::add_services(&recipe);
    add_shell(&recipe, |text| text);
    let mut node = SecuredNode::start_in(dir, recipe, imgbuild(), &[]);
    node.fill();
    assert_says(
        &node.cluster.console(NODE),
        &["keys successfully enrolled", SEALING],
    );
    let mut console = Console::connect(&node.cluster.console_socket(NODE), 120);
    keys_are_out_of_reach(&mut console);
    agent_reads_layers_in_use(&mut console);
    live_changes::assert_applied(&node.recipe, &mut node.imgbuild("deploy"), |script| {
        console.run(script)
    });
    assert!(!console.run("dmsetup ls").contains("switch"));
    drop(console);
    let status = node.status();
    assert_eq!(status["nodes"][0]["secure_boot"], "own", "{status}");
    assert_eq!(status["nodes"][0]["encrypt"], "tpm2", "{status}");
    assert!(!status.to_string().contains("also boots"), "{status}");

    node.switch_off();
    assert_eq!(secrets_on(&node.path("out/etcd-0.img")).len(), 1);
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
    assert_says(&node.inspect(), &["etcd-0", "encrypted", "\nverified "]);
    node.cluster.quit();
}

/// Checks that users cannot read the keys, and that not even root can get the state key from the
/// TPM once the initramfs has finished.
fn keys_are_out_of_reach(console: &mut Console) {
    assert_private(
        console,
        "/run/initramfs/private/* /var/lib/imgbuild/private/* /usr/lib/imgbuild/state-key \
         /dev/vda* /dev/dm-* /dev/loop0 /dev/tpmrm0",
    );
    let open = "cryptsetup open --test-passphrase /dev/vda2";
    console.run(&format!(
        "{open} --disable-external-tokens --key-file /usr/lib/imgbuild/state-key"
    ));
    assert_ne!(console.ask(&format!("{open} --token-only")).1, 0);
}

/// Every deploy of a new base layer asks for the packages of the running one.
fn agent_reads_layers_in_use(console: &mut Console) {
    let ask =
        "SSH_ORIGINAL_COMMAND=\"packages $(cd /boot; echo layers/00-*)\" /usr/lib/imgbuild/agent";
    assert_says(&console.run(ask), &["\nsystemd 2"]);
}
