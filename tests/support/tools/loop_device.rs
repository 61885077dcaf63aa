//! Exposes files as block devices.

use crate::support::{must, run};
use std::path::Path;
use std::process::Command;

/// A loop device, detached on drop.
pub struct Loop(pub String);

impl Loop {
    /// Needs root and /dev/loop-control.
    #[track_caller]
    pub fn of(file: &Path, sector: u32) -> Self {
        let sector = sector.to_string();
        let attach = ["--find", "--show", "--sector-size", &sector];
        let name = must(Command::new("losetup").args(attach).arg(file));
        Self(name.trim().to_owned())
    }
}

impl Drop for Loop {
    fn drop(&mut self) {
        run(Command::new("losetup").args(["--detach", &self.0]));
    }
}
