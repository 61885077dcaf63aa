//! Records every write that a node makes to its boot partition, in order. QEMU logs them
//! (`blklogwrites`) in the format of Linux's dm-log-writes
//! (Documentation/admin-guide/device-mapper/log-writes.rst).

use crate::support::{boot_range, imgbuild, tool};
use std::io::{Read as _, Seek as _, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

const MAGIC: u64 = 0x006a_7366_7773_6872;
const SECTOR: usize = 512;
/// Log entry flags. `FLUSH` makes all earlier writes durable, `FUA` makes this write durable, and a
/// `DISCARD` entry has no data.
const FLUSH: u64 = 1;
const FUA: u64 = 2;
const DISCARD: u64 = 4;

/// A write or a flush.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The offset relative to the start of the inspected range, and the bytes written.
    Write(usize, Vec<u8>),
    /// No later write reaches the disk before the earlier ones.
    Barrier,
}

/// A directory with a QEMU wrapper script that records writes.
pub struct Recorder(tempfile::TempDir);

impl Recorder {
    /// Creates a recorder for `node`, wrapping the QEMU binary `program`.
    pub fn of(node: &str, program: &str) -> Self {
        let dir = crate::support::scratch();
        let real = tool("sh", &["-c", &format!("command -v {program}")]);
        // Each start of a node is a separate QEMU process with a separate log.
        let script = format!(
            r#"#!/bin/bash
cd {dir} || exit
for word; do
  shift
  case "$word" in
    file=*/{node}/disk.img,format=raw,*)
      disk=${{word#file=}}
      disk=${{disk%%,*}}
      [ -e first.img ] || cp --sparse=always "$disk" first.img
      log=$(printf 'log.%03d' "$(find . -name 'log.*' | wc -l)")
      truncate -s 16G "$log"
      word="driver=blklogwrites,file.driver=raw,file.file.driver=file,file.file.filename=$disk"
      word+=",log.driver=raw,log.file.driver=file,log.file.filename={dir}/$log,if=none,id=disk0"
      ;;
    # With the log's own parts, a merged request has more than a system call takes.
    virtio-blk-*) word+=,request-merging=off ;;
  esac
  set -- "$@" "$word"
done
exec -a {program} {real} "$@"
"#,
            dir = dir.path().display(),
            real = real.trim()
        );
        let program = dir.path().join(program);
        fs_err::write(&program, script).unwrap();
        fs_err::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
        Self(dir)
    }

    /// Returns an imgbuild command that uses the wrapper.
    pub fn imgbuild(&self) -> Command {
        let mut command = imgbuild();
        let path = std::env::var("PATH").unwrap();
        command.env("PATH", format!("{}:{path}", self.0.path().display()));
        command
    }

    /// Returns the path of a copy of the disk from before the first boot.
    pub fn first(&self) -> PathBuf {
        self.0.path().join("first.img")
    }

    /// Returns the contents of the boot partition before the first boot.
    pub fn partition(&self) -> Vec<u8> {
        let range = boot_range(&self.first());
        let mut file = fs_err::File::open(self.first()).unwrap();
        file.seek(SeekFrom::Start(range.start)).unwrap();
        let mut bytes = Vec::new();
        file.take(range.end - range.start)
            .read_to_end(&mut bytes)
            .unwrap();
        bytes
    }

    /// Returns all events on the boot partition, starting with the first boot.
    pub fn events(&self) -> Vec<Event> {
        self.events_in(&boot_range(&self.first()))
    }

    /// Like `events`, but for any range of the disk.
    pub fn events_in(&self, range: &Range<u64>) -> Vec<Event> {
        let entries = fs_err::read_dir(self.0.path()).unwrap();
        let mut logs: Vec<PathBuf> = entries
            .map(|entry| entry.unwrap().path())
            .filter(|path| path.to_str().unwrap().contains("/log."))
            .collect();
        logs.sort();
        logs.iter().flat_map(|log| read(log, range)).collect()
    }
}

fn read(log: &PathBuf, range: &Range<u64>) -> Vec<Event> {
    let mut file = fs_err::File::open(log).unwrap();
    let numbers = |file: &mut fs_err::File| -> [u64; 4] {
        let mut head = [0; SECTOR];
        file.read_exact(&mut head).unwrap();
        let number = |at: usize| u64::from_le_bytes(head[8 * at..][..8].try_into().unwrap());
        [0, 1, 2, 3].map(number)
    };
    let [magic, version, entries, sector] = numbers(&mut file);
    if magic == 0 {
        // The log is empty if the boot only enrolled keys.
        return Vec::new();
    }
    // The last field is only 32 bits wide.
    let size = SECTOR as u64;
    assert_eq!((magic, version, sector & 0xffff_ffff), (MAGIC, 1, size));
    let mut events = Vec::new();
    for _ in 0..entries {
        let [at, sectors, flags, _] = numbers(&mut file);
        let (start, len) = (at * size, sectors * size);
        if flags & FLUSH != 0 {
            events.push(Event::Barrier);
        }
        if flags & DISCARD != 0 || len == 0 {
            continue;
        }
        if range.contains(&start) {
            let mut bytes = vec![0; usize::try_from(len).unwrap()];
            file.read_exact(&mut bytes).unwrap();
            let offset = usize::try_from(start - range.start).unwrap();
            events.push(Event::Write(offset, bytes));
        } else {
            file.seek(SeekFrom::Current(len.cast_signed())).unwrap();
        }
        if flags & FUA != 0 {
            events.push(Event::Barrier);
        }
    }
    events.dedup_by(|one, other| *one == Event::Barrier && *other == Event::Barrier);
    events
}
