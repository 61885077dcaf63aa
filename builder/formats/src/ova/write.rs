use super::descriptor::{DiskFile, render_descriptor};
use super::{Appliance, OvaError};
use crate::disk::DiskImage;
use crate::ustar::{BLOCK, LARGEST, encode_header, member_length, write_member};
use crate::vmdk::{self, ContentId};
use imgbuild_base::{Digest, Hashed};
use std::io::{Seek, SeekFrom, Write};

/// Writes `image` as an appliance, starting at the beginning of `out` and leaving the position at
/// the end. The output depends only on `image` and `appliance`, not on the thread count.
///
/// # Errors
/// Returns [`OvaError`] if a name is too long, the disk is too large or writing fails.
pub fn write<W: Write + Seek>(
    image: &DiskImage,
    appliance: &Appliance,
    out: &mut W,
) -> Result<(), OvaError> {
    let ovf_name = appliance.name.with_suffix(".ovf")?;
    let mf_name = appliance.name.with_suffix(".mf")?;
    let disk_name = appliance.name.with_suffix("-disk1.vmdk")?;
    let ovf = |length: u64| {
        let disk = DiskFile {
            name: &disk_name,
            length,
            capacity: vmdk::rounded(image.size()),
        };
        render_descriptor(appliance, &disk)
    };
    let mf = |ovf: Digest, disk: Digest| {
        format!("SHA256({ovf_name})= {ovf}\nSHA256({disk_name})= {disk}\n")
    };
    // These are upper bounds, since `u64::MAX` is the longest number and all digests have the same
    // length.
    let ovf_room = ovf(u64::MAX).len();
    let mf_room = mf(Digest::of(b""), Digest::of(b"")).len();
    let disk_start = member_length(ovf_room) + member_length(mf_room) + member_length(0);

    out.seek(SeekFrom::Start(disk_start))?;
    let mut disk = Hashed::new(&mut *out);
    let content = ContentId::derived(appliance.disk);
    vmdk::write(image, &disk_name, content, &mut disk)?;
    let (disk_digest, length) = disk.finish();
    if length > LARGEST {
        return Err(OvaError::TooLarge(length));
    }
    // A VMDK is already block-aligned. Two zero blocks terminate the archive.
    out.write_all(&[0; 2 * BLOCK])?;
    let end = out.stream_position()?;

    // XML allows trailing whitespace, so use it to pad to the reserved size.
    let mut ovf = ovf(length);
    ovf.extend(std::iter::repeat_n('\n', ovf_room - ovf.len()));
    let mf = mf(Digest::of(ovf.as_bytes()), disk_digest);
    out.seek(SeekFrom::Start(0))?;
    write_member(ovf_name.as_str(), ovf.as_bytes(), appliance.made, out)?;
    write_member(mf_name.as_str(), mf.as_bytes(), appliance.made, out)?;
    out.write_all(&encode_header(disk_name.as_str(), length, appliance.made)?)?;
    out.seek(SeekFrom::Start(end))?;
    Ok(())
}
