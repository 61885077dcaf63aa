//! Checks that images have a driver for every disk, NIC, keyboard and display that a platform
//! provides, by querying the same module loaders that run on a node.

use crate::support::fixtures::inputs::{own_recipe, remove_free_space};
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::{any_image, extract_boot, imgbuild, must, scratch, tool};
use std::path::Path;
use std::process::Command;

/// The role of a device.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum For {
    /// The boot disk, whose driver must be in the initramfs.
    Disk,
    /// A display that the initramfs may need for messages.
    Screen,
    /// Any other device, whose driver is loaded by the running system.
    System,
}
use For::{Disk, Screen, System};

/// Devices by their modalias. PCI IDs come from the PCI ID Repository, Hyper-V IDs from the
/// kernel's include/linux/hyperv.h, and virtio IDs from section 5 of its specification. For disk
/// controllers, the class also matters.
const PLATFORMS: [(&str, For, &str, &str); 46] = [
    (
        "QEMU: virtio-blk",
        Disk,
        "virtio:d00000002v00001AF4",
        "virtio_blk",
    ),
    (
        "QEMU: virtio-scsi",
        Disk,
        "virtio:d00000008v00001AF4",
        "virtio_scsi",
    ),
    ("QEMU: a disk on SCSI", Disk, "scsi:t-0x00", "sd_mod"),
    (
        "QEMU: IDE of i440fx",
        Disk,
        "pci:v00008086d00007010sv00001AF4sd00001100bc01sc01i80",
        "ata_piix",
    ),
    (
        "QEMU: SATA of q35",
        Disk,
        "pci:v00008086d00002922sv00001AF4sd00001100bc01sc06i01",
        "ahci",
    ),
    (
        "QEMU: LSI 53C895A",
        Disk,
        "pci:v00001000d00000012sv00000000sd00001000bc01sc00i00",
        "sym53c8xx",
    ),
    (
        "QEMU: MegaRAID SAS",
        Disk,
        "pci:v00001000d00000060sv00001000sd00001013bc01sc04i00",
        "megaraid_sas",
    ),
    (
        "QEMU: NVMe",
        Disk,
        "pci:v00001B36d00000010sv00001AF4sd00001100bc01sc08i02",
        "nvme",
    ),
    (
        "QEMU: virtio-net",
        System,
        "virtio:d00000001v00001AF4",
        "virtio_net",
    ),
    (
        "QEMU: virtio-rng",
        System,
        "virtio:d00000004v00001AF4",
        "virtio_rng",
    ),
    (
        "QEMU: e1000",
        System,
        "pci:v00008086d0000100Esv00001AF4sd00001100bc02sc00i00",
        "e1000",
    ),
    (
        "QEMU: e1000e",
        System,
        "pci:v00008086d000010D3sv00008086sd00000000bc02sc00i00",
        "e1000e",
    ),
    (
        "QEMU: igb",
        System,
        "pci:v00008086d000010C9sv00008086sd0000A02Bbc02sc00i00",
        "igb",
    ),
    (
        "QEMU: RTL8139",
        System,
        "pci:v000010ECd00008139sv00001AF4sd00001100bc02sc00i00",
        "8139cp",
    ),
    (
        "QEMU: keyboard on xHCI",
        System,
        "pci:v00001B36d0000000Dsv00001AF4sd00001100bc0Csc03i30",
        "xhci_pci",
    ),
    (
        "any: keyboard on USB",
        System,
        "usb:v0627p0001d0000dc00dsc00dp00ic03isc01ip01in00",
        "usbhid",
    ),
    (
        "UTM: virtio-gpu",
        Screen,
        "virtio:d00000010v00001AF4",
        "virtio_gpu",
    ),
    (
        "VMware: PVSCSI",
        Disk,
        "pci:v000015ADd000007C0sv000015ADsd000007C0bc01sc00i00",
        "vmw_pvscsi",
    ),
    (
        "VMware: LSI Logic parallel",
        Disk,
        "pci:v00001000d00000030sv000015ADsd00001976bc01sc00i00",
        "mptspi",
    ),
    (
        "VMware: LSI Logic SAS",
        Disk,
        "pci:v00001000d00000054sv000015ADsd00001976bc01sc07i00",
        "mptsas",
    ),
    (
        "VMware: SATA",
        Disk,
        "pci:v000015ADd000007E0sv000015ADsd000007E0bc01sc06i01",
        "ahci",
    ),
    (
        "VMware: NVMe",
        Disk,
        "pci:v000015ADd000007F0sv000015ADsd000007F0bc01sc08i02",
        "nvme",
    ),
    (
        "VMware: vmxnet3",
        System,
        "pci:v000015ADd000007B0sv000015ADsd000007B0bc02sc00i00",
        "vmxnet3",
    ),
    (
        "VMware: e1000",
        System,
        "pci:v00008086d0000100Fsv000015ADsd00000750bc02sc00i00",
        "e1000",
    ),
    (
        "VMware: flexible card",
        System,
        "pci:v00001022d00002000sv00001022sd00002000bc02sc00i00",
        "pcnet32",
    ),
    (
        "VirtualBox: SATA",
        Disk,
        "pci:v00008086d00002829sv00000000sd00000000bc01sc06i01",
        "ahci",
    ),
    (
        "VirtualBox: IDE",
        Disk,
        "pci:v00008086d00007111sv00000000sd00000000bc01sc01i8A",
        "ata_piix",
    ),
    (
        "VirtualBox: PRO/1000 MT Desktop",
        System,
        "pci:v00008086d0000100Esv00008086sd0000001Ebc02sc00i00",
        "e1000",
    ),
    (
        "VirtualBox: PRO/1000 T Server",
        System,
        "pci:v00008086d00001004sv00008086sd00001004bc02sc00i00",
        "e1000",
    ),
    ("Hyper-V: its bus", Disk, "acpi:VMBUS:", "hv_vmbus"),
    (
        "Hyper-V: IDE",
        Disk,
        "vmbus:32264132cb86a2449b5c50d1417354f5",
        "hv_storvsc",
    ),
    (
        "Hyper-V: SCSI",
        Disk,
        "vmbus:d96361baa104294db60572e2ffb1dc7f",
        "hv_storvsc",
    ),
    (
        "Hyper-V: network",
        System,
        "vmbus:635161f83edfc546913ff2d2f965ed0e",
        "hv_netvsc",
    ),
    (
        "Hyper-V: keyboard",
        System,
        "vmbus:6dad12f9172bea48bd65f927a61c7684",
        "hyperv_keyboard",
    ),
    (
        "Azure: PCI Express",
        Disk,
        "vmbus:1df6c444444400449d52802e27ede19f",
        "pci_hyperv",
    ),
    (
        "Azure: NVMe",
        Disk,
        "pci:v00001414d0000B111sv00001414sd00000001bc01sc08i02",
        "nvme",
    ),
    (
        "Azure: MANA",
        System,
        "pci:v00001414d000000BAsv00001414sd00000000bc02sc00i00",
        "mana",
    ),
    (
        "Azure: ConnectX-3",
        System,
        "pci:v000015B3d00001004sv000015B3sd000061B0bc02sc00i00",
        "mlx4_core",
    ),
    (
        "Azure: ConnectX-5",
        System,
        "pci:v000015B3d0000101Asv000015B3sd00000080bc02sc00i00",
        "mlx5_core",
    ),
    ("Xen: disk", Disk, "xen:vbd", "xen_blkfront"),
    ("Xen: network", System, "xen:vif", "xen_netfront"),
    (
        "EC2: NVMe",
        Disk,
        "pci:v00001D0Fd00008061sv00001D0Fsd00000000bc01sc08i02",
        "nvme",
    ),
    (
        "EC2: ENA",
        System,
        "pci:v00001D0Fd0000EC20sv00001D0Fsd0000EC20bc02sc00i00",
        "ena",
    ),
    (
        "EC2: 82599",
        System,
        "pci:v00008086d000010EDsv00000000sd00000000bc02sc00i00",
        "ixgbevf",
    ),
    (
        "Google: gVNIC",
        System,
        "pci:v00001AE0d00000042sv00001AE0sd00000058bc02sc00i00",
        "gve",
    ),
    (
        "Google: IDPF",
        System,
        "pci:v00008086d00001452sv00008086sd00000000bc02sc00i00",
        "idpf",
    ),
];

