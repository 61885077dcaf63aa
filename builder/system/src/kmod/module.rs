use super::canonical_name;
use bytes::Bytes;
use imgbuild_base::{ByteSize, TreePath};
use imgbuild_formats::compress::Codec;
use object::read::elf::{ElfFile, FileHeader};
use object::{Object, ObjectSection, ObjectSymbol};
use std::collections::BTreeSet;
use std::io::{self, Read};

/// Size limit for a decompressed module. Debian's largest (amdgpu) is 30 MiB.
const LARGEST: ByteSize = ByteSize::mib(128);

/// A parsed kernel module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KernelModule {
    /// Canonical name, such as `virtio_net`.
    pub name: String,
    /// Path relative to `usr/lib/modules/VERSION`, such as `kernel/drivers/net/virtio_net.ko.xz`.
    pub file: String,
    pub elf: Bytes,
    /// The `key=value` strings in `.modinfo`, in order.
    pub info: Vec<(String, String)>,
    /// Symbols exported to other modules.
    pub exports: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum ModuleError {
    #[error("{0}: not a kernel module: expected .ko or .ko.xz or .ko.zst")]
    Suffix(String),
    #[error("decompressing {file}: {source}")]
    Decompress { file: String, source: io::Error },
    #[error("{file} is larger than {LARGEST} when decompressed: it cannot be a kernel module")]
    TooLarge { file: String },
    #[error("{file} is not an ELF file: {source}")]
    Elf { file: String, source: object::Error },
    #[error("{file} is damaged: its symbol names exceed the file's size")]
    Names { file: String },
}

/// Returns the canonical module name for a path, or `None` if it is not a module file.
pub(super) fn name_of(path: &TreePath) -> Option<String> {
    let name = path.name();
    let stem = [".ko", ".ko.xz", ".ko.zst"]
        .iter()
        .find_map(|suffix| name.strip_suffix(suffix))?;
    Some(canonical_name(stem))
}

impl KernelModule {
    /// Parses a module. `file` is its path relative to `usr/lib/modules/VERSION`.
    pub fn read(file: &str, bytes: &Bytes) -> Result<Self, ModuleError> {
        let name = TreePath::new(file)
            .ok()
            .and_then(|path| name_of(&path))
            .ok_or_else(|| ModuleError::Suffix(file.to_owned()))?;
        let elf = match codec_of(file) {
            Some(codec) => decompress_module(file, codec, bytes)?,
            None => bytes.clone(),
        };
        let elf_error = |source| ModuleError::Elf {
            file: file.to_owned(),
            source,
        };
        let contents = match object::FileKind::parse(elf.as_ref()).map_err(elf_error)? {
            object::FileKind::Elf32 => {
                read_elf_contents::<object::elf::FileHeader32<object::Endianness>>(&elf)
            }
            _ => read_elf_contents::<object::elf::FileHeader64<object::Endianness>>(&elf),
        };
        let (info, exports) = contents
            .map_err(elf_error)?
            .ok_or_else(|| ModuleError::Names {
                file: file.to_owned(),
            })?;
        Ok(Self {
            name,
            file: file.to_owned(),
            elf,
            info,
            exports,
        })
    }

    /// Returns the values of a `.modinfo` key.
    pub fn modinfo_values<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        self.info
            .iter()
            .filter(move |(found, _)| found == key)
            .map(|(_, value)| value.as_str())
    }

    /// Returns the canonical names of the hard dependencies recorded by the kernel build.
    pub fn depends(&self) -> impl Iterator<Item = String> {
        self.modinfo_values("depends")
            .flat_map(|list| list.split(','))
            .filter(|name| !name.is_empty())
            .map(canonical_name)
    }
}

/// Infers a module's compression format from its file name.
fn codec_of(file: &str) -> Option<Codec> {
    if file.ends_with(".xz") {
        Some(Codec::Xz)
    } else if file.ends_with(".zst") {
        Some(Codec::Zstd)
    } else {
        None
    }
}

fn decompress_module(file: &str, codec: Codec, bytes: &[u8]) -> Result<Bytes, ModuleError> {
    let failed = |source| ModuleError::Decompress {
        file: file.to_owned(),
        source,
    };
    let mut elf = Vec::new();
    codec
        .decoder(bytes)
        .and_then(|decoder| decoder.take(LARGEST.get() + 1).read_to_end(&mut elf))
        .map_err(failed)?;
    if elf.len() as u64 > LARGEST.get() {
        return Err(ModuleError::TooLarge {
            file: file.to_owned(),
        });
    }
    Ok(elf.into())
}

