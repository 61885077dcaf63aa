//! Boots clusters on each platform's default VM. Google Cloud is covered in `tests/boots`.

use crate::support::fixtures::inputs::assert_says;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::vm::platform::forms_a_cluster;
use crate::support::{scratch, variant};

/// BIOS, SATA disks, an Intel NIC and no serial port.
#[test]
fn on_virtualbox() {
    forms_a_cluster("virtualbox");
}

#[test]
fn on_proxmox() {
    forms_a_cluster("proxmox");
}

/// Secure Boot is enabled.
#[test]
fn on_proxmox_with_uefi() {
    forms_a_cluster("proxmox-uefi");
}

#[test]
fn on_vmware() {
    forms_a_cluster("vmware");
}

#[test]
fn on_openstack() {
    forms_a_cluster("openstack");
}

#[test]
fn on_hetzner() {
    forms_a_cluster("hetzner");
}

/// arm64, with a display that needs a driver.
#[test]
fn on_utm() {
    forms_a_cluster("utm");
}

/// Debian's signed binaries also boot on arm64 firmware that has Microsoft's keys.
#[test]
fn arm64_boots_with_secure_boot() {
    const NODE: &str = "etcd-0";
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = variant(dir.path(), "vm-1node-arm64", "vm-1node-arm64", |text| {
        format!("{text}\n[access]\nconsole = \"shell\"\n")
    });
    let options = ["--firmware", "secure-boot"];
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &options);
    cluster.wait_healthy(&[NODE], 900);
    let mut console = Console::connect(&cluster.console_socket(NODE), 120);
    console.assert_no_data_in_ram();
    // The variable has four bytes of attributes before its value.
    let asked =
        "od -An -tu1 /sys/firmware/efi/efivars/SecureBoot-*; cat /sys/kernel/security/lockdown";
    assert_says(&console.run(asked), &[" 0 0 0 1", "none [integrity]"]);
    cluster.quit();
}
