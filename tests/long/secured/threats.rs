//! Tests the threat table in docs/secure-boot.md row by row. `tampering.rs` and
//! `first_boot.rs` cover the remaining rows.

use crate::support::boot_range;
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::first_year::done;
use crate::support::vm::boot_slots;
use crate::support::vm::console::Console;
use crate::support::vm::power_cut::SYSTEMD;
use crate::support::vm::secured_node::{LOCKED, NODE, SecuredNode, secrets_on};
use imgbuild_base::Digest;
use imgbuild_formats::pe::EfiProgram;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

const KERNEL: &str = "EFI/imgbuild/linux.efi";
const BASE: &str = "layers/00-*";
const DENIED: &str = "Access Denied";
const MISMATCH: &str = "does not match its signed hash";
const NOT_KEPT: &str = "is not one that this node keeps";

#[test]
fn disk_access_exposes_neither_the_node_nor_its_data() {
    let _turn = boot_slots::machine();
    let mut node = SecuredNode::start();
    node.fill();
    node.save("generation-0");
    done(&mut node.imgbuild("renew"));
    check_root_cannot_persist(&mut node);
    node.save("generation-1");
    done(&mut node.imgbuild("renew"));
    node.switch_off();
    node.save("good");
    assert_eq!(secrets_on(&node.disk()), [0; 0]);

    changed_programs(&mut node);
    changed_layers(&mut node);
    old_boot_partitions(&mut node);
    foreign_states(&mut node);
    node.cluster.quit();
}

#[track_caller]
fn refused(node: &mut SecuredNode, expected: &str) -> String {
    let console = node.boot(expected);
    assert!(!console.contains(SYSTEMD), "{console}");
    node.restore("good");
    console
}

/// Checks that changes made by root to the system and the boot partition have no effect after a
/// reboot: boot entry options, an addon signed with a different key, and `imgbuild.txt`.
fn check_root_cannot_persist(node: &mut SecuredNode) {
    let mut console = Console::connect(&node.cluster.console_socket(NODE), 120);
    console.run("touch /usr/bin/backdoor; sync");
    drop(console);
    node.switch_off();

    node.edit_file("loader/entries/1.conf", |entry| {
        entry.extend(b"options rdinit=/bin/sh\n")
    });
    node.edit_file("EFI/BOOT/BOOTX64.EFI", |program| {
        let addon = EfiProgram::parse(program)
            .unwrap()
            .with_sections(&[(".cmdline", b"rdinit=/bin/sh")]);
        fs_err::write(node.path("addon"), addon.unwrap()).unwrap();
    });
    node.shell(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=other -keyout other.key -out other.crt
         sbsign --key other.key --cert other.crt --output other.addon.efi addon
         mmd -i etcd-0.img@@1M ::loader/addons
         mcopy -i etcd-0.img@@1M other.addon.efi ::loader/addons/
         echo imgbuild.state=memory imgbuild.encrypt= | mcopy -i etcd-0.img@@1M - ::imgbuild.txt",
    );
    assert_says(&node.boot(SYSTEMD), &["other.addon.efi", "ignoring"]);
    node.assert_data_kept();
    let mut console = Console::connect(&node.cluster.console_socket(NODE), 120);
    let seen = console
        .run("test ! -e /usr/bin/backdoor && cat /proc/cmdline /sys/kernel/security/lockdown");
    assert!(
        seen.contains("[integrity]") && !seen.contains("rdinit"),
        "{seen}"
    );
    console
        .run("mount -o remount,rw /boot && rm -r /boot/loader/addons && mount -o remount,ro /boot");
}