/// The strings of `.modinfo` and the exported symbols.
type ModuleContents = (Vec<(String, String)>, Vec<String>);

/// Reads `.modinfo` and the exported symbols. Returns `None` if the symbol names add up to more
/// than the file size, since many symbols that share one long name could use unbounded memory.
fn read_elf_contents<E: FileHeader>(elf: &[u8]) -> Result<Option<ModuleContents>, object::Error> {
    let file = ElfFile::<E>::parse(elf)?;
    let info = match file.section_by_name(".modinfo") {
        Some(section) => parse_key_values(section.data()?),
        None => Vec::new(),
    };
    let mut left = elf.len();
    let mut exports = BTreeSet::new();
    for symbol in file.symbols() {
        let Ok(name) = symbol.name() else { continue };
        let Some(rest) = left.checked_sub(name.len()) else {
            return Ok(None);
        };
        left = rest;
        exports.extend(name.strip_prefix("__ksymtab_").map(str::to_owned));
    }
    Ok(Some((info, exports.into_iter().collect())))
}

/// Parses NUL-terminated `key=value` strings.
pub(super) fn parse_key_values(bytes: &[u8]) -> Vec<(String, String)> {
    bytes
        .split(|&byte| byte == 0)
        .filter_map(|text| std::str::from_utf8(text).ok()?.split_once('='))
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    /// Builds an ELF file whose symbol table refers to one name `count` times (System V ABI,
    /// chapter 4).
    fn elf_with_symbols(name: &str, count: usize) -> Bytes {
        let strings = format!("\0__ksymtab_{name}\0").into_bytes();
        let symbol = [&1_u32.to_le_bytes()[..], &[0; 20]].concat();
        let symbols = symbol.repeat(count);
        let section = |kind: u32, link: u32, offset: usize, size: usize, entry: u64| {
            let mut header = [0_u8; 64];
            header[4..8].copy_from_slice(&kind.to_le_bytes());
            header[24..32].copy_from_slice(&(offset as u64).to_le_bytes());
            header[32..40].copy_from_slice(&(size as u64).to_le_bytes());
            header[40..44].copy_from_slice(&link.to_le_bytes());
            header[56..64].copy_from_slice(&entry.to_le_bytes());
            header
        };
        let (strings_at, symbols_at) = (64, 64 + strings.len());
        let sections_at = symbols_at + symbols.len();
        let mut elf = vec![0x7F, b'E', b'L', b'F', 2, 1, 1];
        elf.resize(64, 0);
        elf[16..20].copy_from_slice(&[1, 0, 62, 0]);
        elf[20] = 1;
        elf[40..48].copy_from_slice(&(sections_at as u64).to_le_bytes());
        for (at, value) in [(52, 64), (58, 64), (60, 3), (62, 1)] {
            elf[at] = value;
        }
        elf.extend(&strings);
        elf.extend(&symbols);
        elf.extend([0; 64]);
        elf.extend(section(3, 0, strings_at, strings.len(), 0));
        elf.extend(section(2, 1, symbols_at, symbols.len(), 24));
        elf.into()
    }

    #[test]
    fn reads_exported_symbols() {
        let module = KernelModule::read("kernel/a-b.ko", &elf_with_symbols("x", 2)).unwrap();
        assert_eq!(
            (module.name.as_str(), module.exports),
            ("a_b", vec!["x".to_owned()])
        );
    }

    #[test]
    fn rejects_many_symbols_sharing_one_long_name() {
        // 120 MB of names in a 108 kB file.
        let elf = elf_with_symbols(&"x".repeat(60_000), 2_000);
        let error = KernelModule::read("a.ko", &elf).unwrap_err();
        assert_matches!(error, ModuleError::Names { .. });
    }

    #[test]
    fn rejects_decompression_bomb() {
        let zeros = io::repeat(0).take(LARGEST.get() + 1);
        let bomb: Bytes = zstd::encode_all(zeros, 1).unwrap().into();
        assert!(bomb.len() < 50_000, "{}", bomb.len());
        let error = KernelModule::read("a.ko.zst", &bomb).unwrap_err();
        assert_matches!(error, ModuleError::TooLarge { .. });
    }
}
