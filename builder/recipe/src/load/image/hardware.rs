//! Reads `image.hardware` and `image.microcode`.

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::image as keys;
use crate::resolved::{Board, CpuVendor, Hardware};
use std::collections::BTreeSet;

pub(super) fn read(table: &Table<'_>, board: &Located<Board>) -> Result<Hardware, Reported> {
    let hardware = table.get(&keys::HARDWARE)?;
    if hardware.value.is_physical() && board.value == Board::RaspberryPi {
        let message = "`image.hardware`: \"physical\" is for PCs and servers";
        return Err(table.checker().report(
            error_at(hardware.span, message)
                .label("only for the board `vm`")
                .also(board.span.clone(), "for this board")
                .help("remove it: a Raspberry Pi's image always has its drivers"),
        ));
    }
    Ok(hardware.value)
}

pub(super) fn read_microcode(
    table: &Table<'_>,
    hardware: Hardware,
    has_pc: bool,
) -> Result<Vec<CpuVendor>, Reported> {
    let can_load = hardware.is_physical() && has_pc;
    let Some(given) = table.get_optional(&keys::MICROCODE)? else {
        // Intel's is 150 times as large, so recipes opt in.
        return Ok(Vec::from_iter(can_load.then_some(CpuVendor::Amd)));
    };
    let vendors: BTreeSet<CpuVendor> = given.value.iter().map(|found| found.value).collect();
    if can_load || vendors.is_empty() {
        return Ok(Vec::from_iter(vendors));
    }
    let message = "`image.microcode`: only physical amd64 machines load microcode";
    let help = if has_pc {
        "set `hardware = \"physical\"`, or remove it"
    } else {
        "remove it"
    };
    let error = error_at(given.span, message).label("has no effect");
    Err(table.checker().report(error.help(help)))
}
