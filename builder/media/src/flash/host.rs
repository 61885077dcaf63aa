//! Reads this machine's disks from /sys and /proc.

use imgbuild_base::ByteSize;
use imgbuild_formats::disk::SECTOR;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// The directory containing /sys and /proc: `/`, or a fixture in tests.
#[derive(Clone, Debug)]
pub struct SysRoot {
    root: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockDevice {
    pub path: PathBuf,
    pub model: String,
    /// Size in bytes; zero for an empty card reader.
    pub size: u64,
    /// Logical sector size in bytes.
    pub sector: u64,
    /// Whether the device is removable, like a card or a USB stick.
    pub removable: bool,
    /// Whether the device is write-protected.
    pub read_only: bool,
    pub partitions: Vec<String>,
    pub uses: Vec<String>,
}

/// Classification of a path as a flash target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PathKind {
    Disk(BlockDevice),
    /// A partition of the given disk.
    Partition(PathBuf),
    /// The backing file of a loop device.
    Backing(String),
    /// A regular file of the given size.
    File(ByteSize),
    /// Something else, such as a directory.
    Neither,
}

/// The reason a disk is rejected as a target.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DiskRefusal {
    #[error("it is in use: {}", .0.join(", "))]
    InUse(Vec<String>),
    #[error("it is write-protected")]
    ReadOnly,
    #[error("it contains no medium")]
    Empty,
    #[error("it is too small: its size is {has}, but the image needs {needed}")]
    TooSmall { has: ByteSize, needed: ByteSize },
    /// Partition tables and FAT volumes in images assume 512-byte sectors, so no partition would be
    /// found on this disk.
    #[error("it has {0}-byte sectors, but images need 512-byte sectors")]
    Sectors(u64),
    #[error("it is a fixed disk: to write to it, pass --allow-fixed")]
    Fixed,
}

impl BlockDevice {
    /// Returns the reason, if any, not to write an image of `needed` bytes to this disk.
    /// `overlays/install/examine` applies the same rules on other machines, and a test compares the two.
    pub fn refusal(&self, needed: ByteSize, allow_fixed: bool) -> Option<DiskRefusal> {
        if !self.uses.is_empty() {
            return Some(DiskRefusal::InUse(self.uses.clone()));
        }
        let has = ByteSize::bytes(self.size);
        match self {
            Self { size: 0, .. } => Some(DiskRefusal::Empty),
            Self {
                read_only: true, ..
            } => Some(DiskRefusal::ReadOnly),
            Self { sector, .. } if *sector != SECTOR => Some(DiskRefusal::Sectors(*sector)),
            _ if has < needed => Some(DiskRefusal::TooSmall { has, needed }),
            _ if !self.removable && !allow_fixed => Some(DiskRefusal::Fixed),
            _ => None,
        }
    }
}

impl SysRoot {
    /// Returns the root of the current machine.
    pub fn current() -> Self {
        Self::at("/".into())
    }

    pub const fn at(root: PathBuf) -> Self {
        Self { root }
    }

    /// Lists physical disks, sorted by name. Excludes loop devices, RAM disks, optical drives and
    /// devices stacked on other disks.
    pub fn disks(&self) -> Vec<BlockDevice> {
        let mut names: Vec<String> = fs_err::read_dir(self.root.join("sys/block"))
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
            .filter(|name| self.block_dir(name).join("device").exists())
            .filter(|name| !name.starts_with("sr") && !name.starts_with("fd"))
            .collect();
        names.sort();
        names.iter().map(|name| self.read_disk(name)).collect()
    }

    /// Classifies the device or file at `path`, following symlinks.
    pub fn classify_path(&self, path: &Path) -> std::io::Result<PathKind> {
        let path = fs_err::canonicalize(path)?;
        let name = path.file_name().and_then(OsStr::to_str).unwrap_or_default();
        if path.starts_with("/dev") {
            if self.block_dir(name).exists() {
                return Ok(PathKind::Disk(self.read_disk(name)));
            }
            let entry = self.root.join("sys/class/block").join(name);
            if let Ok(real) = fs_err::canonicalize(entry)
                && let Some(disk) = real.parent().and_then(Path::file_name)
            {
                return Ok(PathKind::Partition(Path::new("/dev").join(disk)));
            }
        }
        let backed = fs_err::read_dir(self.root.join("sys/block"))
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
            .find(|name| {
                let file = self.read_trimmed(&self.block_dir(name).join("loop/backing_file"));
                file.is_some_and(|file| Path::new(&file) == path)
            });
        let about = fs_err::metadata(&path)?;
        Ok(match backed {
            Some(device) => PathKind::Backing(device),
            None if about.is_file() => PathKind::File(ByteSize::bytes(about.len())),
            None => PathKind::Neither,
        })
    }

