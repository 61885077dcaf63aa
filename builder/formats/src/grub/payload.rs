//! The payload that GRUB's decompressor unpacks, which is the kernel followed by records.
//!
//! The records start with a header: `mimg`, the offset of the first record (12) and the total size.
//! Each record has a kind, a size that includes those eight bytes, and contents that are
//! zero-padded to a multiple of 4. All numbers are 32-bit little-endian. Modules appear in load
//! order, after their dependencies.

use super::error::GrubError;
use super::inputs::{GrubFiles, LoaderFeatures, require_file};
use bytes::Bytes;
use object::read::elf::ElfFile32;
use object::{Object, ObjectSegment};
use std::collections::BTreeMap;

const MAGIC: &[u8; 4] = b"mimg";
const HEADER: usize = 12;
const RECORD_HEADER: usize = 8;
/// The kernel's link address.
const KERNEL_ADDRESS: u64 = 0x9000;

/// A GRUB record type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordKind {
    Module,
    /// Commands to run at startup.
    Commands,
    /// The value of `$prefix`.
    Prefix,
    /// Any other record type.
    Other(u32),
}

impl RecordKind {
    pub(super) const fn number(self) -> u32 {
        match self {
            Self::Module => 0,
            Self::Commands => 2,
            Self::Prefix => 3,
            Self::Other(number) => number,
        }
    }

    const fn from_number(number: u32) -> Self {
        match number {
            0 => Self::Module,
            2 => Self::Commands,
            3 => Self::Prefix,
            number => Self::Other(number),
        }
    }
}

/// A record that follows the kernel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PayloadRecord {
    pub kind: RecordKind,
    /// The contents, including zero padding.
    pub bytes: Bytes,
}

/// Builds the payload with the requested modules and commands.
pub(super) fn build_payload(
    files: &GrubFiles<'_>,
    features: &LoaderFeatures<'_>,
) -> Result<Vec<u8>, GrubError> {
    let mut records = Vec::new();
    for name in load_order(files, features.modules)? {
        let module = require_file(files, &format!("{name}.mod"))?;
        put_record(&mut records, RecordKind::Module, module)?;
    }
    for (kind, text) in [
        (RecordKind::Commands, features.commands),
        (RecordKind::Prefix, features.prefix),
    ] {
        let terminated = [text.as_bytes(), &[0]].concat();
        put_record(&mut records, kind, &terminated)?;
    }
    let mut payload = load_kernel(require_file(files, "kernel.img")?)?;
    payload.extend(MAGIC);
    payload.extend(size_to_u32(HEADER)?.to_le_bytes());
    payload.extend(size_to_u32(HEADER + records.len())?.to_le_bytes());
    payload.extend(records);
    Ok(payload)
}

fn put_record(out: &mut Vec<u8>, kind: RecordKind, content: &[u8]) -> Result<(), GrubError> {
    let size = content.len().next_multiple_of(4);
    out.extend(kind.number().to_le_bytes());
    out.extend(size_to_u32(RECORD_HEADER + size)?.to_le_bytes());
    let end = out.len() + size;
    out.extend(content);
    out.resize(end, 0);
    Ok(())
}

fn size_to_u32(size: usize) -> Result<u32, GrubError> {
    u32::try_from(size).map_err(|_| GrubError::TooLarge { size })
}

/// Returns the kernel's in-memory image, excluding zero-initialized data.
fn load_kernel(image: &[u8]) -> Result<Vec<u8>, GrubError> {
    let unexpected = |what| GrubError::Unexpected {
        file: "kernel.img",
        what,
    };
    let program = ElfFile32::<object::Endianness>::parse(image)?;
    let mut segments = program.segments();
    match (segments.next(), segments.next()) {
        (Some(segment), None) if segment.address() == KERNEL_ADDRESS => {
            Ok(segment.data()?.to_vec())
        }
        (Some(_), None) => Err(unexpected("it is not for address 0x9000")),
        _ => Err(unexpected("it does not have exactly one segment")),
    }
}

/// Returns the requested modules and their dependencies in load order. Dependencies come from the
/// `NAME: NAME NAME …` lines of GRUB's `moddep.lst`.
pub(super) fn load_order<'a>(
    files: &GrubFiles<'a>,
    wanted: &[&'a str],
) -> Result<Vec<&'a str>, GrubError> {
    const FILE: &str = "moddep.lst";
    let text =
        std::str::from_utf8(require_file(files, FILE)?).map_err(|_| GrubError::Unexpected {
            file: FILE,
            what: "it is not text",
        })?;
    let needs: BTreeMap<&str, &str> = text
        .lines()
        .filter_map(|line| line.split_once(':'))
        .collect();
    let mut order = Vec::new();
    for name in wanted {
        add_module(&needs, name, &mut Vec::new(), &mut order)?;
    }
    Ok(order)
}

fn add_module<'a>(
    needs: &BTreeMap<&'a str, &'a str>,
    name: &'a str,
    above: &mut Vec<&'a str>,
    order: &mut Vec<&'a str>,
) -> Result<(), GrubError> {
    if order.contains(&name) {
        return Ok(());
    }
    if above.contains(&name) {
        return Err(GrubError::Unexpected {
            file: "moddep.lst",
            what: "the modules have a dependency cycle",
        });
    }
    let below = needs
        .get(name)
        .ok_or_else(|| GrubError::Missing(format!("module {name} in moddep.lst")))?;
    above.push(name);
    for module in below.split_whitespace() {
        add_module(needs, module, above, order)?;
    }
    above.pop();
    order.push(name);
    Ok(())
}

/// Splits a payload into the kernel and its records.
pub(super) fn split_payload(payload: Bytes) -> Result<(Bytes, Vec<PayloadRecord>), GrubError> {
    let damaged = GrubError::Damaged;
    let number = |at: usize| {
        let field = payload.get(at..)?.first_chunk::<4>()?;
        usize::try_from(u32::from_le_bytes(*field)).ok()
    };
    // The kernel's own code also contains the magic, so look for the occurrence that is followed by
    // consistent sizes.
    let start = (0..payload.len())
        .step_by(4)
        .find(|&at| {
            payload[at..].starts_with(MAGIC)
                && number(at + 4) == Some(HEADER)
                && number(at + 8).and_then(|size| at.checked_add(size)) == Some(payload.len())
        })
        .ok_or(damaged("no records follow the kernel"))?;
    let mut records = Vec::new();
    let mut at = start + HEADER;
    while at < payload.len() {
        let (kind, size) = number(at)
            .zip(number(at + 4))
            .ok_or(damaged("a record is truncated"))?;
        let end = at
            .checked_add(size)
            .filter(|&end| end <= payload.len())
            .filter(|_| size >= RECORD_HEADER)
            .ok_or(damaged("a record has an invalid size"))?;
        records.push(PayloadRecord {
            kind: RecordKind::from_number(u32::try_from(kind).unwrap_or(u32::MAX)),
            bytes: payload.slice(at + RECORD_HEADER..end),
        });
        at = end;
    }
    Ok((payload.slice(..start), records))
}