fn changed_programs(node: &mut SecuredNode) {
    for (file, section) in [
        (KERNEL, ".linux"),
        (KERNEL, ".initrd"),
        (KERNEL, ".cmdline"),
        ("EFI/BOOT/BOOTX64.EFI", ".text"),
    ] {
        node.edit_file(file, |bytes| {
            let content = EfiProgram::parse(bytes).unwrap().section(section).unwrap();
            let at = content.as_ptr().addr() - bytes.as_ptr().addr() + content.len() / 2;
            bytes[at] ^= 1;
        });
        refused(node, DENIED);
    }
    // Swap in Debian's boot chain, which would boot any initramfs.
    node.shell(
        "imgbuild build vm-3node --node etcd-0 --out debian
         mcopy -s -i debian/etcd-0.img@@1M ::EFI debian/
         mcopy -o -i etcd-0.img@@1M debian/EFI/BOOT/* ::EFI/BOOT/",
    );
    refused(node, DENIED);
}

fn changed_layers(node: &mut SecuredNode) {
    // Change the superblock timestamp, which nothing else checks.
    node.edit_file(BASE, |layer| layer[8] ^= 1);
    refused(node, MISMATCH);
    // Make the same change, but with a matching hash tree.
    node.edit_file(BASE, |layer| {
        layer[8] ^= 1;
        let trailer = imgbuild_formats::verity::Trailer::read(&layer[..]).unwrap();
        let root = trailer.root.to_string();
        let blocks: usize = root.split_once(',').unwrap().1.parse().unwrap();
        layer.truncate(blocks * 4096);
        imgbuild_formats::verity::append_tree(layer);
    });
    refused(node, MISMATCH);
    // Corrupt file data, which is only read once the layer is mounted.
    node.edit_file(BASE, |layer| {
        layer[1 << 20..20 << 20]
            .iter_mut()
            .step_by(4096)
            .for_each(|byte| *byte ^= 1)
    });
    refused(node, "dm-verity device corrupted");
    // Drop a layer from the list, but keep the checksum valid.
    node.edit_file("generations/2", |list| {
        let text = String::from_utf8_lossy(list);
        let body: String = text
            .split_inclusive('\n')
            .filter(|line| !line.contains("/00-") && !line.starts_with("end"))
            .collect();
        *list = format!("{body}end {}\n", Digest::of(body.as_bytes())).into();
    });
    refused(node, MISMATCH);
}

fn old_boot_partitions(node: &mut SecuredNode) {
    let end = boot_range(&node.disk()).end >> 20;
    let put_back =
        |name| format!("dd if={name}/disk.img of=etcd-0.img bs=1M count={end} conv=notrunc");
    node.shell(&put_back("generation-0"));
    refused(node, NOT_KEPT);
    node.shell(&put_back("generation-1"));
    assert_says(&node.boot(SYSTEMD), &["generation 1"]);
    node.restore("good");
    // Put a different system, also signed by the cluster, under the number of a retained
    // generation.
    node.shell(&format!(
        "cp -r recipes other
         printf '[kernel]\\nargs = [\"older\"]\\n' >>other/secure-3node.toml
         imgbuild build other/secure-3node.toml --out other/out
         mcopy -i other/out/etcd-0.img@@1M ::{KERNEL} other/
         mcopy -o -i etcd-0.img@@1M other/linux.efi ::{KERNEL}"
    ));
    refused(node, NOT_KEPT);
}

fn foreign_states(node: &mut SecuredNode) {
    let start = boot_range(&node.disk()).end >> 20;
    let exchange = |make: &str| {
        format!(
            "rm -f state; truncate -s 32M state; {make} state; dd if=state of=etcd-0.img bs=1M seek={start} conv=notrunc"
        )
    };
    node.shell(&exchange("mkfs.ext4 -q -L state"));
    refused(node, "contains ext4, not this node's encrypted state");
    let luks = "printf thief | cryptsetup luksFormat -q -d - --label state --pbkdf pbkdf2 --pbkdf-force-iterations 1000";
    remove_cipher(&node.disk(), start << 20);
    refused(node, "was changed");
    node.shell(&exchange(luks));
    node.boot(LOCKED);
    node.type_key("thief", "contains unknown data, not this node's ext4");
    node.restore("good");
}

/// Edits the LUKS header at `at` to disable encryption. Recomputing the header checksum needs no
/// key.
fn remove_cipher(disk: &Path, at: u64) {
    let disk = fs_err::OpenOptions::new()
        .read(true)
        .write(true)
        .open(disk)
        .unwrap();
    let mut header = vec![0; 16 << 10];
    disk.file().read_exact_at(&mut header, at).unwrap();
    let segment = header
        .windows(15)
        .rposition(|word| word == b"aes-xts-plain64")
        .unwrap();
    header[segment..][..15].copy_from_slice(b"cipher_null-ecb");
    header[448..512].fill(0);
    let checksum = Digest::of(&header);
    header[448..480].copy_from_slice(checksum.as_bytes());
    disk.file().write_all_at(&header, at).unwrap();
}
