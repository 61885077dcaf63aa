//! Warns about packages that cannot work on a node, and suggests alternatives.

use super::one_node::NodeContext;
use crate::resolved::Warning;

/// Package names (a leading `*` matches by suffix), the reason they do not work, and the
/// alternative.
const IDLE: [(&[&str], &str, &str); 9] = [
    (
        &[
            "unattended-upgrades",
            "apticron",
            "cron-apt",
            "apt-listchanges",
        ],
        "a node's packages come from its image, so nothing is upgraded in place",
        "run `imgbuild lock NAME --all` and `imgbuild deploy NAME`, or have nodes update themselves \
         with `[updates]`",
    ),
    (
        &["zfs-dkms", "zfsutils-linux", "zfs-zed"],
        "ZFS has to be compiled for each kernel, and a node has no compiler",
        "use a file system that Debian's kernel supports, such as ext4, xfs or btrfs",
    ),
    (
        &["*-dkms", "dkms"],
        "it compiles kernel modules, and a node has no compiler",
        "add the module to `kernel.modules` if Debian's kernel has it",
    ),
    (
        &[
            "network-manager",
            "ifupdown",
            "ifupdown2",
            "ifupdown-ng",
            "netplan.io",
            "connman",
            "dhcpcd",
            "dhcpcd-base",
            "isc-dhcp-client",
            "wicd",
            "resolvconf",
            "openresolv",
        ],
        "systemd-networkd sets up the node's network, and the two would conflict",
        "remove it and use `[network]` and `[[network.extra]]`",
    ),
    (
        &["cloud-init", "cloud-initramfs-growroot"],
        "a node's name, addresses, keys and files are in its image",
        "remove it and use `[[file]]`, `[[unit]]` and `access.ssh_keys`",
    ),
    (
        &[
            "grub-pc",
            "grub-efi",
            "grub-efi-amd64",
            "grub-efi-arm64",
            "grub2",
            "grub-cloud-amd64",
            "lilo",
            "extlinux",
            "refind",
            "systemd-boot",
            "u-boot-menu",
        ],
        "imgbuild writes the boot partition with its own boot loader",
        "remove it and use `image.firmware` and `kernel.args`",
    ),
    (
        &["amd64-microcode", "intel-microcode"],
        "Linux loads microcode only from the initramfs",
        "leave it out, and set `image.microcode`",
    ),
    (
        &["initramfs-tools", "dracut", "tiny-initramfs", "*-initramfs"],
        "imgbuild builds the initramfs",
        "remove it and list modules in `kernel.modules`",
    ),
    (
        &["linux-headers-*", "needrestart", "kexec-tools"],
        "`imgbuild deploy` installs new kernels and packages, and restarts the node as needed",
        "remove it",
    ),
];

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    for package in &at.node.system.base.packages {
        let name = package.as_str();
        let is_it = |pattern: &&str| match (pattern.strip_prefix('*'), pattern.strip_suffix('*')) {
            (Some(end), _) => name.ends_with(end),
            (_, Some(start)) => name.starts_with(start),
            _ => name == *pattern,
        };
        let idle = IDLE.iter().find(|(names, ..)| names.iter().any(&is_it));
        if let Some((_, why, instead)) = idle {
            warnings.push(Warning::IdlePackage {
                node: at.node.name.clone(),
                package: package.clone(),
                why,
                instead,
            });
        }
    }
}
