//! Reads the board and architecture of `[image]` and of each `[node.image]`. They come first,
//! because many defaults of the cluster depend on all of them.

use crate::checker::{Located, Reported, Table, error_at};
use crate::error::format_alternatives;
use crate::keys::image as keys;
use crate::keys::node as node_keys;
use crate::resolved::{Board, Machine};
use imgbuild_base::Arch;

/// A machine, with the place that sets its board.
#[derive(Clone)]
pub(super) struct LocatedMachine {
    pub(super) board: Located<Board>,
    pub(super) arch: Arch,
}

impl LocatedMachine {
    pub(super) fn for_cluster(table: &Table<'_>) -> Result<Self, Reported> {
        let (board, arch) = (table.get(&keys::BOARD), table.get_optional(&keys::ARCH));
        Self::with_board(table, board?, arch?)
    }

    /// Applies the keys of a `[node.image]` to the cluster's machine.
    pub(super) fn for_node(&self, table: &Table<'_>) -> Result<Self, Reported> {
        let (board, arch) = (
            table.get_optional(&keys::BOARD),
            table.get_optional(&keys::ARCH),
        );
        match (board?, arch?) {
            (None, None) => Ok(self.clone()),
            (board, arch) => {
                Self::with_board(table, board.unwrap_or_else(|| self.board.clone()), arch)
            }
        }
    }

    fn with_board(
        table: &Table<'_>,
        board: Located<Board>,
        arch: Option<Located<Arch>>,
    ) -> Result<Self, Reported> {
        let arch = match arch {
            Some(arch) => check_arch(table, &board, &arch)?,
            None => table.default_by(&keys::ARCH, board.value)?.value,
        };
        Ok(Self { board, arch })
    }

    pub(super) const fn machine(&self) -> Machine {
        Machine {
            board: self.board.value,
            arch: self.arch,
        }
    }
}

/// The machines of a recipe. Nodes with an invalid one are left out; their errors are reported.
pub(in crate::load) struct Machines {
    pub(super) cluster: LocatedMachine,
    /// Distinct, starting with the cluster's.
    pub(super) all: Vec<LocatedMachine>,
    of_members: Vec<Machine>,
}

impl Machines {
    pub(super) fn read(image: &Table<'_>, nodes: &[Table<'_>]) -> Result<Self, Reported> {
        let cluster = LocatedMachine::for_cluster(image)?;
        let (mut all, mut of_members) = (vec![cluster.clone()], Vec::new());
        let mut is_used = nodes.is_empty();
        for node in nodes {
            let own = node.section(&node_keys::IMAGE);
            let Ok(own) = own.and_then(|own| cluster.for_node(&own)) else {
                is_used = true;
                continue;
            };
            is_used |= own.machine() == cluster.machine();
            if !matches!(
                node.get_optional(&node_keys::MEMBER),
                Ok(Some(Located { value: false, .. }))
            ) {
                of_members.push(own.machine());
            }
            if all.iter().all(|known| known.machine() != own.machine()) {
                all.push(own);
            }
        }
        if !is_used {
            let message = format!("no node is the machine of [image], {}", cluster.machine());
            return Err(image.checker().report(
                error_at(cluster.board.span, message)
                    .label("every node overrides it")
                    .help("move the `board` and `arch` of one node to [image]"),
            ));
        }
        Ok(Self {
            cluster,
            all,
            of_members,
        })
    }

    pub(in crate::load) fn iter(&self) -> impl Iterator<Item = Machine> {
        self.all.iter().map(LocatedMachine::machine)
    }

    /// Returns `board` if any node has it, and otherwise the only board.
    pub(in crate::load) fn prefer_board(&self, board: Board) -> &Located<Board> {
        let found = self.all.iter().find(|one| one.board.value == board);
        &found.unwrap_or(&self.cluster).board
    }

    /// Returns the board with the slowest disks among the members, which must agree on their timing.
    pub(in crate::load) fn slowest_board(&self) -> Board {
        if self
            .of_members
            .iter()
            .any(|machine| machine.is_raspberry_pi())
        {
            Board::RaspberryPi
        } else {
            Board::Vm
        }
    }

    /// Whether a 32-bit member limits the source and the quota of etcd.
    pub(in crate::load) fn has_armhf_member(&self) -> bool {
        self.of_members
            .iter()
            .any(|machine| machine.arch == Arch::Armhf)
    }
}

fn check_arch(
    table: &Table<'_>,
    board: &Located<Board>,
    arch: &Located<Arch>,
) -> Result<Arch, Reported> {
    let archs = board.value.archs();
    if archs.contains(&arch.value) {
        return Ok(arch.value);
    }
    let message = format!(
        "`{}`: board = \"{}\" does not support {}",
        table.key_path(&keys::ARCH),
        board.value,
        arch.value
    );
    Err(table.checker().report(
        error_at(arch.span.clone(), message)
            .label(format!(
                "expected {}",
                format_alternatives(archs.iter().map(|arch| arch.debian()))
            ))
            .also(board.span.clone(), "for this board")
            .help(match arch.value {
                Arch::Armhf => "armhf is for 32-bit boards: board = \"raspberry-pi\"",
                Arch::Amd64 => "amd64 is for virtual machines: board = \"vm\"",
                Arch::Arm64 => "both boards can be arm64",
            }),
    ))
}