    fn block_dir(&self, name: &str) -> PathBuf {
        self.root.join("sys/block").join(name)
    }

    fn read_trimmed(&self, path: &Path) -> Option<String> {
        let text = fs_err::read_to_string(path).ok()?;
        Some(text.trim().to_owned())
    }

    fn read_disk(&self, name: &str) -> BlockDevice {
        let dir = self.block_dir(name);
        let text = |file: &str| self.read_trimmed(&dir.join(file)).unwrap_or_default();
        let mut partitions: Vec<String> = fs_err::read_dir(&dir)
            .into_iter()
            .flatten()
            .filter_map(|entry| {
                let entry = entry.ok()?;
                let is_one = entry.path().join("partition").exists();
                is_one.then(|| entry.file_name().into_string().ok())?
            })
            .collect();
        partitions.sort();
        let words = [
            text("device/vendor"),
            text("device/model"),
            text("device/name"),
        ];
        let model: Vec<&str> = words.iter().map(String::as_str).collect();
        // An SD card in a built-in reader is not reported as removable.
        let card = text("device/type") == "SD";
        let sectors: u64 = text("size").parse().unwrap_or(0);
        BlockDevice {
            path: Path::new("/dev").join(name),
            model: model.join(" ").trim().to_owned(),
            // The kernel reports this in 512-byte sectors, regardless of the device's sector size.
            size: sectors.saturating_mul(SECTOR),
            sector: text("queue/logical_block_size").parse().unwrap_or(SECTOR),
            removable: card || text("removable") == "1",
            read_only: text("ro") == "1",
            uses: self.list_uses(name, &partitions),
            partitions,
        }
    }

    /// Lists the current uses of a disk and its partitions.
    fn list_uses(&self, name: &str, partitions: &[String]) -> Vec<String> {
        let mut uses = Vec::new();
        let disk = self.block_dir(name);
        let mounts = self.read_trimmed(&self.root.join("proc/self/mountinfo"));
        let swaps = self.read_trimmed(&self.root.join("proc/swaps"));
        let whole = [name.to_owned()];
        for part in whole.iter().chain(partitions) {
            let dir = if part == name {
                disk.clone()
            } else {
                disk.join(part)
            };
            let number = self.read_trimmed(&dir.join("dev")).unwrap_or_default();
            let device = format!("/dev/{part}");
            for line in mounts.iter().flat_map(|text| text.lines()) {
                if let Some(place) = mount_point(line, &number, &device) {
                    uses.push(match place {
                        "/" => format!("{part} contains the running system"),
                        place => format!("{part} is mounted at {place}"),
                    });
                }
            }
            let mut swaps = swaps.iter().flat_map(|text| text.lines());
            if swaps.any(|line| line.split_whitespace().next() == Some(&device)) {
                uses.push(format!("{part} is in use as swap"));
            }
            let holders = fs_err::read_dir(dir.join("holders")).into_iter();
            for holder in holders.flatten().flatten() {
                let holder = holder.file_name();
                uses.push(format!("{part} is used by {}", holder.to_string_lossy()));
            }
        }
        uses
    }
}

