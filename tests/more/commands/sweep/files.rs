//! The scripts that put files in place while a node boots.

use super::harness::{Fault, Scenario};
use crate::support::nodes::sandbox::Sandbox;

const SYNC_STATE: &str = "/usr/lib/imgbuild/sync-state";

fn install_image(node: &Sandbox, version: u32) {
    node.sh(&format!(
        "set -e; rm -rf /run/initramfs/var /run/imgbuild/sync
        mkdir -p /run/initramfs/var/only-{version} /sys/block/loop0/loop; cd /run/initramfs/var
        echo {version} | tee index edited /sys/block/loop0/loop/backing_file"
    ));
}

fn sync_state<'a>(node: &'a Sandbox, arguments: &str) -> Scenario<'a> {
    let command = format!("exec {SYNC_STATE} {arguments}");
    Scenario::new(node, "base/usr/lib/imgbuild/sync-state", &command).keeps("precious")
}

#[test]
fn updating_var() {
    let node = Sandbox::empty();
    install_image(&node, 1);
    node.sh(&format!("{SYNC_STATE} var && echo precious >/var/edited"));
    install_image(&node, 2);
    let files = "cd /var; find . | sort; grep -r '' . | sort -u";
    sync_state(&node, "var")
        .reboots()
        .stride(3)
        .result(files)
        .may_fail("rmdir", "each directory is then tried separately")
        .may_fail("cp --no-dereference --link", "the files are then copied")
        .sweep();
    assert_eq!(node.sh("cd /var; cat index; echo only-*"), "2\nonly-2\n");
    sync_state(&node, "keep /var/edited").sweep();
    sync_state(&node, "reset /var/edited").result(files).sweep();
}

#[test]
fn committing_the_first_update_of_an_older_node() {
    let node = Sandbox::empty();
    install_image(&node, 2);
    node.sh(&format!(
        "echo precious >/var/edited; echo 1 >/var/index; touch -d @1 /var/index /run/imgbuild/trial
        {SYNC_STATE} var && umount /var/index"
    ));
    assert_eq!(node.read("/var/index"), "1\n");
    sync_state(&node, "commit")
        // After a reboot, `var` takes over.
        .without(Fault::PowerCut)
        .again(&format!(
            "[ ! -e /run/imgbuild/sync/var/held ] || {SYNC_STATE} commit"
        ))
        .may_fail("umount", "`rm` fails if the file is still mounted")
        .may_fail("cp --no-dereference --link", "the files are then copied")
        .sweep();
    assert_eq!(node.read("/var/index"), "2\n");
}

#[test]
fn setting_up_a_package() {
    let node = Sandbox::empty();
    node.write("/etc/app/conf/own", "image\n");
    node.write("/etc/app/input", "1\n");
    node.stub(
        "generate",
        "set -e; mkdir /etc/app/conf /var/data; cd /etc/app/conf; echo generated | tee own key",
    );
    let command = "INPUTS=/etc/app/input DATA=/var/data UNLESS='[ -d /var/data ]' \
        exec /usr/lib/imgbuild/set-up app /etc/app/conf -- generate";
    let scenario = || {
        Scenario::new(&node, "base/usr/lib/imgbuild/set-up", command)
            .memory("/etc/app")
            .result("grep -r '' /etc/app /var/lib/imgbuild-setup | sort; ls -d /var/data")
    };
    scenario().sweep();
    assert_eq!(node.sh("cat /etc/app/conf/*"), "generated\nimage\n");
    // A later boot.
    node.sh("rm /etc/app/conf/key; echo precious >/var/lib/imgbuild-setup/app/etc/app/conf/key");
    scenario().keeps("precious").sweep();
    assert_eq!(node.read("/etc/app/conf/key"), "precious\n");
}

#[test]
fn setting_name_servers() {
    let node = Sandbox::empty();
    node.write("/run/systemd/netif/state", "DNS=192.0.2.1\nDOMAINS=\n");
    Scenario::new(&node, "node/resolv", "/overlays/node/resolv")
        .result("cat /run/imgbuild/resolv.conf")
        .sweep();
    node.sh("rm /run/systemd/netif/state; ! /overlays/node/resolv");
    let servers = node.read("/run/imgbuild/resolv.conf");
    assert_eq!(servers, "nameserver 192.0.2.1\n");
}

#[test]
fn setting_the_address_of_a_bond() {
    let node = Sandbox::empty();
    node.write("/sys/class/net/eth0/address", "52:54:00:00:00:10\n");
    let command = "/overlays/node/card-address bond0 eth0";
    Scenario::new(&node, "node/card-address", command)
        .result("cat /run/systemd/network/*/card.conf")
        .sweep();
}
