//! Reads the dynamic linking requirements of ELF files.

use imgbuild_base::Arch;
use object::Endianness;
use object::elf::{
    DT_NEEDED, DT_RPATH, DT_RUNPATH, DT_SONAME, EM_AARCH64, EM_ARM, EM_X86_64, FileHeader32,
    FileHeader64,
};
use object::read::elf::{Dyn, FileHeader, ProgramHeader};

/// A summary of an ELF file's dynamic section.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DynamicSection {
    /// Target machine, as an ELF `EM_` constant.
    pub(crate) machine: u16,
    /// The library's soname.
    pub(crate) name: Option<String>,
    /// The program interpreter, such as `/lib64/ld-linux-x86-64.so.2`.
    pub(crate) interpreter: Option<String>,
    /// Names of the required libraries.
    pub(crate) needed: Vec<String>,
    /// Directories to search first, with `$ORIGIN` unexpanded.
    pub(crate) search: Vec<String>,
}

/// Returns the ELF machine type for an architecture.
pub(crate) const fn machine_type(arch: Arch) -> u16 {
    match arch {
        Arch::Amd64 => EM_X86_64.0,
        Arch::Arm64 => EM_AARCH64.0,
        Arch::Armhf => EM_ARM.0,
    }
}

/// Parses a file's dynamic section. Returns `None` if the file is not a dynamically linked ELF
/// file, or if its names add up to more than the file size. A linker stores each name once, whereas
/// many entries that share one long name could use unbounded memory.
pub(crate) fn parse_dynamic(bytes: &[u8]) -> Option<DynamicSection> {
    match bytes.get(..5)? {
        [0x7F, b'E', b'L', b'F', 1] => read_dynamic::<FileHeader32<Endianness>>(bytes),
        [0x7F, b'E', b'L', b'F', 2] => read_dynamic::<FileHeader64<Endianness>>(bytes),
        _ => None,
    }
}

fn read_dynamic<E: FileHeader<Endian = Endianness>>(bytes: &[u8]) -> Option<DynamicSection> {
    let header = E::parse(bytes).ok()?;
    let endian = header.endian().ok()?;
    let mut found = DynamicSection {
        machine: header.e_machine(endian).0,
        ..DynamicSection::default()
    };
    for segment in header.program_headers(endian, bytes).ok()? {
        if let Ok(Some(path)) = segment.interpreter(endian, bytes) {
            found.interpreter = Some(String::from_utf8_lossy(path).into_owned());
        }
    }
    let sections = header.sections(endian, bytes).ok()?;
    let (entries, link) = sections.dynamic(endian, bytes).ok()??;
    let strings = sections.strings(endian, bytes, link).ok()?;
    let mut left = bytes.len();
    for entry in entries {
        let tags = [DT_NEEDED, DT_RPATH, DT_RUNPATH, DT_SONAME];
        if !tags.contains(&entry.tag(endian)) {
            continue;
        }
        let Ok(text) = entry.string(endian, strings) else {
            continue;
        };
        left = left.checked_sub(text.len())?;
        let text = String::from_utf8_lossy(text).into_owned();
        match entry.tag(endian) {
            DT_NEEDED => found.needed.push(text),
            DT_SONAME => found.name = Some(text),
            DT_RPATH | DT_RUNPATH => {
                found.search.extend(text.split(':').map(str::to_owned));
            }
            _ => {}
        }
    }
    Some(found)
}
