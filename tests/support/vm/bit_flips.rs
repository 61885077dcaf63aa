//! A layer with single-bit corruptions, for a node's kernel to read.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use fs_err as fs;
use imgbuild_base::{Epoch, Meta, Tree, TreePath};
use imgbuild_formats::squashfs::{self, SquashOptions};
use std::fmt::Write as _;
use std::io::Cursor;
use std::path::Path;

/// The directory on the node that contains the three files.
pub const ON_NODE: &str = "/opt/damage";

/// Writes the script, a base64-encoded image and the list of bit flips into `files`, next to a
/// recipe. Returns the lines to append to that recipe.
pub fn recipe_lines(files: &Path) -> String {
    let image = image();
    let script = crate::support::repository().join("tests/support/vm/bit_flips.sh");
    fs::copy(script, files.join("bit_flips.sh")).unwrap();
    fs::write(files.join("damage.b64"), STANDARD.encode(&image)).unwrap();
    fs::write(files.join("damage.bits"), bits(&image)).unwrap();
    let mut lines = String::new();
    for (name, mode) in [
        ("bit_flips.sh", "0755"),
        ("damage.b64", "0644"),
        ("damage.bits", "0644"),
    ] {
        writeln!(
            lines,
            "\n[[file]]\npath = \"{ON_NODE}/{name}\"\nsource = \"files/{name}\"\nmode = \"{mode}\""
        )
        .unwrap();
    }
    lines
}

/// Builds an image with multi-block files, fragments, precompressed files, links and various
/// owners. Every block has space for its checksum.
fn image() -> Vec<u8> {
    let meta = Meta::root(0o644, Epoch::from_u32(1_600_000_000));
    let mut tree = Tree::new();
    let mut put = |path: &str, meta: Meta, bytes: Vec<u8>| {
        tree.put_file(TreePath::new(path).unwrap(), meta, bytes);
    };
    let text: String = (0..40_000_u32)
        .map(|n| format!("{} ", n.wrapping_mul(2_654_435_761)))
        .collect();
    put("usr/text", meta, text.into_bytes());
    put("usr/noise", meta, noise(30_000));
    put(
        "usr/module.ko.xz",
        meta,
        [b"\xfd7zXZ\0".to_vec(), noise(20_000)].concat(),
    );
    put(
        "etc/shadow",
        Meta::root(0o640, meta.mtime).owned_by(0, 42),
        b"root:*\n".to_vec(),
    );
    for number in 0..40_u32 {
        let owned = meta.owned_by(1000 + number % 7, number % 3);
        put(
            &format!("var/{number}"),
            owned,
            vec![number.to_le_bytes()[0]; 50],
        );
    }
    tree.put_link(TreePath::new("bin").unwrap(), "usr/bin", meta.mtime);
    let mut image = Cursor::new(Vec::new());
    let summary = squashfs::write(&tree, &SquashOptions::new(meta.mtime), &mut image).unwrap();
    assert_eq!(summary.unprotected.get(), 0);
    image.into_inner()
}

fn noise(length: usize) -> Vec<u8> {
    let mut state = 7_u32;
    (0..length)
        .map(|_| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            state.to_be_bytes()[0]
        })
        .collect()
}

/// Lists byte offsets with their values after flipping one bit. A few are in the superblock and the
/// data, and most are in the tables that follow.
fn bits(image: &[u8]) -> String {
    let inodes = u64::from_le_bytes(image[64..72].try_into().unwrap());
    let used = u64::from_le_bytes(image[40..48].try_into().unwrap());
    let superblock = (0..96 * 8).step_by(37);
    let data = (96 * 8..inodes * 8).step_by(usize::try_from((inodes - 96) * 8 / 15).unwrap());
    let tables = (inodes * 8..used * 8).step_by(usize::try_from((used - inodes) * 8 / 30).unwrap());
    superblock
        .chain(data)
        .chain(tables)
        .map(|bit| {
            let flipped = image[usize::try_from(bit / 8).unwrap()] ^ (1 << (bit % 8));
            format!("{} {flipped:03o}\n", bit / 8)
        })
        .collect()
}
