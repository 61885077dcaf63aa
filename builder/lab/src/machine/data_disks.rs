//! The data disks of a machine, which are blank at its first start.

use super::arguments::{EscapedPath, QemuArguments};
use std::io;
use std::path::Path;

/// In bytes. The files are sparse.
const SIZE: u64 = 8 << 30;

#[derive(Clone, Debug)]
pub struct LabDisk {
    /// The name of its `[[disk]]`.
    pub name: String,
    pub serial: String,
}

/// Attaches the files `disk-NAME.img` in `dir` as QEMU's `device`. Missing ones are created, so
/// deleting a file replaces its disk with a blank one.
pub(super) fn attach_all(
    args: &mut QemuArguments,
    disks: &[LabDisk],
    device: &str,
    dir: &Path,
) -> io::Result<()> {
    for (number, LabDisk { name, serial }) in disks.iter().enumerate() {
        let file = dir.join(format!("disk-{name}.img"));
        if !file.exists() {
            fs_err::File::create(&file)?.set_len(SIZE)?;
        }
        let (file, id) = (EscapedPath(&file), format!("data{number}"));
        args.add_option("-drive", format!("file={file},format=raw,if=none,id={id}"));
        args.add_option("-device", format!("{device},drive={id},serial={serial}"));
    }
    Ok(())
}
