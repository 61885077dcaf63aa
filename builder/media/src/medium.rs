//! Random access to image files and devices, without loading them into memory.

use crate::unsupported::UnsupportedInput;
use fs_err::File;
use imgbuild_base::{AnyError, ByteSize, Failure};
use imgbuild_formats::compress::{Chunk, Codec, decode_sparse, exceeds_memory_limit};
use imgbuild_formats::qcow2::{Qcow2Reader, is_qcow2};
use imgbuild_formats::source::{FileSource, Source};
use std::fmt::Debug;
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
pub struct Medium(Box<dyn OpenSource>);

trait OpenSource: Source + Debug + Send + Sync {}

impl<S: Source + Debug + Send + Sync> OpenSource for S {}

impl Medium {
    /// Opens a raw image, a device, or a `.zst` or `.xz` image. Compressed images cannot be read at
    /// random, so they are first decompressed to a temporary file. Rejects an image that
    /// decompresses to more than `most`, since even zeros take time to decompress.
    pub fn open(path: &Path, most: ByteSize) -> Result<Self, AnyError> {
        let (file, codec) = open_image(path)?;
        let file = match codec {
            None => file,
            Some(codec) => {
                let temporary = tempfile::tempfile().map_err(temporary_file_error)?;
                decompress_to(path, codec, file, &temporary, most)?;
                temporary
            }
        };
        let file = FileSource::new(file).map_err(|source| read_error(path, source))?;
        Ok(Self(Box::new(file)))
    }

    /// Like [`Self::open`], but also accepts qcow2. Never use it for a file that is then written.
    pub fn open_any(path: &Path, most: ByteSize) -> Result<Self, AnyError> {
        let open = |path: &Path| {
            if !fs_err::metadata(path)?.is_file() {
                return Err(io::Error::other("it is not a regular file"));
            }
            FileSource::new(File::open(path)?.into())
        };
        let has_magic = |file: &FileSource| file.bytes(0, 4).is_ok_and(|head| is_qcow2(&head));
        let Some(file) = open(path).ok().filter(has_magic) else {
            return Self::open(path, most);
        };
        let disk = Qcow2Reader::new(file, |name| open(&path.with_file_name(name.as_str())));
        let disk = disk.map_err(|error| {
            let error = Failure::Verify.error(error);
            let error = error.while_doing(format!("reading {}", path.display()));
            error.hint(UnsupportedInput::Hypervisors("qcow2").hint())
        })?;
        Ok(Self(Box::new(disk)))
    }

    /// Opens a regular file as it is, whatever it contains.
    pub fn open_raw(path: &Path) -> Result<Self, AnyError> {
        Ok(Self(Box::new(FileSource::new(File::open(path)?.into())?)))
    }
}

impl Source for Medium {
    fn skip_hole(&self, at: u64) -> u64 {
        self.0.skip_hole(at)
    }

    fn size(&self) -> ByteSize {
        self.0.size()
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.0.read_at(at, buffer)
    }
}

fn temporary_file_error(error: io::Error) -> AnyError {
    let dir = tempfile::env::temp_dir();
    AnyError::from(error)
        .while_doing(format!("unpacking an image into {}", dir.display()))
        .hint("free some space there, or set TMPDIR to a different directory")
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
                to.write_all_at(data, at).map_err(temporary_file_error)?;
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
    to.set_len(at).map_err(temporary_file_error)
}
