//! Tests that reading an image with a single flipped bit gives either an error or the correct
//! contents.
//!
//! These tests use this crate's reader and unsquashfs. The boot tests cover Linux by reading
//! corrupted copies in a guest.

use super::layout::{METADATA_RAW, SUPERBLOCK, Superblock};
use super::*;
use imgbuild_base::{FileCapabilities, Kind, Meta, Tree, TreePath};
use std::collections::BTreeMap;
use std::io::Cursor;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

/// A deterministic pseudorandom number generator.
struct Sequence(u64);

impl Sequence {
    fn next(&mut self) -> u64 {
        // Knuth's MMIX generator. Its high bits are the most random.
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        self.0 >> 33
    }

    fn bytes(&mut self, length: usize, mask: u8) -> Vec<u8> {
        (0..length)
            .map(|_| self.next().to_le_bytes()[0] & mask)
            .collect()
    }

    fn bit_of(&mut self, range: &Range<usize>) -> Bit {
        let length = u64::try_from(range.len()).unwrap();
        let byte = range.start + usize::try_from(self.next() % length).unwrap();
        let bit = u8::try_from(self.next() % 8).unwrap();
        Bit { byte, bit }
    }
}

#[derive(Clone, Copy, Debug)]
struct Bit {
    byte: usize,
    bit: u8,
}

impl Bit {
    fn all_of(range: Range<usize>) -> impl Iterator<Item = Self> {
        range.flat_map(|byte| (0..8).map(move |bit| Self { byte, bit }))
    }

    fn flipped(self, image: &[u8]) -> Vec<u8> {
        let mut image = image.to_vec();
        image[self.byte] ^= 1 << self.bit;
        image
    }
}

/// Returns a varied tree in which every block has space for a checksum. It is small because
/// unsquashfs unpacks it many times.
fn tree() -> Tree {
    let mut sequence = Sequence(1);
    let time = Epoch::from_u32(1_600_000_000);
    let meta = Meta::root(0o644, time);
    let mut tree = Tree::new();
    let mut put = |name: &str, meta, bytes: Vec<u8>| {
        tree.put_file(TreePath::new(name).unwrap(), meta, bytes);
    };
    put("etc/empty", meta, Vec::new());
    put("etc/small", meta, b"hello\n".to_vec());
    put(
        "etc/shadow",
        Meta::root(0o640, time).owned_by(0, 42),
        b"root:*\n".to_vec(),
    );
    put("usr/text", meta, sequence.bytes(70_000, 15));
    put("usr/zeros", meta, vec![0; 40_000]);
    put("usr/noise", meta, sequence.bytes(9_000, 255));
    let xz = [b"\xfd7zXZ\0".to_vec(), sequence.bytes(7_000, 255)].concat();
    put("usr/packed.xz", meta, xz);
    for number in 0..30_u32 {
        let owned = meta.owned_by(number % 5, 1_000 + number % 3);
        put(&format!("var/{number}"), owned, sequence.bytes(60, 255));
    }
    put("su", Meta::root(0o4755, time), b"su".to_vec());
    let capable = Meta {
        capabilities: Some(FileCapabilities {
            permitted: 1 << 13,
            inheritable: 0,
            effective: true,
        }),
        ..meta
    };
    put("ping", capable, b"ping".to_vec());
    tree.put_dir(TreePath::new("tmp").unwrap(), Meta::root(0o1777, time));
    tree.put_link(TreePath::new("bin").unwrap(), "usr/bin", time);
    tree
}

fn image(tree: &Tree) -> (Vec<u8>, Summary) {
    let options = SquashOptions {
        block_size: BlockSize::new(16_384).unwrap(),
        ..SquashOptions::new(Epoch::from_u32(1_700_000_000))
    };
    let mut out = Cursor::new(Vec::new());
    let summary = write(tree, &options, &mut out).unwrap();
    (out.into_inner(), summary)
}

