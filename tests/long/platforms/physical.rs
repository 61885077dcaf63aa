//! Three physical machines in three networks, which boot from a USB stick, an SD host controller
//! and an NVMe disk.

use crate::support::fixtures::inputs::{assert_says, own_recipe, replace_in};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::qemu::ChangedQemu;
use crate::support::{imgbuild, must, run, scratch};
use std::process::Command;

const NODES: [&str; 3] = ["a", "b", "c"];

const CONTROLLERS: [(&str, &str); 3] = [
    ("a", "qemu-xhci -device usb-storage,drive=disk0,bootindex=0"),
    ("b", "sdhci-pci -device sd-card,drive=disk0"),
    ("c", "nvme,serial=c,drive=disk0,bootindex=0"),
];

/// OVMF has no driver for SDHCI, so b has a BIOS. A card's size must be a power of two.
const OPTIONS: &str = "--machine b=openstack --disk-size 2G --forward a:2380 --forward c:2380";

/// Opens the peer port of the last node, to prove that the probe can reach one.
const ADDITIONS: &str = r#"firewall.peers = ["100.64.0.7/32"]

[[file]]
path = "/etc/greeting"
content = "before"
restart = []
"#;

#[test]
fn servers_in_three_networks_form_a_cluster_and_take_a_deploy() {
    let _slots = boot_slots::cluster(3);
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "physical");
    fs_err::write(
        &recipe,
        fs_err::read_to_string(&recipe).unwrap() + ADDITIONS,
    )
    .unwrap();
    replace_in(&recipe, "[access]", "[access]\nconsole = \"shell\"");
    let qemu = ChangedQemu::with_controllers("qemu-system-x86_64", &CONTROLLERS);
    let options: Vec<&str> = OPTIONS.split(' ').collect();
    let mut cluster = Cluster::start_by(qemu.imgbuild(), dir.path(), &recipe, out.path(), &options);
    cluster.wait_healthy(&NODES, 1800);
    cluster.put("a", "across", "networks");
    assert_eq!(cluster.get("b", "across").as_deref(), Some("networks"));

    assert!(peer_port_answers(&cluster, "c"));
    assert!(!peer_port_answers(&cluster, "a"));

    replace_in(&recipe, "\"before\"", "\"after\"");
    must(
        imgbuild()
            .arg("deploy")
            .arg(&recipe)
            .arg("--out")
            .arg(out.path()),
    );
    for (node, driver) in NODES.into_iter().zip(["usb-storage", "sdhci-pci", "nvme"]) {
        let mut console = Console::connect(&cluster.console_socket(node), 300);
        assert_says(&console.run("cat /etc/greeting; echo"), &["after"]);
        let disk = console.run("udevadm info --no-pager -a $(findmnt -no SOURCE /var)");
        assert_says(&disk, &[&format!("DRIVERS==\"{driver}\"")]);
    }
    cluster.wait_clean(&NODES, 300);
    assert_eq!(cluster.get("c", "across").as_deref(), Some("networks"));
    cluster.quit();
}

/// Whether the administrator's address gets a certificate from the node's peer port.
fn peer_port_answers(cluster: &Cluster, node: &str) -> bool {
    let forwards = cluster.node(node).forwards;
    let address = forwards[0]["address"].as_str().unwrap();
    // The gateway closes a connection that the node ignores.
    let output =
        run(Command::new("timeout").args(["120", "openssl", "s_client", "-connect", address]));
    String::from_utf8_lossy(&output.stdout).contains("BEGIN CERTIFICATE")
}
