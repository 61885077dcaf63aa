//! Random access to image files and devices, without loading them into memory.

use crate::unsupported::UnsupportedInput;
use fs_err::File;
use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_formats::compress::{Chunk, Codec, decode_sparse, exceeds_memory_limit};
use imgbuild_formats::source::Source;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Maximum disk size in a compressed image. No recipe can specify a larger disk.
pub const LARGEST: ByteSize = ByteSize::mib(2 << 20);
/// Maximum amount of non-zero data in a compressed image. Disks are mostly empty, so this is plenty
/// for our images while stopping decompression bombs.
const MAX_DATA_SIZE: ByteSize = ByteSize::mib(8 << 10);

/// Hint for a file that exceeds the decompression limits.
const DECOMPRESS: &str =
    "if you trust it, decompress it first: `inspect` reads only parts of a raw image";

/// Returns the error for a file that decompresses to more than `most`.
pub(crate) fn too_large_error(path: &Path, what: &str, most: ByteSize) -> AnyError {
    let path = path.display();
    let text = format!("{path} decompresses to {what} larger than {most}");
    Failure::Verify.error(text).hint(DECOMPRESS)
}

/// Classifies a read error. OS errors have an error code, while decompression errors have only a
/// message.
pub(crate) fn read_error(path: &Path, error: io::Error) -> AnyError {
    let shown = path.display();
    if error.raw_os_error().is_some() {
        return AnyError::from(error).while_doing(format!("opening {shown}"));
    }
    if exceeds_memory_limit(&error) {
        let text =
            format!("decompressing {shown} would take more memory than any valid image needs");
        return Failure::Verify.error(text).hint(DECOMPRESS);
    }
    let error = AnyError::from(error).as_failure(Failure::Verify);
    let error = error.while_doing(format!("unpacking {shown}"));
    error.hint("it is damaged or truncated: download it again")
}

/// An open image file or device.
#[derive(Debug)]
pub struct Medium {
    file: std::fs::File,
    size: ByteSize,
}

impl Medium {
    /// Opens a raw image, a device, or a `.zst` or `.xz` image. Compressed images cannot be read at
    /// random, so they are first decompressed to a temporary file. Rejects an image that
    /// decompresses to more than `most`, since even zeros take time to decompress.
    pub fn open(path: &Path, most: ByteSize) -> Result<Self, AnyError> {
        let reading = |source| read_error(path, source);
        let (file, codec) = open_image(path)?;
        let mut file = match codec {
            None => file,
            Some(codec) => {
                let temporary = tempfile::tempfile().map_err(reading)?;
                decompress_to(path, codec, file, &temporary, most)?;
                temporary
            }
        };
        // Unlike metadata, seeking to the end also gives the size of a device.
        let size = file.seek(SeekFrom::End(0)).map_err(reading)?;
        Ok(Self {
            file,
            size: ByteSize::bytes(size),
        })
    }

    /// Opens a regular file as it is, whatever it contains.
    pub fn open_raw(path: &Path) -> Result<Self, AnyError> {
        let file = fs_err::File::open(path)?;
        Ok(Self {
            size: ByteSize::bytes(file.metadata()?.len()),
            file: file.into(),
        })
    }
}

impl Source for Medium {
    fn skip_hole(&self, at: u64) -> u64 {
        match rustix::fs::seek(&self.file, rustix::fs::SeekFrom::Data(at)) {
            Ok(data) => data,
            // No data follows.
            Err(rustix::io::Errno::NXIO) => self.size.get().max(at),
            // Devices and some file systems do not report holes.
            Err(_) => at,
        }
    }

    fn size(&self) -> ByteSize {
        self.size
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(buffer, at)
    }
}

/// Detects the compression format of an image file, if any.
pub fn detect_codec(path: &Path) -> Result<Option<Codec>, AnyError> {
    Ok(open_image(path)?.1)
}

/// Opens an image file or device at offset 0 and detects its compression format.
pub(crate) fn open_image(path: &Path) -> Result<(std::fs::File, Option<Codec>), AnyError> {
    let opening = |source: io::Error| match source.kind() {
        io::ErrorKind::NotFound => {
            Failure::Storage.error(format!("{} does not exist", path.display()))
        }
        _ => AnyError::from(source).while_doing(format!("opening {}", path.display())),
    };
    let foreign = |found: UnsupportedInput| {
        let text = format!("{} is {found}, expected a disk image", path.display());
        Failure::Verify.error(text).hint(found.hint())
    };
    // Check the type first, because opening a pipe would block.
    let kind = fs_err::metadata(path).map_err(opening)?.file_type();
    if let Some(found) = UnsupportedInput::from_file_type(kind) {
        return Err(foreign(found));
    }
    let mut file = File::open(path).map_err(opening)?;
    let mut head = Vec::with_capacity(UnsupportedInput::HEAD);
    let read = file
        .by_ref()
        .take(UnsupportedInput::HEAD as u64)
        .read_to_end(&mut head);
    read.map_err(opening)?;
    file.seek(SeekFrom::Start(0)).map_err(opening)?;
    match UnsupportedInput::from_magic(&head) {
        Some(found) => Err(foreign(found)),
        None => Ok((file.into_parts().0, Codec::of(&head))),
    }
}

fn decompress_to(
    path: &Path,
    codec: Codec,
    packed: std::fs::File,
    to: &std::fs::File,
    most: ByteSize,
) -> Result<(), AnyError> {
    let reading = |source| read_error(path, source);
    let (mut at, mut content) = (0, 0);
    decode_sparse(codec, packed, reading, |chunk| {
        match chunk {
            Chunk::Hole(length) => at += length,
            Chunk::Data(data) => {
                to.write_all_at(data, at).map_err(reading)?;
                at += data.len() as u64;
                content += data.len() as u64;
            }
        }
        for (length, what, most) in [(at, "a disk", most), (content, "data", MAX_DATA_SIZE)] {
            if length > most.get() {
                return Err(too_large_error(path, what, most));
            }
        }
        Ok(())
    })?;
    to.set_len(at).map_err(reading)
}