/// Returns the named regions of an image built by [`image`].
fn regions(image: &[u8]) -> BTreeMap<&'static str, Range<usize>> {
    let superblock = Superblock::decode(image).unwrap();
    let at = |position: u64| usize::try_from(position).unwrap();
    let first = |list: u64| {
        let list = at(list);
        at(u64::from_le_bytes(
            image[list..list + 8].try_into().unwrap(),
        ))
    };
    let [inodes, directories] = [superblock.inode_table, superblock.directory_table].map(at);
    let [fragments, ids] = [superblock.fragment_table, superblock.id_table].map(at);
    let (fragment_blocks, id_blocks) =
        (first(superblock.fragment_table), first(superblock.id_table));
    let attributes = at(superblock.attribute_table);
    // The attribute table header starts with the offset of the capability lists.
    let capabilities = first(superblock.attribute_table);
    BTreeMap::from([
        ("superblock", 0..SUPERBLOCK),
        ("data", SUPERBLOCK..inodes),
        ("inodes", inodes..directories),
        ("directories", directories..fragment_blocks),
        ("fragments", fragment_blocks..fragments),
        ("list of fragments", fragments..id_blocks),
        ("ids", id_blocks..ids),
        ("list of ids", ids..capabilities),
        ("capabilities", capabilities..attributes),
        (
            "list of capabilities",
            attributes..at(superblock.bytes_used),
        ),
    ])
}

/// Selects the bits to flip. This includes every bit without a checksum (the superblock, metadata
/// block headers and block offset lists) and `count` bits from each other region.
fn flips(image: &[u8], count: usize) -> Vec<(&'static str, Bit)> {
    let mut sequence = Sequence(2);
    let mut flips = Vec::new();
    for (name, range) in regions(image) {
        if name == "superblock" || name.starts_with("list") {
            flips.extend(Bit::all_of(range).map(|bit| (name, bit)));
            continue;
        }
        if name != "data" {
            // In this image, each of these tables fits in one block.
            let header = Bit::all_of(range.start..range.start + 2);
            flips.extend(header.map(|bit| (name, bit)));
        }
        flips.extend((0..count).map(|_| (name, sequence.bit_of(&range))));
    }
    flips
}

#[test]
fn every_block_carries_a_checksum() {
    let (image, summary) = image(&tree());
    assert_eq!(summary.unprotected, ByteSize::bytes(0));
    let regions = regions(&image);
    for name in ["inodes", "directories", "fragments", "ids", "capabilities"] {
        let start = regions[name].start;
        let header = u16::from_le_bytes([image[start], image[start + 1]]);
        assert_eq!(header & METADATA_RAW, 0, "{name}");
        let frame = &image[start + 2..start + 2 + usize::from(header)];
        assert_eq!(frame[4] & 4, 4, "{name}: the descriptor has no checksum");
    }
}

#[test]
fn reader_never_returns_wrong_content_after_a_bit_flip() {
    let tree = tree();
    let (image, _) = image(&tree);
    let mut failed = BTreeMap::<_, usize>::new();
    for (region, bit) in flips(&image, 400) {
        match read(&bit.flipped(&image)) {
            Ok(found) => assert!(found == tree, "{region}: {bit:?} is read as another tree"),
            Err(_) => *failed.entry(region).or_default() += 1,
        }
    }
    // Only rarely does a bit in a zstd frame have no effect.
    for region in ["data", "inodes", "directories", "fragments", "ids"] {
        assert!(failed[region] >= 390, "{region}: {failed:?}");
    }
}

/// Unpacks an image with unsquashfs. Returns the contents, owner, mode and time of each path.
fn unsquashfs(image: &[u8]) -> Result<BTreeMap<String, Unpacked>, String> {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("image");
    fs_err::write(&file, image).unwrap();
    let root = dir.path().join("root");
    let output = Command::new("unsquashfs")
        .args((!is_root()).then_some("-no-xattrs"))
        .args([
            "-strict-errors",
            "-no-progress",
            "-processors",
            "1",
            "-dest",
        ])
        .args([&root, &file])
        .output()
        .expect("squashfs-tools must be installed");
    if !output.status.success() || !output.stderr.is_empty() {
        return Err(String::from_utf8_lossy_owned(output.stderr));
    }
    let mut found = BTreeMap::new();
    collect(&root, &root, &mut found);
    Ok(found)
}

