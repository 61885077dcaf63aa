//! A copy of a boot partition in a file, for fsck.fat and mtools.

use crate::support::{run, scratch};
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::process::Command;

const CHUNK: usize = 64 << 10;

/// Reused for thousands of states that differ in a few sectors. Writing the whole file for each
/// would take most of a test's time.
pub(super) struct VolumeFile {
    dir: tempfile::TempDir,
    /// Always equal to the file's content.
    content: Vec<u8>,
}

impl VolumeFile {
    pub(super) fn new(length: usize) -> Self {
        let volume = Self {
            dir: scratch(),
            content: vec![0; length],
        };
        fs_err::write(volume.path(), &volume.content).unwrap();
        volume
    }

    pub(super) fn path(&self) -> PathBuf {
        self.dir.path().join("volume")
    }

    /// Makes the file equal to `volume`.
    pub(super) fn write(&mut self, volume: &[u8]) -> &mut Self {
        assert_eq!(volume.len(), self.content.len());
        let file = fs_err::OpenOptions::new().write(true).open(self.path());
        let file = file.unwrap().into_file();
        let chunks = self.content.chunks_mut(CHUNK).zip(volume.chunks(CHUNK));
        for (at, (old, new)) in (0..).step_by(CHUNK).zip(chunks) {
            if old != new {
                old.copy_from_slice(new);
                file.write_all_at(new, at).unwrap();
            }
        }
        self
    }

    /// Repairs the file the way the initramfs does, and returns its new content.
    pub(super) fn repair(&mut self) -> Result<&[u8], String> {
        let script = r#"for _ in 1 2 3; do fsck.fat -a "$0" && break; done"#;
        let output = run(Command::new("sh").args(["-c", script]).arg(self.path()));
        let file = fs_err::File::open(self.path()).unwrap().into_file();
        file.read_exact_at(&mut self.content, 0).unwrap();
        match output.status.code() {
            Some(0 | 1) => Ok(&self.content),
            _ => Err(String::from_utf8_lossy_owned(output.stdout)),
        }
    }
}
