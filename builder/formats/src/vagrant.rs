//! Boxes for Vagrant's libvirt provider, which are tar archives containing a disk and its metadata.
//!
//! | member | what |
//! |---|---|
//! | `metadata.json` | the provider, the disk's format and its size in GiB |
//! | `Vagrantfile` | settings of the machine, which a user's own come on top of |
//! | `box.img` | the disk, as [qcow2](crate::qcow2) |
//!
//! The archive is not compressed, because the disk already is. The disk's length is known only
//! after it has been written, so its header is filled in last.
//!
//! Source: vagrant-libvirt's "Boxes" and `handle_box_image.rb`.

use crate::disk::DiskImage;
use crate::qcow2;
use crate::ustar::{BLOCK, LARGEST, encode_header, member_length, write_member};
use imgbuild_base::Epoch;
use std::io::{self, Seek, SeekFrom, Write};

const GIB: u64 = 1 << 30;
const METADATA: &str = "metadata.json";
const SETTINGS: &str = "Vagrantfile";
const DISK: &str = "box.img";

#[derive(Debug, thiserror::Error)]
pub enum VagrantError {
    #[error(transparent)]
    Disk(#[from] qcow2::Qcow2WriteError),
    #[error(
        "the disk takes {0} bytes in the box: a ustar archive only supports files smaller than 8 GiB"
    )]
    TooLarge(u64),
    #[error("writing the box: {0}")]
    Io(#[from] io::Error),
}

/// Writes `image` as a box, starting at the beginning of `out` and leaving the position at the end.
/// `settings` becomes the Vagrantfile, and `made` is the modification time of the members.
///
/// # Errors
/// Returns [`VagrantError`] if the disk is too large or writing fails.
pub fn write<W: Write + Seek>(
    image: &DiskImage,
    settings: &str,
    made: Epoch,
    out: &mut W,
) -> Result<(), VagrantError> {
    // Vagrant creates a disk of this size, so it must be at least as large as the image.
    let gib = image.size().get().div_ceil(GIB).max(1);
    let metadata =
        format!("{{\"provider\": \"libvirt\", \"format\": \"qcow2\", \"virtual_size\": {gib}}}\n");
    out.seek(SeekFrom::Start(0))?;
    write_member(METADATA, metadata.as_bytes(), made, out)?;
    write_member(SETTINGS, settings.as_bytes(), made, out)?;
    let head = out.stream_position()?;
    let disk = head + member_length(0);
    let mut within = OffsetWriter { out, start: disk };
    qcow2::write(image, &mut within)?;
    let length = out.stream_position()? - disk;
    if length > LARGEST {
        return Err(VagrantError::TooLarge(length));
    }
    // Pad the last block, then terminate the archive with two zero blocks.
    let end = length.next_multiple_of(BLOCK as u64) - length;
    out.write_all(&vec![
        0;
        usize::try_from(end).unwrap_or_default() + 2 * BLOCK
    ])?;
    let end = out.stream_position()?;
    out.seek(SeekFrom::Start(head))?;
    out.write_all(&encode_header(DISK, length, made)?)?;
    out.seek(SeekFrom::Start(end))?;
    Ok(())
}

/// Presents the part of `out` from `start` onwards as a separate file.
struct OffsetWriter<'a, W> {
    out: &'a mut W,
    start: u64,
}

impl<W: Write> Write for OffsetWriter<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.out.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

impl<W: Seek> Seek for OffsetWriter<'_, W> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let to = match to {
            SeekFrom::Start(at) => SeekFrom::Start(self.start + at),
            other => other,
        };
        let at = self.out.seek(to)?;
        at.checked_sub(self.start)
            .ok_or_else(|| io::ErrorKind::InvalidInput.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Extent;
    use imgbuild_base::ByteSize;
    use std::io::{Cursor, Read as _};

    #[test]
    fn box_contains_the_same_disk_as_qcow2_write() {
        let image =
            DiskImage::new(ByteSize::bytes(GIB + 1024), [Extent::new(7, "content")]).unwrap();
        let (mut packed, mut alone) = (Cursor::new(Vec::new()), Cursor::new(Vec::new()));
        write(&image, "# settings", Epoch::from_u32(1), &mut packed).unwrap();
        qcow2::write(&image, &mut alone).unwrap();
        assert_eq!(packed.position(), packed.get_ref().len() as u64);
        let mut archive = tar::Archive::new(&packed.get_ref()[..]);
        let members: Vec<(String, Vec<u8>)> = archive
            .entries()
            .unwrap()
            .map(|member| {
                let mut member = member.unwrap();
                let mut content = Vec::new();
                member.read_to_end(&mut content).unwrap();
                (member.path().unwrap().display().to_string(), content)
            })
            .collect();
        let names: Vec<&str> = members.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, [METADATA, SETTINGS, DISK]);
        assert!(members[0].1.ends_with(b"\"virtual_size\": 2}\n"));
        assert!(members[2].1 == *alone.get_ref());
    }
}
