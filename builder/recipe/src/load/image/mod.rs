//! Reads `[image]` and `[node.image]`.

mod hardware;
mod own;
mod secure_boot;

use super::package_list::{PackageList, check_packages};
use crate::checker::{Located, Reported, Table, mistake};
use crate::error::one_of;
use crate::keys::image as keys;
use crate::resolved::{
    ArchiveComponent, Board, DiskSize, Format, Hardware, ImageSpec, NodeImage, Recipe,
};
use imgbuild_base::{Arch, ByteSize};
use own::BoardAndArch;
use std::collections::BTreeSet;

/// The least default size of a virtual machine with all kernel modules. Only older locks have less.
const WITH_ALL_MODULES: ByteSize = ByteSize::mib(512);

/// The `[image]` settings, both those common to all nodes and those that nodes can override.
pub(super) struct ClusterImage {
    pub(super) image: ImageSpec,
    pub(super) packages: PackageList,
    own: own::ImageKeys,
    machine: BoardAndArch,
}

pub(super) fn read(table: &Table<'_>) -> Result<ClusterImage, Reported> {
    let board = table.get(&keys::BOARD);
    let arch = table.given(&keys::ARCH);
    let secure_boot = secure_boot::read(table, board.as_ref().ok());
    let suite = table.get(&keys::SUITE);
    let components = table.given(&keys::COMPONENTS);
    let packages = table
        .list(&keys::PACKAGES)
        .and_then(|packages| check_packages(table, &keys::PACKAGES, &packages));
    let mirrors = table.list(&keys::MIRRORS);
    let kernel_modules = table.get(&keys::KERNEL_MODULES);
    let own = own::ImageKeys::of(table);
    let zstd_level = table.get(&keys::ZSTD_LEVEL);
    let formats = table.get(&keys::FORMATS);

    let board = match board {
        Ok(board) => board,
        Err(reported) => {
            own.check_size(table);
            return Err(reported);
        }
    };
    let kind = board.value;
    let arch = arch.and_then(|arch| match arch {
        Some(arch) => exists(table, &board, &arch),
        None => Ok(table.default_by(&keys::ARCH, board.value)?.value),
    });
    let hardware = hardware::read(table, &board);
    let microcode = hardware.and_then(|hardware| hardware::read_microcode(table, hardware, arch?));
    let formats = formats.and_then(|found| check_formats(table, &board, arch?, found));
    let machine = arch.and_then(|arch| {
        Ok(BoardAndArch {
            board,
            arch,
            secure_boot: secure_boot?,
        })
    });
    // Each node resolves these again with its overrides. Errors common to all nodes are reported
    // here.
    let shared = match &machine {
        Ok(machine) => own.settle(table, machine),
        Err(reported) => {
            own.check_size(table);
            Err(*reported)
        }
    };
    let components = components.and_then(|given| match given {
        Some(given) => check_components(table, kind, hardware?, &given),
        None => usual_components(table, kind, hardware?),
    });
    let packages = packages?;
    let machine = machine?;
    shared?;
    let image = ImageSpec {
        board: machine.board.value,
        arch: machine.arch,
        hardware: hardware?,
        microcode: microcode?,
        secure_boot: machine.secure_boot.clone(),
        suite: suite?.value,
        components: components?.into_iter().collect(),
        mirrors: mirrors?.into_iter().map(|found| found.value).collect(),
        packages: packages.names.iter().cloned().collect(),
        kernel_modules: kernel_modules?.value,
        zstd_level: zstd_level?.value,
        formats: formats?,
    };
    Ok(ClusterImage {
        image,
        packages,
        own,
        machine,
    })
}

/// Enlarges VM disks that have all kernel modules and no explicit `size`. The modules take twice
/// their space, because a later generation includes them too.
pub(super) fn enlarge_default_disks(recipe: &mut Recipe) {
    if !recipe.has_all_modules() {
        return;
    }
    for node in &mut recipe.nodes {
        if let DiskSize::AtLeast(size) = &mut node.image.size {
            *size = WITH_ALL_MODULES.max(*size);
        }
    }
}

