//! What may differ between the images of nodes: `[image]` and `[node.image]`.

use crate::checker::{KeyDeclaration, Located, OptionalValue, Reported, Table, mistake, own_or};
use crate::keys::image as keys;
use crate::keys::texts::DiskSizeText;
use crate::resolved::{Board, DiskSize, Encryption, Firmware, NodeImage, SecureBoot};
use imgbuild_base::{Arch, ByteSize};

/// What the boot partition and a first state partition need beside the reserve, at least.
const SMALLEST: ByteSize = ByteSize::mib(192);
/// The least that the reserve comes to where the recipe leaves it to the build.
const RESERVE: ByteSize = ByteSize::mib(64);
const LARGEST: ByteSize = ByteSize::mib(2 << 20);

/// What decides which firmware and sizes there are.
pub(super) struct BoardAndArch {
    pub(super) board: Located<Board>,
    pub(super) arch: Arch,
    pub(super) secure_boot: SecureBoot,
}

/// The keys as written; those of a node over the cluster's, those of the cluster over defaults.
#[derive(Clone)]
pub(super) struct ImageKeys {
    firmware: OptionalValue<Firmware>,
    encrypt: OptionalValue<Encryption>,
    size: OptionalValue<DiskSizeText>,
    reserve: OptionalValue<ByteSize>,
}

impl ImageKeys {
    /// Those of `[image]` or of a node.
    pub(super) fn of(table: &Table<'_>) -> Self {
        let reserve = table.given(&keys::BOOT_RESERVE);
        Self {
            firmware: table.given(&keys::FIRMWARE),
            encrypt: table.given(&keys::ENCRYPT),
            size: table.given(&keys::SIZE),
            reserve: reserve.and_then(|reserve| whole_reserve(table, reserve)),
        }
    }

    /// These, and what they leave out as in `cluster`.
    pub(super) fn over(self, cluster: &Self) -> Self {
        Self {
            firmware: own_or(self.firmware, &cluster.firmware),
            encrypt: own_or(self.encrypt, &cluster.encrypt),
            size: own_or(self.size, &cluster.size),
            reserve: own_or(self.reserve, &cluster.reserve),
        }
    }

    /// What they come to on this kind of machine.
    pub(super) fn settle(
        &self,
        table: &Table<'_>,
        machine: &BoardAndArch,
    ) -> Result<NodeImage, Reported> {
        self.check_size(table);
        let firmware = self.firmware.clone().and_then(|firmware| match firmware {
            Some(firmware) => check_firmware(table, machine, &firmware),
            None if machine.secure_boot.is_own() => Ok(Firmware::Uefi),
            None => Ok(table.default_by(&keys::FIRMWARE, machine.arch)?.value),
        });
        let encrypt = self.encrypt.clone().and_then(|encrypt| match encrypt {
            Some(encrypt) => check_encryption(table, machine, encrypt),
            None => Ok(Encryption::No),
        });
        let (size, reserve) = (self.size.clone()?, self.reserve.clone()?);
        let size = match size {
            Some(size) => size.value.0,
            None => match table.default_by(&keys::SIZE, machine.board.value)?.value.0 {
                DiskSize::Exactly(size) => DiskSize::AtLeast(size),
                other => other,
            },
        };
        Ok(NodeImage {
            firmware: firmware?,
            encrypt: encrypt?,
            size,
            boot_reserve: reserve.map(|found| found.value),
        })
    }

    /// Complains about a size that has no space for what must be there.
    pub(super) fn check_size(&self, table: &Table<'_>) {
        let (Ok(Some(size)), Ok(reserve)) = (&self.size, &self.reserve) else {
            return;
        };
        let DiskSize::Exactly(bytes) = size.value.0 else {
            return;
        };
        // A node may have the cluster's size, which was looked at there, and a larger reserve.
        let span = table
            .written_at(&keys::SIZE)
            .or_else(|| table.written_at(&keys::BOOT_RESERVE));
        let Some(span) = span else {
            return;
        };
        let found = Located {
            value: bytes,
            span: span.clone(),
            written: true,
        };
        if whole_mib(table, &keys::SIZE, found).is_err() {
            return;
        }
        let reserve = reserve.as_ref().map_or(RESERVE, |found| found.value);
        let smallest = ByteSize::bytes(SMALLEST.get() + reserve.get());
        if bytes < smallest {
            let message = format!(
                "`{}`: {bytes} is too small for an image",
                table.path(&keys::SIZE)
            );
            table.checker().report(
                mistake(span, message)
                    .label(format!("expected at least {smallest}"))
                    .help(format!(
                        "this is {SMALLEST} for the system and etcd's first data, plus {reserve} \
                         kept free on the boot partition; images are sparse, so a larger size costs \
                         nothing"
                    )),
            );
        }
    }
}

fn check_encryption(
    table: &Table<'_>,
    machine: &BoardAndArch,
    encrypt: Located<Encryption>,
) -> Result<Encryption, Reported> {
    if encrypt.value != Encryption::Tpm2 || machine.secure_boot.is_own() {
        return Ok(encrypt.value);
    }
    let message = format!(
        "`{}`: \"tpm2\" needs `secure_boot = \"own\"`",
        table.path(&keys::ENCRYPT)
    );
    Err(table.checker().report(
        mistake(encrypt.span, message)
            .label("a TPM would give the key to a changed system, too")
            .help(match machine.board.value {
                Board::Vm => "add `secure_boot = \"own\"` to [image], or use \"key\"",
                Board::RaspberryPi => {
                    "use \"key\": a Raspberry Pi has neither a TPM nor Secure Boot"
                }
            }),
    ))
}

/// Only PCs have a BIOS.
fn check_firmware(
    table: &Table<'_>,
    machine: &BoardAndArch,
    firmware: &Located<Firmware>,
) -> Result<Firmware, Reported> {
    let BoardAndArch {
        board,
        arch,
        secure_boot,
    } = machine;
    if firmware.value == Firmware::Hybrid && secure_boot.is_own() {
        let message = format!("`{}`: a BIOS verifies nothing", table.path(&keys::FIRMWARE));
        return Err(table.checker().report(
            mistake(firmware.span.clone(), message)
                .label("not with `secure_boot = \"own\"`")
                .help("remove it: the image is for UEFI only"),
        ));
    }
    if firmware.value == Firmware::Uefi || (board.value, *arch) == (Board::Vm, Arch::Amd64) {
        return Ok(firmware.value);
    }
    let message = format!(
        "`{}`: board = \"{}\" with arch = \"{arch}\" has no BIOS",
        table.path(&keys::FIRMWARE),
        board.value
    );
    Err(table.checker().report(
        mistake(firmware.span.clone(), message)
            .label("only for a `vm` with an amd64 processor")
            .also(board.span.clone(), "for this board")
            .help("remove it: the image uses the board's own firmware"),
    ))
}

fn whole_reserve(table: &Table<'_>, reserve: Option<Located<ByteSize>>) -> OptionalValue<ByteSize> {
    reserve
        .map(|found| whole_mib(table, &keys::BOOT_RESERVE, found))
        .transpose()
}

fn whole_mib(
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
        mistake(
            size.span.clone(),
            format!("`{}`: {} {message}", table.path(key), size.value),
        )
        .label("expected whole MiB, at most 2 TiB")
        .help("for example \"512M\""),
    ))
}