/// Returns the mount point if a mountinfo line (proc_pid_mountinfo(5)) matches the device by number
/// or, for multi-device file systems, by name.
fn mount_point<'a>(line: &'a str, number: &str, device: &str) -> Option<&'a str> {
    let (front, back) = line.split_once(" - ")?;
    let mut front = front.split(' ');
    let (of, place) = (front.nth(2)?, front.nth(1)?);
    let source = back.split(' ').nth(1);
    (of == number || source == Some(device)).then_some(place)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn put(root: &Path, files: &[(&str, &str)]) {
        for (path, text) in files {
            let path = root.join(path);
            fs_err::create_dir_all(path.parent().unwrap()).unwrap();
            fs_err::write(path, text).unwrap();
        }
    }

    fn host(root: &Path) -> SysRoot {
        put(
            root,
            &[
                ("sys/block/sda/size", "1000000\n"),
                ("sys/block/sda/removable", "0\n"),
                ("sys/block/sda/dev", "8:0\n"),
                ("sys/block/sda/device/model", "INTERNAL  \n"),
                ("sys/block/sda/sda1/partition", "1\n"),
                ("sys/block/sda/sda1/dev", "8:1\n"),
                ("sys/block/sda/sda2/partition", "2\n"),
                ("sys/block/sda/sda2/dev", "8:2\n"),
                ("sys/block/sda/sda3/partition", "3\n"),
                ("sys/block/sda/sda3/holders/dm-0", ""),
                ("sys/block/sdb/size", "62333952\n"),
                ("sys/block/sdb/queue/logical_block_size", "512\n"),
                ("sys/block/sdb/removable", "1\n"),
                ("sys/block/sdb/ro", "0\n"),
                ("sys/block/sdb/device/vendor", "Generic \n"),
                ("sys/block/sdb/device/model", "SD/MMC\n"),
                ("sys/block/mmcblk0/size", "8\n"),
                ("sys/block/mmcblk0/removable", "0\n"),
                ("sys/block/mmcblk0/ro", "1\n"),
                ("sys/block/mmcblk0/device/type", "SD\n"),
                ("sys/block/loop0/size", "8\n"),
                ("sys/block/sr0/device/model", "DVD\n"),
                (
                    "proc/self/mountinfo",
                    "22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n\
                     23 22 0:44 / /home rw - btrfs /dev/sda1 rw\n",
                ),
                (
                    "proc/swaps",
                    "Filename Type Size\n/dev/sda2 partition 99 0 -2\n",
                ),
            ],
        );
        SysRoot {
            root: root.to_owned(),
        }
    }

    #[test]
    fn lists_disks_and_their_uses() {
        let dir = tempfile::tempdir().unwrap();
        let disks = host(dir.path()).disks();
        let names: Vec<_> = disks.iter().map(|disk| disk.path.to_str()).collect();
        assert_eq!(
            names,
            [Some("/dev/mmcblk0"), Some("/dev/sda"), Some("/dev/sdb")]
        );
        assert_eq!(
            disks[1].uses,
            [
                "sda1 contains the running system",
                "sda1 is mounted at /home",
                "sda2 is in use as swap",
                "sda3 is used by dm-0"
            ]
        );
        assert_eq!(disks[1].model, "INTERNAL");
        assert_eq!(disks[2].model, "Generic SD/MMC");
        assert_eq!(disks[2].size, 62_333_952 * 512);
        assert!(disks[0].removable && !disks[1].removable);
    }

    #[test]
    fn rejects_unsuitable_disks() {
        let dir = tempfile::tempdir().unwrap();
        let disks = host(dir.path()).disks();
        let need = ByteSize::mib(60);
        let refusal = |at: usize| disks[at].refusal(need, false);
        assert_eq!(refusal(0), Some(DiskRefusal::ReadOnly));
        assert_matches!(refusal(1), Some(DiskRefusal::InUse(_)));
        assert!(disks[1].refusal(need, true).is_some());
        assert_eq!(refusal(2), None);
        let small = BlockDevice {
            size: 4096,
            ..disks[2].clone()
        };
        assert_matches!(
            small.refusal(need, false),
            Some(DiskRefusal::TooSmall { .. })
        );
        let none = BlockDevice {
            size: 0,
            ..disks[2].clone()
        };
        assert_eq!(none.refusal(need, false), Some(DiskRefusal::Empty));
        let large = BlockDevice {
            sector: 4096,
            ..disks[2].clone()
        };
        assert_eq!(large.refusal(need, true), Some(DiskRefusal::Sectors(4096)));
        let fixed = BlockDevice {
            removable: false,
            ..disks[2].clone()
        };
        assert_eq!(fixed.refusal(need, false), Some(DiskRefusal::Fixed));
        assert_eq!(fixed.refusal(need, true), None);
    }
}