/// Reads a node's image settings, falling back to `[image]`.
pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&ClusterImage, Reported>,
) -> Result<NodeImage, Reported> {
    let own = own::ImageKeys::of(table);
    let cluster = cluster?;
    own.over(&cluster.own).settle(table, &cluster.machine)
}

fn exists(
    table: &Table<'_>,
    board: &Located<Board>,
    arch: &Located<Arch>,
) -> Result<Arch, Reported> {
    let archs = board.value.archs();
    if archs.contains(&arch.value) {
        return Ok(arch.value);
    }
    let message = format!(
        "`image.arch`: board = \"{}\" does not support {}",
        board.value, arch.value
    );
    Err(table.checker().report(
        mistake(arch.span.clone(), message)
            .label(format!(
                "expected {}",
                one_of(archs.iter().map(|arch| arch.debian()))
            ))
            .also(board.span.clone(), "for this board")
            .help(match arch.value {
                Arch::Armhf => "armhf is for 32-bit boards: board = \"raspberry-pi\"",
                Arch::Amd64 => "amd64 is for virtual machines: board = \"vm\"",
                Arch::Arm64 => "both boards can be arm64",
            }),
    ))
}

/// Validates, sorts and deduplicates the formats. At least one is required.
fn check_formats(
    table: &Table<'_>,
    board: &Located<Board>,
    arch: Arch,
    given: Located<Vec<Located<Format>>>,
) -> Result<Vec<Format>, Reported> {
    let is_for = |format: &Format| format.is_for(board.value, arch);
    if let Some(other) = given.value.iter().find(|found| !is_for(&found.value)) {
        let message = format!(
            "`image.formats`: {} is not supported on board {} ({arch})",
            other.value, board.value
        );
        let words = Format::ALL.into_iter().filter(is_for);
        let help = match board.value {
            Board::Vm => "os-list is for Raspberry Pis, ova for amd64",
            Board::RaspberryPi => {
                "cards are written from the raw image; hypervisors cannot boot a Raspberry Pi image"
            }
        };
        return Err(table.checker().report(
            mistake(other.span.clone(), message)
                .label(format!("expected {}", one_of(words.map(Format::as_str))))
                .also(board.span.clone(), "for this board")
                .help(help),
        ));
    }
    let set: BTreeSet<Format> = given.value.iter().map(|found| found.value).collect();
    if set.is_empty() {
        return Err(table.checker().report(
            mistake(
                given.span,
                "`image.formats` is empty: nothing would be built",
            )
            .label("expected at least one format")
            .help(format!(
                "remove it to use [\"img\"], or choose from {}",
                one_of(Format::ALL.map(Format::as_str).into_iter())
            )),
        ));
    }
    Ok(set.into_iter().collect())
}

/// Returns the archive components that the board's images require.
fn usual_components(
    table: &Table<'_>,
    board: Board,
    hardware: Hardware,
) -> Result<BTreeSet<ArchiveComponent>, Reported> {
    let usual = table.default_by(&keys::COMPONENTS, board)?.value;
    let firmware = hardware
        .is_physical()
        .then_some(ArchiveComponent::NonFreeFirmware);
    Ok(usual
        .into_iter()
        .map(|found| found.value)
        .chain(firmware)
        .collect())
}

fn check_components(
    table: &Table<'_>,
    board: Board,
    hardware: Hardware,
    given: &Located<Vec<Located<ArchiveComponent>>>,
) -> Result<BTreeSet<ArchiveComponent>, Reported> {
    let set: BTreeSet<ArchiveComponent> = given.value.iter().map(|found| found.value).collect();
    for needed in usual_components(table, board, hardware)? {
        if !set.contains(&needed) {
            let machines = match hardware {
                Hardware::Virtual => format!("`{board}`"),
                Hardware::Physical => "physical machines".to_owned(),
            };
            let message =
                format!("`image.components` must include {needed}: images for {machines} need it");
            return Err(table.checker().report(
                mistake(given.span.clone(), message)
                    .label(format!("without {needed}"))
                    .help(format!("add \"{needed}\"")),
            ));
        }
    }
    Ok(set)
}
