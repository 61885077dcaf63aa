use super::descriptor::{DiskFile, descriptor};
use super::{Appliance, OvaError};
use crate::disk::DiskImage;
use crate::ustar::{BLOCK, LARGEST, header, member, member_length};
use crate::vmdk::{self, ContentId};
use imgbuild_base::{Digest, Hashed};
use std::io::{Seek, SeekFrom, Write};

/// Writes `image` as the disk of an appliance from `out`'s start on, and leaves the position at
/// the end. The bytes depend on the two only, not on the number of threads.
///
/// # Errors
/// [`OvaError`] when a name or the disk is too long, or `out` fails.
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
        descriptor(appliance, &disk)
    };
    let mf = |ovf: Digest, disk: Digest| {
        format!("SHA256({ovf_name})= {ovf}\nSHA256({disk_name})= {disk}\n")
    };
    // Neither gets longer than this: the first has the longest number, digests are all alike.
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
    // A VMDK consists of whole blocks. Two of zeros end the archive.
    out.write_all(&[0; 2 * BLOCK])?;
    let end = out.stream_position()?;

    // White space may follow a document: it fills the space that the number did not take.
    let mut ovf = ovf(length);
    ovf.extend(std::iter::repeat_n('\n', ovf_room - ovf.len()));
    let mf = mf(Digest::of(ovf.as_bytes()), disk_digest);
    out.seek(SeekFrom::Start(0))?;
    member(ovf_name.as_str(), ovf.as_bytes(), appliance.made, out)?;
    member(mf_name.as_str(), mf.as_bytes(), appliance.made, out)?;
    out.write_all(&header(disk_name.as_str(), length, appliance.made)?)?;
    out.seek(SeekFrom::Start(end))?;
    Ok(())
}
