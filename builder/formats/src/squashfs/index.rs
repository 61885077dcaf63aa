//! The index of an image's stored blocks. It follows the padded file system, where Linux and
//! unsquashfs do not look.

use super::layout::{PADDING, Superblock};
use super::write::write_file_system;
use super::{SquashOptions, SquashWriteError};
use crate::delta::{BlockIndex, MIN_INDEXED_SIZE};
use imgbuild_base::Tree;
use std::io::{self, Read as _, Seek, Write};

/// Like [`super::write`], and appends the index unless the image is small.
///
/// # Errors
/// Returns [`SquashWriteError`] if the tree exceeds the format's limits or writing fails.
pub fn write_indexed<W: Write + Seek>(
    tree: &Tree,
    options: &SquashOptions,
    out: &mut W,
) -> Result<(), SquashWriteError> {
    let mut index = BlockIndex::default();
    let summary = write_file_system(tree, options, Some(&mut index), out)?;
    if summary.size.get() >= MIN_INDEXED_SIZE {
        let text = index.to_string();
        let size = (text.len() as u64).next_multiple_of(PADDING);
        io::copy(&mut text.as_bytes().chain(io::repeat(0)).take(size), out)?;
    }
    Ok(())
}

/// Returns an image's index, or `None` if it has no valid one.
pub fn read_index(image: &[u8]) -> Option<BlockIndex> {
    let used = Superblock::decode(image).ok()?.bytes_used;
    let start = usize::try_from(used.checked_next_multiple_of(PADDING)?).ok()?;
    BlockIndex::parse(image.get(start..)?, used)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::delta::BlockHash;
    use crate::squashfs::{BlockSize, Level, write};
    use imgbuild_base::{Digest, Epoch, Meta};
    use std::io::Cursor;

    /// Returns a plain and an indexed image of a file with this many blocks.
    fn images(blocks: u32) -> [Vec<u8>; 2] {
        let mut content = Vec::new();
        for number in 0..blocks * 16 {
            let digest = Digest::of(&number.to_le_bytes());
            content.extend(&digest.as_bytes()[..usize::from(digest.as_bytes()[0] % 32)]);
            content.extend(&vec![0; 256 - content.len() % 256]);
        }
        let mut tree = Tree::new();
        tree.put_file(
            "a".parse().unwrap(),
            Meta::root(0o644, Epoch::ZERO),
            content,
        );
        let options = SquashOptions {
            block_size: BlockSize::new(4096).unwrap(),
            level: Level::new(1).unwrap(),
            epoch: Epoch::ZERO,
        };
        let [mut plain, mut indexed] = [Vec::new(), Vec::new()];
        write(&tree, &options, &mut Cursor::new(&mut plain)).unwrap();
        write_indexed(&tree, &options, &mut Cursor::new(&mut indexed)).unwrap();
        [plain, indexed]
    }

    #[test]
    fn index_describes_the_blocks_as_stored() {
        let [plain, indexed] = images(5000);
        assert!(indexed.starts_with(&plain) && indexed.len() % 4096 == 0);
        assert_eq!(read_index(&plain), None);
        let BlockIndex(blocks) = read_index(&indexed).unwrap();
        assert_eq!(blocks.len(), 5000);
        let mut padded_frames = 0;
        for block in blocks {
            let [offset, length] =
                [block.offset, block.length].map(|it| usize::try_from(it).unwrap());
            let stored = &indexed[offset..][..length];
            assert_eq!(BlockHash::of(stored), block.hash);
            padded_frames += usize::from(stored[7..10] == [0; 3]);
        }
        assert!((1..50).contains(&padded_frames), "{padded_frames}");
    }

    #[test]
    fn small_image_has_no_index() {
        let [plain, indexed] = images(10);
        assert_eq!(plain, indexed);
    }
}
