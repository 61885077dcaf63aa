//! The device trees on a card, and their overlays.

use super::fdt;
use crate::BaseSystem;
use crate::boot::error::BootError;
use crate::boot::options::BootOptions;
use crate::boot::partition::BootPartition;
use imgbuild_base::{Arch, Kind, Tree};
use imgbuild_recipe::values::ConfigLine;

/// The overlay directory, both on the card and in Debian's package.
const OVERLAYS: &str = "overlays";

pub(super) const PI_2: &str = "bcm2836-rpi-2-b.dtb";

/// Device tree for the Pi 2 v1.2, which has the CPU of a Pi 3. Linux 6.12 does not ship it.
pub(super) const PI_2_V1_2: &str = "bcm2837-rpi-2-b.dtb";

pub(super) fn put(
    files: &mut BootPartition,
    base: &BaseSystem,
    options: &BootOptions<'_>,
) -> Result<(), BootError> {
    let trees = &base.kernel.device_trees;
    if trees.iter().next().is_none() {
        return Err(BootError::Missing {
            what: "Raspberry Pi device trees",
            package: "linux-image-arm64 or linux-image-armmp",
        });
    }
    for (path, entry) in trees.iter() {
        if let Kind::File(body) = &entry.kind {
            files.put_file(path.name(), body.bytes().clone());
        }
    }
    if let (Some(tree), None) = (trees.file(PI_2), trees.file(PI_2_V1_2)) {
        let tree = renumber_pi_2_cpus(tree).ok_or(BootError::DamagedDeviceTree(PI_2))?;
        files.put_file(PI_2_V1_2, tree);
    }
    // Add the overlay even if this kernel does not support the Pi 5: a deploy may install one that
    // does, but deploys never install overlays.
    if options.arch == Arch::Arm64 {
        let overlay = options.overlays.bytes("pi/bcm2712d0.dtbo")?;
        files.put_file(&overlay_path("bcm2712d0"), overlay.clone());
    }
    for name in options.config.iter().filter_map(ConfigLine::overlay) {
        let path = overlay_path(name);
        let own = options.device_trees.get(name);
        match own.or_else(|| base.firmware.file(&path)) {
            Some(overlay) => files.put_file(&path, overlay.clone()),
            None if files.tree.file(&path).is_some() => {}
            None => {
                return Err(BootError::NoDeviceTree {
                    name: name.to_owned(),
                    known: overlay_names(&base.firmware).join(" and "),
                });
            }
        }
    }
    Ok(())
}

fn overlay_path(name: &str) -> String {
    format!("{OVERLAYS}/{name}.dtbo")
}

fn overlay_names(firmware: &Tree) -> Vec<&str> {
    firmware
        .iter()
        .map(|(path, _)| path)
        .filter(|path| path.is_within(OVERLAYS))
        .filter_map(|path| path.name().strip_suffix(".dtbo"))
        .collect()
}

/// Renumbers the CPUs in the Pi 2 device tree: the BCM2836 numbers them from 0xf00, the BCM2837
/// from 0. Linux uses only one CPU if the boot CPU's ID is missing from the tree
/// (`arm_dt_init_cpu_maps` in arch/arm/kernel/devtree.c).
fn renumber_pi_2_cpus(tree: &[u8]) -> Option<Vec<u8>> {
    let mut patched = tree.to_vec();
    for number in 0..4_u32 {
        let value = fdt::find_property(tree, &["cpus", &format!("cpu@{number}")], "reg")?;
        let cell: &mut [u8; 4] = patched.get_mut(value)?.try_into().ok()?;
        *cell = number.to_be_bytes();
    }
    Some(patched)
}
