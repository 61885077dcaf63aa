//! Rejects kernel settings that stop etcd from starting or from reaching the network.

use super::one_node::NodeContext;
use crate::checker::{KeyDeclaration, error_at};
use crate::keys::{self, kernel, node};
use crate::resolved::Firmware;
use crate::values::KernelPackage;

/// Parameters that make systemd boot into rescue or emergency mode (kernel-command-line(7)).
const RESCUE: [&str; 9] = [
    "-b",
    "1",
    "S",
    "emergency",
    "rescue",
    "s",
    "single",
    "systemd.unit=emergency.target",
    "systemd.unit=rescue.target",
];

/// Units that a node needs in order to be a member.
const NEEDED: [&str; 2] = ["etcd.service", "systemd-networkd.service"];

/// Rejects the cloud kernel on physical machines.
fn check_package(at: &NodeContext<'_>) {
    let is_cloud = at.node.system.base.kernel_package == KernelPackage::Cloud;
    if is_cloud && at.recipe().image.hardware.is_physical() {
        let (span, path) = at.locate_key(&node::IMAGE, &keys::IMAGE, &keys::image::KERNEL);
        let message = format!("`{path}`: the cloud kernel lacks the drivers of physical machines");
        at.report(
            error_at(span, message)
                .label("conflicts with `hardware = \"physical\"`")
                .help("set `kernel = \"generic\"`"),
        );
    }
}

pub(super) fn check(at: &NodeContext<'_>) {
    check_package(at);
    let told = &at.node.system.kernel;
    let refuse = |key: &'static dyn KeyDeclaration, what: &str, why: &str| {
        let (span, path) = at.locate_key(&node::KERNEL, &keys::KERNEL, key);
        at.report(
            error_at(span, format!("`{path}`: with {what} {why}"))
                .label(format!("{} would not be a member", at.node.name))
                .help("remove it"),
        );
    };
    let is_ipv6 = at.node.address.is_ipv6();
    let by_grub = at.node.image.firmware == Firmware::Hybrid;
    for word in told.args.iter().map(|word| word.as_str()) {
        let mut masked = NEEDED.iter();
        if RESCUE.contains(&word) {
            refuse(&kernel::ARGS, word, "etcd is not started");
        } else if masked.any(|unit| word.strip_prefix("systemd.mask=") == Some(unit)) {
            refuse(&kernel::ARGS, word, "that unit is not started");
        } else if is_ipv6 && word == "ipv6.disable=1" {
            refuse(&kernel::ARGS, word, "the node has no IPv6 address");
        } else if at.node.image.encrypt.is_on() && word == "imgbuild.state=memory" {
            refuse(
                &kernel::ARGS,
                word,
                "there is no state partition to encrypt",
            );
        } else if by_grub && word.contains('\\') {
            // GRUB passes two backslashes to the kernel, however its script escapes them.
            let (span, path) = at.locate_key(&node::KERNEL, &keys::KERNEL, &kernel::ARGS);
            at.report(
                error_at(
                    span,
                    format!("`{path}`: GRUB would double the backslash in {word}"),
                )
                .label("BIOS machines boot through GRUB")
                .help("set `image.firmware` to \"uefi\" if all machines support UEFI"),
            );
        }
    }
    let interface = &at.node.network.interface;
    for of in ["all", "default", interface.as_str()] {
        let name = format!("net.ipv6.conf.{of}.disable_ipv6");
        let is_off = told
            .sysctl
            .iter()
            .any(|(own, value)| own.as_str() == name && value.as_str() == "1");
        if is_ipv6 && is_off {
            refuse(&kernel::SYSCTL, &name, "the node has no IPv6 address");
        }
    }
}
