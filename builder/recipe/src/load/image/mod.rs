//! Reads `[image]` and `[node.image]`.

mod hardware;
mod machines;
mod own;
mod secure_boot;

use super::package_list::{PackageList, check_packages};
use crate::checker::{Located, Reported, Table, error_at};
use crate::error::format_alternatives;
use crate::keys::image as keys;
use crate::resolved::{
    ArchiveComponent, Board, DiskSize, Hardware, ImageFormat, ImageSpec, Machine, NodeImage, Recipe,
};
use imgbuild_base::ByteSize;
use machines::Machines;
use std::collections::{BTreeMap, BTreeSet};

/// The least default size of a virtual machine with all kernel modules. Only older locks have less.
const WITH_ALL_MODULES: ByteSize = ByteSize::mib(512);

/// The `[image]` settings, both those common to all nodes and those that nodes can override.
pub(super) struct ClusterImage {
    pub(super) image: ImageSpec,
    pub(super) packages: PackageList,
    own: own::ImageKeys,
    pub(super) machines: Machines,
}

pub(super) fn read(table: &Table<'_>, nodes: &[Table<'_>]) -> Result<ClusterImage, Reported> {
    let machines = Machines::read(table, nodes);
    let board = machines
        .as_ref()
        .ok()
        .map(|all| all.prefer_board(Board::RaspberryPi));
    let secure_boot = secure_boot::read(table, board);
    let suite = table.get(&keys::SUITE);
    let components = table.get_optional(&keys::COMPONENTS);
    let packages = table
        .get_list(&keys::PACKAGES)
        .and_then(|packages| check_packages(table, &keys::PACKAGES, &packages));
    let mirrors = table.get_list(&keys::MIRRORS);
    let kernel_modules = table.get(&keys::KERNEL_MODULES);
    let own = own::ImageKeys::read(table);
    let zstd_level = table.get(&keys::ZSTD_LEVEL);
    let formats = table.get(&keys::FORMATS);

    let machines = machines.inspect_err(|_| own.check_size(table))?;
    let hardware = hardware::read(table, machines.prefer_board(Board::Vm));
    let has_pc = machines.iter().any(|machine| machine == Machine::PC);
    let microcode = hardware.and_then(|hardware| hardware::read_microcode(table, hardware, has_pc));
    let formats = formats.and_then(|found| check_formats(table, &machines, found));
    // Each node resolves these again with its overrides. Errors common to all nodes are reported
    // here.
    let shared = match &secure_boot {
        Ok(secure_boot) => own.check_for_cluster(table, &machines, secure_boot),
        Err(reported) => {
            own.check_size(table);
            Err(*reported)
        }
    };
    let components = components.and_then(|given| {
        let of_machine = |machine: Machine| {
            let hardware = match machine.board {
                Board::Vm => hardware?,
                Board::RaspberryPi => Hardware::Virtual,
            };
            let set = match &given {
                Some(given) => check_components(table, machine.board, hardware, given),
                None => default_components(table, machine.board, hardware),
            };
            Ok((machine, Vec::from_iter(set?)))
        };
        machines
            .iter()
            .map(of_machine)
            .collect::<Result<BTreeMap<_, _>, Reported>>()
    });
    let packages = packages?;
    shared?;
    let (machine, mut components) = (machines.cluster.machine(), components?);
    let image = ImageSpec {
        machine,
        hardware: hardware?,
        microcode: microcode?,
        secure_boot: secure_boot?,
        suite: suite?.value,
        components: components.remove(&machine).unwrap_or_default(),
        other_components: components,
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
        machines,
    })
}

/// Enlarges VM disks that have all kernel modules and no explicit `size`. The modules take twice
/// their space, because a later generation includes them too.
pub(super) fn enlarge_default_disks(recipe: &mut Recipe) {
    let mut machines = recipe.machines();
    machines.retain(|machine| recipe.nodes_on(*machine).has_all_modules());
    for node in &mut recipe.nodes {
        if machines.contains(&node.machine())
            && let DiskSize::AtLeast(size) = &mut node.image.size
        {
            *size = WITH_ALL_MODULES.max(*size);
        }
    }
}

