//! Tests a signed and encrypted node built by 2e30602. The test compiles that version, so it needs
//! this repository's history.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::released_version::Older;
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::console::Console;
use crate::support::vm::secured_node::{NODE, SEALING, SecuredNode, secrets_on};
use crate::support::{must_fail, scratch};

#[test]
fn deploy_repairs_a_tampered_node_of_the_first_signed_release() {
    let older = Older::compile("2e30602");
    let _turn = boot_slots::machine();
    let dir = scratch();
    let recipe = older.recipe_copy(&dir.path().join("recipes"), "secure-3node");
    let mut node = SecuredNode::start_with_swapped_files(dir, recipe, || older.imgbuild());
    node.fill();
    let changed = "has a modified boot partition";
    assert_says(&must_fail(&mut node.imgbuild("status"), 9), &[changed]);
    assert_says(
        &must_fail(&mut node.imgbuild("renew"), 9),
        &["deploy first"],
    );

    // The changelog's workaround for a node that cannot be rebooted yet.
    let mut console = Console::connect(&node.cluster.console_socket(NODE), 120);
    let read = "/usr/sbin/chroot --userspec=65534:65534 / cat /boot/node.json";
    console.run(read);
    console.run("chmod 700 /run/initramfs");
    assert_ne!(console.ask(read).1, 0);
    // The partition has room for two whole systems, but not for the test's third kernel.
    console.run(
        "b=/run/initramfs/boot; mount -o remount,rw $b && rm $b/real/linux.efi && mount -o remount,ro $b",
    );
    drop(console);

    assert_eq!(
        done(&mut node.imgbuild("deploy --yes"))["effect"],
        "restart"
    );
    node.assert_data_kept();
    let status = node.status();
    assert_eq!(status["nodes"][0]["encrypt"], "tpm2", "{status}");
    assert!(!status.to_string().contains(changed), "{status}");
    assert_eq!(node.cluster.console(NODE).matches(SEALING).count(), 1);
    assert_says(
        &must_fail(&mut node.imgbuild("deploy --rollback --yes"), 9),
        &["no previous generation"],
    );
    assert_eq!(done(&mut node.imgbuild("renew"))["effect"], "certificates");
    assert_eq!(secrets_on(&node.disk()), [0; 0]);
}