/// Devices that a Raspberry Pi can boot from, other than its SD card.
const RASPBERRY_PI: [(&str, For, &str, &str); 5] = [
    (
        "NVMe",
        Disk,
        "pci:v0000144Dd0000A808sv0000144Dsd0000A801bc01sc08i02",
        "nvme",
    ),
    (
        "SATA",
        Disk,
        "pci:v0000197Bd00000585sv0000197Bsd00000000bc01sc06i01",
        "ahci",
    ),
    (
        "Pi 4: USB",
        Disk,
        "pci:v00001106d00003483sv00001106sd00003483bc0Csc03i30",
        "xhci_pci",
    ),
    ("Pi 5: USB", Disk, "platform:xhci-hcd", "xhci_plat_hcd"),
    (
        "a disk on USB",
        Disk,
        "usb:v174Cp55AAd0100dc00dsc00dp00ic08isc06ip62in00",
        "uas",
    ),
];

/// Returns the modules that modprobe would load for a device, including dependencies.
fn loaded(modprobe: &mut Command) -> Vec<String> {
    let output = modprobe.output().unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    printed
        .lines()
        .filter_map(|line| line.split('/').next_back())
        .filter_map(|file| file.split('.').next())
        .map(|name| name.replace('-', "_"))
        .collect()
}