/// Reads a node's image settings, falling back to `[image]`.
pub(super) fn read_node(
    table: &Table<'_>,
    cluster: Result<&ClusterImage, Reported>,
) -> Result<NodeImage, Reported> {
    let own = own::ImageKeys::read(table);
    let cluster = cluster?;
    let machine = cluster.machines.cluster.for_node(table)?;
    let is_other_board = machine.board.value != cluster.image.machine.board;
    let own = own.with_inherited(&cluster.own, machine.machine(), is_other_board);
    let target = own::BootTarget {
        machine: &machine,
        is_other_board,
        secure_boot: &cluster.image.secure_boot,
    };
    own.resolve(table, &target)
}

impl ClusterImage {
    /// Returns a node's machine. `table` is its `[node.image]`.
    pub(super) fn machine_of(&self, table: &Table<'_>) -> Result<Machine, Reported> {
        Ok(self.machines.cluster.for_node(table)?.machine())
    }
}

/// Validates, sorts and deduplicates the formats. Each must fit a machine, and each machine needs one.
fn check_formats(
    table: &Table<'_>,
    machines: &Machines,
    given: Located<Vec<Located<ImageFormat>>>,
) -> Result<Vec<ImageFormat>, Reported> {
    let (board, arch) = (&machines.cluster.board, machines.cluster.arch);
    let is_for = |format: &ImageFormat| machines.iter().any(|machine| format.is_for(machine));
    if let Some(other) = given.value.iter().find(|found| !is_for(&found.value)) {
        let message = format!(
            "`image.formats`: {} is not supported on board {} ({arch})",
            other.value, board.value
        );
        let words = ImageFormat::ALL.into_iter().filter(is_for);
        let help = match board.value {
            Board::Vm => "os-list is for Raspberry Pis, ova for amd64",
            Board::RaspberryPi => {
                "cards are written from the raw image; hypervisors cannot boot a Raspberry Pi image"
            }
        };
        return Err(table.checker().report(
            error_at(other.span.clone(), message)
                .label(format!(
                    "expected {}",
                    format_alternatives(words.map(ImageFormat::as_str))
                ))
                .also(board.span.clone(), "for this board")
                .help(help),
        ));
    }
    let set: BTreeSet<ImageFormat> = given.value.iter().map(|found| found.value).collect();
    if set.is_empty() {
        return Err(table.checker().report(
            error_at(
                given.span,
                "`image.formats` is empty: nothing would be built",
            )
            .label("expected at least one format")
            .help(format!(
                "remove it to use [\"img\"], or choose from {}",
                format_alternatives(ImageFormat::ALL.map(ImageFormat::as_str).into_iter())
            )),
        ));
    }
    let has_none = |machine: &Machine| !set.iter().any(|format| format.is_for(*machine));
    if let Some(machine) = machines.iter().find(has_none) {
        let message = format!("`image.formats` has no format for the nodes on {machine}");
        return Err(table.checker().report(
            error_at(given.span, message)
                .label("they would get no image")
                .help("add \"img\""),
        ));
    }
    Ok(set.into_iter().collect())
}

/// Returns the archive components that the board's images require.
fn default_components(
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
    for needed in default_components(table, board, hardware)? {
        if !set.contains(&needed) {
            let machines = match hardware {
                Hardware::Virtual => format!("`{board}`"),
                Hardware::Physical => "physical machines".to_owned(),
            };
            let message =
                format!("`image.components` must include {needed}: images for {machines} need it");
            return Err(table.checker().report(
                error_at(given.span.clone(), message)
                    .label(format!("without {needed}"))
                    .help(format!("add \"{needed}\"")),
            ));
        }
    }
    Ok(set)
}
