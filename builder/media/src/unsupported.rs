//! Recognises input that is not a disk image, to tell the user what to use instead.

use imgbuild_formats::config_disk;
use std::fmt;
use std::fs::FileType;
use std::os::unix::fs::FileTypeExt;

/// An input that is not a disk image in a supported format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnsupportedInput {
    Directory,
    /// A character device, such as `/dev/zero`.
    Endless,
    Pipe,
    /// The `.bmap` file that accompanies an image.
    BlockMap,
    /// A squashfs file, such as a node's layer.
    Layer,
    ConfigDisk,
    /// A disk in a hypervisor format.
    Hypervisors(&'static str),
    /// An archive, or a file in an unsupported compression format.
    Packed(&'static str),
}

impl UnsupportedInput {
    /// Number of leading bytes needed to identify a file.
    pub(crate) const HEAD: usize = 512;

    /// Classifies anything other than a regular file or block device.
    pub(crate) fn from_file_type(kind: FileType) -> Option<Self> {
        match kind {
            kind if kind.is_file() || kind.is_block_device() => None,
            kind if kind.is_dir() => Some(Self::Directory),
            kind if kind.is_char_device() => Some(Self::Endless),
            _ => Some(Self::Pipe),
        }
    }

    /// Identifies a file by its magic bytes. A raw disk starts with a boot sector, which matches
    /// none of them.
    pub(crate) fn from_magic(head: &[u8]) -> Option<Self> {
        const MAGIC: [(&[u8], UnsupportedInput); 10] = [
            (config_disk::MAGIC.as_bytes(), UnsupportedInput::ConfigDisk),
            (b"QFI\xFB", UnsupportedInput::Hypervisors("qcow2")),
            (b"KDMV", UnsupportedInput::Hypervisors("VMDK")),
            (
                b"# Disk DescriptorFile",
                UnsupportedInput::Hypervisors("VMDK"),
            ),
            (b"vhdxfile", UnsupportedInput::Hypervisors("VHDX")),
            (b"conectix", UnsupportedInput::Hypervisors("dynamic VHD")),
            (b"hsqs", UnsupportedInput::Layer),
            (b"\x1F\x8B", UnsupportedInput::Packed("gzip")),
            (b"BZh", UnsupportedInput::Packed("bzip2")),
            (b"PK\x03\x04", UnsupportedInput::Packed("zip")),
        ];
        let known = MAGIC.iter().find(|(magic, _)| head.starts_with(magic));
        let archive = || (head.get(257..262)? == b"ustar").then_some(Self::Packed("tar"));
        let map = || {
            let text = head.starts_with(b"<?xml");
            let is_map = head.windows(5).any(|word| word == b"<bmap");
            (text && is_map).then_some(Self::BlockMap)
        };
        known.map(|(_, found)| *found).or_else(archive).or_else(map)
    }

    /// Returns a hint that suggests an alternative.
    pub(crate) const fn hint(self) -> &'static str {
        match self {
            Self::Directory => "pass a file in it, such as NODE.img",
            Self::Endless => "pass an image file or a block device",
            Self::Pipe => "write it to a file first: an image is read more than once",
            Self::BlockMap => "pass the image that it belongs to: the same name without .bmap",
            Self::Layer => {
                "pass a whole image; a node's layer is copied into layers/ on the boot partition"
            }
            Self::ConfigDisk => "attach it to a clone of the release's template",
            Self::Hypervisors(_) => {
                "convert it with `qemu-img convert -O raw FILE disk.img`, or build with --format img"
            }
            Self::Packed(_) => {
                "unpack it first: only raw, .zst and .xz images can be read directly"
            }
        }
    }
}

impl fmt::Display for UnsupportedInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory => f.write_str("a directory"),
            Self::Endless => f.write_str("a character device"),
            Self::Pipe => f.write_str("a pipe"),
            Self::BlockMap => f.write_str("the block map of an image"),
            Self::Layer => f.write_str("a layer (squashfs)"),
            Self::ConfigDisk => f.write_str("a node's configuration disk"),
            Self::Hypervisors(format) => write!(f, "a disk image in {format} format"),
            Self::Packed(by) => write!(f, "packed with {by}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn boot_sector_is_not_flagged_as_unsupported() {
        let mut sector = [0; UnsupportedInput::HEAD];
        sector[510..].copy_from_slice(&[0x55, 0xAA]);
        assert_eq!(UnsupportedInput::from_magic(&sector), None);
        assert_eq!(UnsupportedInput::from_magic(&[]), None);
        assert_eq!(
            UnsupportedInput::from_magic(b"<?xml version=\"1.0\"?><svg/>"),
            None
        );
    }
}