#[derive(Debug, PartialEq, Eq)]
struct Unpacked {
    mode: u32,
    uid: u32,
    gid: u32,
    mtime: i64,
    capabilities: Option<FileCapabilities>,
    content: Vec<u8>,
}

impl Unpacked {
    /// Leaves out what unsquashfs cannot restore for this user. `make test-more` runs the test as root.
    fn restorable(self) -> Self {
        if is_root() {
            return self;
        }
        Self {
            mode: self.mode & 0o777,
            uid: 0,
            gid: 0,
            capabilities: None,
            ..self
        }
    }
}

fn is_root() -> bool {
    fs_err::metadata("/proc/self").unwrap().uid() == 0
}

/// Reads a path's capabilities from the kernel.
fn capabilities(path: &Path) -> Option<FileCapabilities> {
    let mut value = [0; 64];
    let length = rustix::fs::lgetxattr(path, FileCapabilities::ATTRIBUTE, &mut value).ok()?;
    Some(FileCapabilities::decode(&value[..length]).unwrap())
}

fn collect(root: &Path, dir: &Path, found: &mut BTreeMap<String, Unpacked>) {
    for entry in fs_err::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let meta = fs_err::symlink_metadata(&path).unwrap();
        let content = match () {
            () if meta.is_dir() => Vec::new(),
            () if meta.is_symlink() => fs_err::read_link(&path)
                .unwrap()
                .into_os_string()
                .into_encoded_bytes(),
            () => fs_err::read(&path).unwrap(),
        };
        let one = Unpacked {
            mode: meta.mode() & 0o7777,
            uid: meta.uid(),
            gid: meta.gid(),
            mtime: meta.mtime(),
            capabilities: capabilities(&path),
            content,
        };
        let name = path
            .strip_prefix(root)
            .unwrap()
            .to_str()
            .unwrap()
            .to_owned();
        found.insert(name, one.restorable());
        if meta.is_dir() {
            collect(root, &path, found);
        }
    }
}

fn expected(tree: &Tree) -> BTreeMap<String, Unpacked> {
    let one = |(path, entry): (&TreePath, &imgbuild_base::Entry)| {
        let (mode, content) = match &entry.kind {
            Kind::File(body) => (entry.meta.mode, body.bytes().to_vec()),
            Kind::Symlink(target) => (0o777, target.clone().into_bytes()),
            _ => (entry.meta.mode, Vec::new()),
        };
        let one = Unpacked {
            mode: mode.into(),
            uid: entry.meta.uid,
            gid: entry.meta.gid,
            mtime: entry.meta.mtime.seconds_u32().into(),
            capabilities: entry.meta.capabilities,
            content,
        };
        (path.to_string(), one.restorable())
    };
    tree.iter().map(one).collect()
}

#[test]
fn unsquashfs_never_returns_wrong_content_after_a_bit_flip() {
    let tree = tree();
    let (image, _) = image(&tree);
    let expected = expected(&tree);
    assert!(unsquashfs(&image).unwrap() == expected);
    for (region, bit) in flips(&image, 60) {
        let Ok(found) = unsquashfs(&bit.flipped(&image)) else {
            continue;
        };
        // A corrupt root reference may point to a different directory, in which case entries are
        // only missing.
        let other_root = region == "superblock" && (32..40).contains(&bit.byte);
        let same = found == expected || other_root && is_below(&found, &expected);
        assert!(same, "{region}: {bit:?} is read as another tree");
    }
}

/// Whether `found` equals the contents of some directory in `whole`.
fn is_below(found: &BTreeMap<String, Unpacked>, whole: &BTreeMap<String, Unpacked>) -> bool {
    whole.keys().any(|directory| {
        let inside = whole.iter().filter_map(|(path, one)| {
            let name = path.strip_prefix(directory)?.strip_prefix('/')?;
            Some((name, one))
        });
        let found = found.iter().map(|(path, one)| (path.as_str(), one));
        inside.eq(found)
    })
}
