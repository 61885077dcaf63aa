//! Detects an ELF executable's architecture and whether it needs a dynamic loader.

use imgbuild_base::Arch;
use object::elf::{FileHeader32, FileHeader64, PT_INTERP};
use object::read::elf::{FileHeader, ProgramHeader as _};
use object::{FileKind, LittleEndian};

/// Properties read from an executable's headers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Executable {
    pub arch: Arch,
    /// Whether it has no program interpreter, and so runs without system libraries.
    pub is_static: bool,
}

/// The input is not an executable for a supported architecture.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ElfError {
    #[error("not an ELF executable, or truncated")]
    NoElf,
    #[error("it is for a different architecture (ELF machine {machine}, {bits} bits)")]
    Machine {
        /// `e_machine`.
        machine: u16,
        /// 32 or 64.
        bits: u8,
    },
}

/// Reads the header and the program headers of a little-endian executable.
pub fn inspect(bytes: &[u8]) -> Result<Executable, ElfError> {
    match FileKind::parse(bytes) {
        Ok(FileKind::Elf32) => read_headers::<FileHeader32<LittleEndian>>(bytes, 32),
        Ok(FileKind::Elf64) => read_headers::<FileHeader64<LittleEndian>>(bytes, 64),
        _ => Err(ElfError::NoElf),
    }
}

fn read_headers<H: FileHeader<Endian = LittleEndian>>(
    bytes: &[u8],
    bits: u8,
) -> Result<Executable, ElfError> {
    let bad = |_| ElfError::NoElf;
    let header = H::parse(bytes).map_err(bad)?;
    let endian = header.endian().map_err(bad)?;
    let machine = header.e_machine(endian);
    let arch = match (machine, bits) {
        (object::elf::EM_X86_64, 64) => Arch::Amd64,
        (object::elf::EM_AARCH64, 64) => Arch::Arm64,
        (object::elf::EM_ARM, 32) => Arch::Armhf,
        _ => {
            return Err(ElfError::Machine {
                machine: machine.0,
                bits,
            });
        }
    };
    let segments = header.program_headers(endian, bytes).map_err(bad)?;
    let names_a_loader = |segment: &H::ProgramHeader| segment.p_type(endian) == PT_INTERP;
    Ok(Executable {
        arch,
        is_static: !segments.iter().any(names_a_loader),
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Builds a minimal file that parses as an executable for `arch`.
    pub(crate) fn program(arch: Arch, is_static: bool) -> Vec<u8> {
        let (class, machine, table, fields, entry) = match arch {
            Arch::Amd64 => (2, 62_u16, 64_u8, (32, 54), 56),
            Arch::Arm64 => (2, 183, 64, (32, 54), 56),
            Arch::Armhf => (1, 40, 52, (28, 42), 32),
        };
        let mut bytes = vec![0; 120];
        bytes[..7].copy_from_slice(&[0x7f, b'E', b'L', b'F', class, 1, 1]);
        bytes[18..20].copy_from_slice(&machine.to_le_bytes());
        bytes[fields.0] = table;
        bytes[fields.1] = entry;
        bytes[fields.1 + 2] = 1;
        bytes[usize::from(table)] = if is_static { 1 } else { 3 };
        bytes
    }

    #[test]
    fn detects_architecture_and_static_linking() {
        for arch in Arch::ALL {
            for is_static in [true, false] {
                let found = inspect(&program(arch, is_static));
                assert_eq!(found, Ok(Executable { arch, is_static }));
            }
        }
        let mut other = program(Arch::Amd64, true);
        other[18] = 21;
        let error = ElfError::Machine {
            machine: 21,
            bits: 64,
        };
        assert_eq!(inspect(&other), Err(error));
    }

    #[test]
    fn test_binary_is_detected_as_dynamic() {
        let own = std::env::current_exe().unwrap();
        let found = inspect(&fs_err::read(own).unwrap());
        if cfg!(all(target_arch = "x86_64", target_env = "gnu")) {
            assert_eq!(
                found,
                Ok(Executable {
                    arch: Arch::Amd64,
                    is_static: false
                })
            );
        } else {
            assert!(found.is_ok());
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(mut bytes in proptest::collection::vec(any::<u8>(), 0..128), cut in 0_usize..120) {
            let _ = inspect(&bytes);
            let head = program(Arch::Armhf, true);
            bytes.splice(..cut.min(bytes.len()), head[..cut].iter().copied());
            let _ = inspect(&bytes);
        }
    }
}
