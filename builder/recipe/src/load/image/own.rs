//! The keys of `[image]` and `[node.image]` that may differ between nodes.

use super::machines::{LocatedMachine, Machines};
use crate::checker::{
    KeyDeclaration, Located, OptionalValue, Reported, Table, error_at, or_inherited,
};
use crate::keys::image as keys;
use crate::keys::texts::{BootReserveText, DiskSizeText};
use crate::resolved::{
    Board, BootReserve, DiskSize, Encryption, Firmware, Machine, NodeImage, SecureBoot,
};
use imgbuild_base::ByteSize;

/// Minimum size of the boot partition and the initial state partition, excluding the reserve.
const SMALLEST: ByteSize = ByteSize::mib(192);
/// Minimum boot reserve when the recipe does not set one.
const RESERVE: ByteSize = ByteSize::mib(64);
const LARGEST: ByteSize = ByteSize::mib(2 << 20);

/// The settings that determine the available firmware and sizes.
pub(super) struct BootTarget<'a> {
    pub(super) machine: &'a LocatedMachine,
    /// Whether the board differs from that of `[image]`, for which the lock records its defaults.
    pub(super) is_other_board: bool,
    pub(super) secure_boot: &'a SecureBoot,
}

/// The unresolved keys. Node values override cluster values, which override the defaults.
#[derive(Clone)]
pub(super) struct ImageKeys {
    firmware: OptionalValue<Firmware>,
    encrypt: OptionalValue<Encryption>,
    size: OptionalValue<DiskSizeText>,
    reserve: OptionalValue<BootReserveText>,
}

impl ImageKeys {
    /// Reads the keys from `[image]` or `[node.image]`.
    pub(super) fn read(table: &Table<'_>) -> Self {
        let reserve = table.get_optional(&keys::BOOT_RESERVE);
        Self {
            firmware: table.get_optional(&keys::FIRMWARE),
            encrypt: table.get_optional(&keys::ENCRYPT),
            size: table.get_optional(&keys::SIZE),
            reserve: reserve.and_then(|reserve| check_reserve(table, reserve)),
        }
    }

    /// Fills in omitted keys from `cluster`, except for those that do not fit `machine`. Sizes fit
    /// only the board that they were chosen for.
    pub(super) fn with_inherited(
        mut self,
        cluster: &Self,
        machine: Machine,
        is_other_board: bool,
    ) -> Self {
        self.encrypt = or_inherited(self.encrypt, &cluster.encrypt);
        if machine == Machine::PC {
            self.firmware = or_inherited(self.firmware, &cluster.firmware);
        }
        if !is_other_board {
            self.size = or_inherited(self.size, &cluster.size);
            self.reserve = or_inherited(self.reserve, &cluster.reserve);
        }
        self
    }

    /// Checks the keys of `[image]` against the machine that supports the most.
    pub(super) fn check_for_cluster(
        &self,
        table: &Table<'_>,
        machines: &Machines,
        secure_boot: &SecureBoot,
    ) -> Result<(), Reported> {
        let pc = machines.all.iter().find(|one| one.machine() == Machine::PC);
        let target = BootTarget {
            machine: pc.unwrap_or(&machines.cluster),
            is_other_board: false,
            secure_boot,
        };
        self.resolve(table, &target).map(drop)
    }

    /// Resolves the keys to their final values for `target`.
    pub(super) fn resolve(
        &self,
        table: &Table<'_>,
        target: &BootTarget<'_>,
    ) -> Result<NodeImage, Reported> {
        self.check_size(table);
        let machine = target.machine.machine();
        let firmware = self.firmware.clone().and_then(|firmware| match firmware {
            Some(firmware) => check_firmware(table, target, &firmware),
            None if target.secure_boot.is_own() || machine != Machine::PC => Ok(Firmware::Uefi),
            None => Ok(table.default_by(&keys::FIRMWARE, machine.arch)?.value),
        });
        let encrypt = self.encrypt.clone().and_then(|encrypt| match encrypt {
            Some(encrypt) => check_encryption(table, target, encrypt),
            None => Ok(Encryption::No),
        });
        let (size, reserve) = (self.size.clone()?, self.reserve.clone()?);
        let reserve = match reserve {
            Some(reserve) => reserve,
            None => table.get(&keys::BOOT_RESERVE)?,
        };
        let default_size = if target.is_other_board {
            table.current_default_by(&keys::SIZE, machine.board)
        } else {
            table.default_by(&keys::SIZE, machine.board)
        };
        let size = match size {
            Some(size) => size.value.0,
            None => match default_size?.value.0 {
                DiskSize::Exactly(size) => DiskSize::AtLeast(size),
                other => other,
            },
        };
        Ok(NodeImage {
            machine,
            firmware: firmware?,
            encrypt: encrypt?,
            size,
            boot_reserve: reserve.value.0,
        })
    }

