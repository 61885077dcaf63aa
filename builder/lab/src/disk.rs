//! Working copies of images, so that guest writes never modify the original.

use fs_err::os::unix::fs::OpenOptionsExt as _;
use rustix::fs::{SeekFrom, seek};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

const CHUNK: usize = 1 << 20;

/// Returns the disk size to use for an image that leaves no space for the state partition. QEMU
/// requires SD card sizes to be a power of two.
pub(crate) fn medium_size_for(image: u64) -> u64 {
    (image + (256 << 20)).next_power_of_two().max(1 << 30)
}

/// Copies an image sparsely and grows the copy to at least `size` bytes. The copy has the node's keys,
/// so only its owner can read it.
pub fn working_copy(image: &Path, copy: &Path, size: u64) -> io::Result<()> {
    let from = fs_err::File::open(image)?;
    let to = fs_err::OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(copy)?;
    let length = from.metadata()?.len();
    to.set_len(length.max(size))?;
    copy_data(from.file(), to.file(), length)
}

/// Copies the data regions, skipping holes.
fn copy_data(from: &File, to: &File, length: u64) -> io::Result<()> {
    let mut buffer = vec![0; CHUNK];
    let mut at = 0;
    while at < length {
        let start = match seek(from, SeekFrom::Data(at)) {
            Ok(start) => start,
            // Only a trailing hole remains.
            Err(rustix::io::Errno::NXIO) => return Ok(()),
            Err(error) => return Err(error.into()),
        };
        let end = seek(from, SeekFrom::Hole(start))?;
        at = start;
        while at < end {
            let want = usize::try_from(end - at).unwrap_or(CHUNK).min(CHUNK);
            let got = from.read_at(&mut buffer[..want], at)?;
            if got == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            to.write_all_at(&buffer[..got], at)?;
            at += got as u64;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt;

    #[test]
    fn medium_leaves_space_after_image() {
        let sizes = [150, 768, 769, 1024, 2000].map(|mib| medium_size_for(mib << 20) >> 20);
        assert_eq!(sizes, [1024, 1024, 2048, 2048, 4096]);
    }

    #[test]
    fn copies_content_keeps_holes_and_grows() {
        let dir = tempfile::tempdir().unwrap();
        let (image, copy) = (dir.path().join("a"), dir.path().join("b"));
        let file = fs_err::File::create(&image).unwrap();
        file.set_len(64 << 20).unwrap();
        file.file().write_all_at(b"data", 40 << 20).unwrap();
        working_copy(&image, &copy, 128 << 20).unwrap();
        let copied = fs_err::File::open(&copy).unwrap();
        let mut data = [0; 4];
        copied.file().read_exact_at(&mut data, 40 << 20).unwrap();
        assert_eq!(&data, b"data");
        let meta = copied.metadata().unwrap();
        assert_eq!(meta.len(), 128 << 20);
        assert!(meta.blocks() * 512 < 1 << 20, "the copy is not sparse");
    }
}
