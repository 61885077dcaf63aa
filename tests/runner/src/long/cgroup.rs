//! A cgroup around each test. Unlike rusage, it also counts the nodes that are killed with their PID namespace.

use crate::Result;
use crate::programs::read_output;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Kills the remaining processes on drop.
pub(super) struct Cgroup(PathBuf);

impl Cgroup {
    pub(super) fn create(name: &str) -> Result<Self> {
        let mut findmnt = Command::new("findmnt");
        findmnt.args(["--noheadings", "--first-only", "--types=cgroup2"]);
        let hierarchy = read_output(findmnt.arg("--output=TARGET"))?;
        let memberships = fs_err::read_to_string("/proc/self/cgroup")?;
        let mut lines = memberships.lines();
        let parent = lines.find_map(|line| line.strip_prefix("0::/"));
        let parent = Path::new(hierarchy.trim()).join(parent.unwrap_or_default());
        let name = name.replace("::", "-");
        let dir = parent.join(format!("imgbuild-{}-{name}", std::process::id()));
        fs_err::create_dir(&dir).map_err(|error| format!("{error}; the long tests need root"))?;
        Ok(Self(dir))
    }

    /// Returns a command that executes its remaining arguments in the cgroup.
    pub(super) fn wrapper(&self) -> [String; 4] {
        let script = r#"echo 0 >"$0/cgroup.procs" && exec "$@""#;
        ["sh", "-c", script, &self.0.to_string_lossy()].map(str::to_owned)
    }

    pub(super) fn read_cpu(&self) -> Result<Duration> {
        let stat = fs_err::read_to_string(self.0.join("cpu.stat"))?;
        let mut lines = stat.lines();
        let micros = lines.find_map(|line| line.strip_prefix("usage_usec "));
        Ok(Duration::from_micros(micros.unwrap_or_default().parse()?))
    }

    /// Whether it becomes empty within a few seconds.
    fn await_empty(&self) -> Result<bool> {
        for _ in 0..250 {
            if fs_err::read_to_string(self.0.join("cgroup.events"))?.contains("populated 0") {
                return Ok(true);
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(false)
    }

    fn remove(&self) -> Result<()> {
        // Some processes still clean up after the test.
        if !self.await_empty()? {
            fs_err::write(self.0.join("cgroup.kill"), "1")?;
            self.await_empty()?;
        }
        let mut find = Command::new("find");
        read_output(find.arg(&self.0).args(["-depth", "-type", "d", "-delete"]))?;
        Ok(())
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        if let Err(error) = self.remove() {
            eprintln!("warning: {error}");
        }
    }
}
