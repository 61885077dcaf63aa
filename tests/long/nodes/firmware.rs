//! One image boots on every kind of firmware, and Secure Boot rejects it if it is modified.

use crate::support::fixtures::inputs::{assert_says, own_recipe, sha256};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::console::Console;
use crate::support::{extract_boot, scratch};
use std::os::unix::fs::FileExt;
use std::path::Path;

const NODE: &str = "etcd-0";

/// Each firmware with the expected kernel state: whether it booted through UEFI, and its lockdown
/// mode.
const FIRMWARE: [(&str, [&str; 2]); 3] = [
    ("bios", ["efi=no", "[none] integrity"]),
    ("uefi", ["efi=yes", "[none] integrity"]),
    ("secure-boot", ["efi=yes", "none [integrity]"]),
];

#[test]
fn one_image_boots_on_bios_uefi_and_secure_boot() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = own_recipe(dir.path(), "hybrid");
    let image = out.path().join("etcd-0.img");
    let mut built = None;
    for (firmware, expected) in FIRMWARE {
        let options = ["--memory", "256", "--firmware", firmware];
        let mut cluster = Cluster::start(recipe.to_str().unwrap(), out.path(), &options);
        cluster.wait_healthy(&[NODE], 900);
        cluster.wait_clean(&[NODE], 300);
        let mut console = Console::connect(&cluster.console_socket(NODE), 120);
        let asked = "test -d /sys/firmware/efi && echo efi=yes || echo efi=no; \
                     cat /sys/kernel/security/lockdown";
        assert_says(&console.run(asked), &expected);
        let file = sha256(&image);
        assert_eq!(*built.get_or_insert_with(|| file.clone()), file);
        if firmware == "secure-boot" {
            a_changed_kernel_is_refused(&mut cluster, &image, dir.path());
        }
        cluster.quit();
    }
}

/// Flips one bit of the kernel on the node's disk and checks that Secure Boot rejects it.
fn a_changed_kernel_is_refused(cluster: &mut Cluster, image: &Path, dir: &Path) {
    cluster.command(&format!("kill {NODE}"));
    cluster.wait("the node off", 60, |nodes| nodes[NODE].state == "off");
    let boot = dir.join("boot");
    extract_boot(image, &boot);
    let kernel = fs_err::read(boot.join("vmlinuz")).unwrap();
    let middle = &kernel[kernel.len() / 2..][..512];
    let disk = fs_err::read(image).unwrap();
    let at = disk
        .windows(middle.len())
        .position(|bytes| bytes == middle)
        .unwrap() as u64;
    let file = fs_err::OpenOptions::new()
        .write(true)
        .open(cluster.disk(NODE))
        .unwrap();
    file.file().write_all_at(&[middle[0] ^ 1], at).unwrap();
    let before = cluster.console(NODE).len();
    cluster.command(&format!("start {NODE}"));
    cluster.await_console(NODE, before, "Security Policy Violation", 300);
}