/// Builds the recipe and unpacks its first node's initramfs and modules next to it.
pub(super) fn unpack(file: &Path) {
    let to = file.parent().unwrap();
    let mut build = imgbuild();
    build
        .arg("build")
        .arg(file)
        .arg("--out")
        .arg(to.join("out"));
    must(&mut build);
    let boot = to.join("boot");
    extract_boot(&any_image(&to.join("out")), &boot);
    let script = "mkdir initramfs early
        cp boot/initrd.img rest
        while head -c 6 rest | grep -q 070701; do
            { cpio --quiet -id -D early && cat; } <rest >next
            mv next rest
        done
        zstd -dc <rest | (cd initramfs && cpio --quiet -idm --no-absolute-filenames)
        unsquashfs -quiet -no-progress -dest system boot/layers/05-modules-* usr/lib/modules
        ln -s usr/lib system/lib
        ln -s /modules initramfs/lib/modules/$(uname -r) 2>/dev/null || :";
    let mut shell = Command::new("sh");
    must(shell.args(["-euc", script]).current_dir(to));
}

#[track_caller]
pub(super) fn assert_has_drivers(dir: &Path, devices: &[(&str, For, &str, &str)]) {
    let version = tool("ls", &[dir.join("system/lib/modules").to_str().unwrap()]);
    let mut without = Vec::new();
    for (device, what_for, alias, driver) in devices {
        let mut modprobe = Command::new("/usr/sbin/modprobe");
        modprobe.args(["--show-depends", "-S", version.trim(), "-d"]);
        let of_system = loaded(modprobe.arg(dir.join("system")).arg(alias));
        if !of_system.iter().any(|name| name == driver) {
            without.push(format!("{device}: the system loads {of_system:?}"));
        }
        if *what_for == System {
            continue;
        }
        // Modules that every machine loads early count too.
        let early = fs_err::read_to_string(dir.join("initramfs/modules/order")).unwrap();
        let mut modprobe = Command::new("unshare");
        modprobe.arg("-rm").arg("chroot").arg(dir.join("initramfs"));
        modprobe.args(["/bin/busybox", "modprobe", "-a", "-q", "-D", alias]);
        let of_initramfs = loaded(&mut modprobe);
        let is_early = early.lines().any(|line| line == format!("{driver}.ko"));
        if !is_early && !of_initramfs.iter().any(|name| name == driver) {
            without.push(format!("{device}: the initramfs loads {of_initramfs:?}"));
        }
    }
    assert!(without.is_empty(), "{}", without.join("\n"));
}

#[test]
fn every_platform_device_has_a_driver() {
    let (vm, pi) = (scratch(), scratch());
    unpack(&own_recipe(vm.path(), "drivers"));
    assert_has_drivers(vm.path(), &PLATFORMS);
    let recipe = recipe_without_etcd(pi.path(), "pi-3node", &[""]);
    remove_free_space(&recipe);
    unpack(&recipe);
    // The host cannot run the Raspberry Pi's busybox.
    let busybox = |dir: &Path| dir.join("initramfs/bin/busybox");
    fs_err::copy(busybox(vm.path()), busybox(pi.path())).unwrap();
    assert_has_drivers(pi.path(), &RASPBERRY_PI);
}
