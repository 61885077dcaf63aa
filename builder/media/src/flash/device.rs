//! A device or file opened for flashing. This is the only module that needs system calls beyond
//! plain reads and writes.

use super::target::WriteTarget;
use imgbuild_base::{AnyError, Failure};
use rustix::fs::{Advice, FallocateFlags, Mode, OFlags};
use rustix::io::Errno;
use std::fs::{File, TryLockError};
use std::io::{self, Seek, SeekFrom};
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, FileTypeExt};
use std::path::Path;
use std::time::{Duration, Instant};

/// Alignment for direct I/O. No medium has larger blocks.
const ALIGNED: usize = 4096;
/// Timeout for acquiring the device lock. udev holds it only briefly, while a flash holds it until
/// it finishes.
const LOCK_TIMEOUT: Duration = Duration::from_secs(3);

/// An exclusively opened device or file.
#[derive(Debug)]
pub(crate) struct OpenDevice {
    file: File,
    /// A second handle that bypasses the page cache; `None` if the file system does not support
    /// direct I/O.
    direct: Option<File>,
    buffer: Vec<u8>,
    size: u64,
}

impl OpenDevice {
    /// Opens a device or an existing file for exclusive access.
    pub(crate) fn open(path: &Path) -> Result<Self, AnyError> {
        let mut flags = OFlags::RDWR | OFlags::CLOEXEC;
        if fs_err::metadata(path)
            .map_err(permission_error)?
            .file_type()
            .is_block_device()
        {
            // On a block device, `O_EXCL` fails if it is mounted or used by another device.
            flags |= OFlags::EXCL;
        }
        let opened = rustix::fs::open(path, flags, Mode::empty());
        let mut file = File::from(opened.map_err(|error| match error {
            Errno::BUSY => {
                let text = "it is in use: it is mounted, or another program has it open";
                let hint = "unmount it; `lsblk` shows what is mounted";
                Failure::Device.error(text).hint(hint)
            }
            error => permission_error(error.into()),
        })?);
        lock_device(&file)?;
        let size = file.seek(SeekFrom::End(0)).map_err(permission_error)?;
        let again = format!("/proc/self/fd/{}", file.as_raw_fd());
        let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::DIRECT;
        let direct = rustix::fs::open(again, flags, Mode::empty()).ok();
        Ok(Self {
            direct: direct.map(File::from),
            buffer: Vec::new(),
            file,
            size,
        })
    }
}

fn permission_error(error: io::Error) -> AnyError {
    let error = AnyError::from(error).as_failure(Failure::Device);
    error.hint("writing to a device requires root: `sudo imgbuild ARGUMENTS`")
}

/// Locks the device. The lock also signals to udev that a write is in progress.
fn lock_device(file: &File) -> Result<(), AnyError> {
    let until = Instant::now() + LOCK_TIMEOUT;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(()),
            Err(TryLockError::WouldBlock) if Instant::now() < until => {
                std::thread::sleep(Duration::from_millis(100));
            }
            Err(TryLockError::WouldBlock) => {
                let hint = "wait until the other `flash` has finished";
                let error = Failure::Device.error("another flash is writing to it");
                return Err(error.hint(hint));
            }
            Err(TryLockError::Error(error)) => return Err(permission_error(error)),
        }
    }
}

impl WriteTarget for OpenDevice {
    fn size(&self) -> u64 {
        self.size
    }

    fn write_at(&mut self, at: u64, bytes: &[u8]) -> io::Result<()> {
        // Fail like a device would, instead of growing the file.
        if at.saturating_add(bytes.len() as u64) > self.size {
            return Err(Errno::NOSPC.into());
        }
        self.file.write_all_at(bytes, at)
    }

    fn zero(&mut self, range: Range<u64>) -> io::Result<()> {
        let length = range.end - range.start;
        let flags = FallocateFlags::ZERO_RANGE | FallocateFlags::KEEP_SIZE;
        match rustix::fs::fallocate(&self.file, flags, range.start, length) {
            Ok(()) => Ok(()),
            Err(Errno::OPNOTSUPP | Errno::INVAL | Errno::NOSYS) => {
                let zeros = vec![0; usize::try_from(length).map_err(io::Error::other)?];
                self.write_at(range.start, &zeros)
            }
            Err(error) => Err(error.into()),
        }
    }

    fn erase(&mut self, range: Range<u64>) -> io::Result<()> {
        // Punching a hole keeps a sparse file sparse. A block device accepts it only if the range
        // then reads as zeros, which a plain discard does not guarantee (`blkdev_fallocate` in
        // Linux's block/fops.c).
        let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
        rustix::fs::fallocate(&self.file, flags, range.start, range.end - range.start)
            .or_else(|_| self.zero(range))
    }

    fn settle(&mut self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn read_back(&mut self, at: u64, to: &mut [u8]) -> io::Result<()> {
        if let Some(direct) = &self.direct {
            match read_direct(direct, &mut self.buffer, at, to) {
                Err(error) if Errno::from_io_error(&error) == Some(Errno::INVAL) => {
                    self.direct = None;
                }
                done => return done,
            }
        }
        // Evict clean pages from the cache to force a read from the medium.
        let length = std::num::NonZeroU64::new(to.len() as u64);
        rustix::fs::fadvise(&self.file, at, length, Advice::DontNeed)?;
        self.file.read_exact_at(to, at)
    }
}

/// Reads with direct I/O, which requires whole blocks and an aligned buffer.
fn read_direct(file: &File, buffer: &mut Vec<u8>, at: u64, to: &mut [u8]) -> io::Result<()> {
    let start = at / ALIGNED as u64 * ALIGNED as u64;
    let lead = usize::try_from(at - start).map_err(io::Error::other)?;
    let needed = lead + to.len();
    let length = needed.next_multiple_of(ALIGNED);
    if buffer.len() < length + ALIGNED {
        *buffer = vec![0; length + ALIGNED];
    }
    let shift = buffer.as_ptr().align_offset(ALIGNED);
    let blocks = &mut buffer[shift..shift + length];
    let mut done = 0;
    while done < needed {
        // The last block of the medium may be partial.
        let count = file.read_at(&mut blocks[done..], start + done as u64)?;
        if count == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        done += count;
    }
    to.copy_from_slice(&blocks[lead..needed]);
    Ok(())
}