    /// Reports a size that is too small for the required content.
    pub(super) fn check_size(&self, table: &Table<'_>) {
        let (Ok(Some(size)), Ok(reserve)) = (&self.size, &self.reserve) else {
            return;
        };
        let DiskSize::Exactly(bytes) = size.value.0 else {
            return;
        };
        // A node may inherit the cluster's size, which was already checked, but set a larger
        // reserve.
        let span = table
            .span_of(&keys::SIZE)
            .or_else(|| table.span_of(&keys::BOOT_RESERVE));
        let Some(span) = span else {
            return;
        };
        let found = Located {
            value: bytes,
            span: span.clone(),
            written: true,
        };
        if check_whole_mib(table, &keys::SIZE, found).is_err() {
            return;
        }
        let reserve = match reserve.as_ref().map(|found| found.value.0) {
            Some(BootReserve::Exactly(size)) => size,
            _ => RESERVE,
        };
        let smallest = ByteSize::bytes(SMALLEST.get() + reserve.get());
        if bytes < smallest {
            let message = format!(
                "`{}`: {bytes} is too small for an image",
                table.key_path(&keys::SIZE)
            );
            table.checker().report(
                error_at(span, message)
                    .label(format!("expected at least {smallest}"))
                    .help(format!(
                        "this is {SMALLEST} for the system and etcd's initial data, plus {reserve} kept \
                         free on the boot partition; images are sparse, so a larger size costs nothing"
                    )),
            );
        }
    }
}

fn check_encryption(
    table: &Table<'_>,
    target: &BootTarget<'_>,
    encrypt: Located<Encryption>,
) -> Result<Encryption, Reported> {
    if encrypt.value != Encryption::Tpm2 || target.secure_boot.is_own() {
        return Ok(encrypt.value);
    }
    let message = format!(
        "`{}`: \"tpm2\" needs `secure_boot = \"own\"`",
        table.key_path(&keys::ENCRYPT)
    );
    Err(table.checker().report(
        error_at(encrypt.span, message)
            .label("the TPM would also release the key to a tampered system")
            .help(match target.machine.board.value {
                Board::Vm => "add `secure_boot = \"own\"` to [image], or use \"key\"",
                Board::RaspberryPi => {
                    "use \"key\": a Raspberry Pi has neither a TPM nor Secure Boot"
                }
            }),
    ))
}

/// Rejects `hybrid` firmware unless the machine can boot from a PC BIOS.
fn check_firmware(
    table: &Table<'_>,
    target: &BootTarget<'_>,
    firmware: &Located<Firmware>,
) -> Result<Firmware, Reported> {
    let LocatedMachine { board, arch } = target.machine;
    if firmware.value == Firmware::Hybrid && target.secure_boot.is_own() {
        let message = format!(
            "`{}`: a BIOS does not support Secure Boot",
            table.key_path(&keys::FIRMWARE)
        );
        return Err(table.checker().report(
            error_at(firmware.span.clone(), message)
                .label("conflicts with `secure_boot = \"own\"`")
                .help("remove it: the image is for UEFI only"),
        ));
    }
    if firmware.value == Firmware::Uefi || target.machine.machine() == Machine::PC {
        return Ok(firmware.value);
    }
    let message = format!(
        "`{}`: board = \"{}\" with arch = \"{arch}\" has no BIOS",
        table.key_path(&keys::FIRMWARE),
        board.value
    );
    Err(table.checker().report(
        error_at(firmware.span.clone(), message)
            .label("only for a `vm` with an amd64 processor")
            .also(board.span.clone(), "for this board")
            .help("remove it: the image uses the board's own firmware"),
    ))
}

fn check_reserve(
    table: &Table<'_>,
    reserve: Option<Located<BootReserveText>>,
) -> OptionalValue<BootReserveText> {
    if let Some(found) = &reserve
        && let BootReserve::Exactly(size) = found.value.0
    {
        let size = Located::explicit(size, found.span.clone());
        check_whole_mib(table, &keys::BOOT_RESERVE, size)?;
    }
    Ok(reserve)
}

fn check_whole_mib(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    size: Located<ByteSize>,
) -> Result<Located<ByteSize>, Reported> {
    let message = if !size.value.get().is_multiple_of(1 << 20) {
        "is not a whole number of MiB"
    } else if size.value > LARGEST {
        "is more than 2 TiB, the limit of an MBR"
    } else {
        return Ok(size);
    };
    Err(table.checker().report(
        error_at(
            size.span.clone(),
            format!("`{}`: {} {message}", table.key_path(key), size.value),
        )
        .label("expected whole MiB, at most 2 TiB")
        .help("for example \"512M\""),
    ))
}
