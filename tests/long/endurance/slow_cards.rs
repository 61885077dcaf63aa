//! Looking at a cluster whose databases are at their quota, not in the page cache, and on slow disks.

use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::client::{Client, ClientLimits};
use crate::support::nodes::containers::eventually;
use crate::support::nodes::loopback::Cluster;
use crate::support::vm::boot_slots;
use crate::support::{must, scratch, tool};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

const QUOTA: u64 = 200 << 20;
/// Bytes a second, in each direction.
const RATE: u64 = 10_000_000;
const LIMITS: ClientLimits = ClientLimits {
    pause: Duration::from_mins(1),
    lease: Duration::from_secs(10),
};

/// Takes the database of a process out of the page cache. The system calls are `pidfd_open`, which some
/// builds of Python lack, and `process_madvise(MADV_PAGEOUT)`.
const EVICT: &str = r#"
import ctypes, os, sys
pid = int(sys.argv[1])
[fields] = [line.split() for line in open(f"/proc/{pid}/maps") if line.endswith("/snap/db\n")]
file = os.open(fields[-1], os.O_RDONLY)
span = (ctypes.c_size_t * 2)(int(fields[0].split("-")[0], 16), os.fstat(file).st_size)
syscall = ctypes.CDLL(None).syscall
assert syscall(440, syscall(434, pid, 0), span, 1, 21, 0) > 0
os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
"#;

/// A cgroup that gives a member, and the programs that join it, one slow queue to the disk.
struct SlowDisk {
    cgroup: PathBuf,
    pid: String,
}

impl SlowDisk {
    fn attach(pid: u32, dir: &Path) -> Self {
        let script = r#"device=$(stat -c %Hd:%Ld "$0"); cd -P "/sys/dev/block/$device"
            [ ! -e partition ] || cd ..; cat dev"#;
        let disk = tool("sh", &["-ec", script, dir.to_str().unwrap()]);
        let (disk, first_version) = (disk.trim(), Path::new("/sys/fs/cgroup/blkio"));
        let (parent, limits) = if first_version.exists() {
            let files = [
                "blkio.throttle.read_bps_device",
                "blkio.throttle.write_bps_device",
            ];
            (
                first_version,
                files.map(|file| (file, format!("{disk} {RATE}"))),
            )
        } else {
            let limits = ["rbps", "wbps"].map(|key| ("io.max", format!("{disk} {key}={RATE}")));
            (Path::new("/sys/fs/cgroup"), limits)
        };
        let cgroup = parent.join(format!("imgbuild-test-{pid}"));
        fs_err::create_dir(&cgroup).unwrap();
        let slow = Self {
            cgroup,
            pid: pid.to_string(),
        };
        for (file, limit) in limits {
            fs_err::write(slow.cgroup.join(file), limit).unwrap();
        }
        fs_err::write(slow.cgroup.join("cgroup.procs"), &slow.pid).unwrap();
        slow
    }

    /// Runs a command on this disk, and returns its output.
    fn run(&self, command: &mut Command) -> String {
        let child = command.stdout(Stdio::piped()).spawn().unwrap();
        fs_err::write(self.cgroup.join("cgroup.procs"), child.id().to_string()).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn evict_database(&self) {
        tool("python3", &["-c", EVICT, &self.pid]);
    }
}

impl Drop for SlowDisk {
    fn drop(&mut self) {
        let _ = fs_err::write(self.cgroup.with_file_name("cgroup.procs"), &self.pid);
        let _ = fs_err::remove_dir(&self.cgroup);
    }
}

#[test]
fn short_lease_survives_status_and_snapshots() {
    let _slot = boot_slots::heavy();
    let cluster = Cluster::start_with_quota(QUOTA);
    cluster.wait(3, |status| status["well"] == true);
    let (etcd, addresses) = cluster.connect();
    let (at, value) = (&addresses[0].endpoint, "x".repeat(500_000));
    while etcd.status(at).unwrap().0.size < QUOTA / 100 * 95 {
        eventually("a write", || {
            etcd.put(at, "history", &value).map_err(|it| it.reason())
        });
    }
    let pids = cluster
        .members
        .iter()
        .filter_map(|it| Some(it.child.as_ref()?.id()));
    let disks: Vec<_> = pids
        .map(|pid| SlowDisk::attach(pid, cluster.dir.path()))
        .collect();
    let evict = || disks.iter().for_each(SlowDisk::evict_database);

    let client = Client::start(&cluster.admin(), &cluster.endpoints(3), LIMITS);
    evict();
    let status = must(&mut cluster.imgbuild(&["status"], 3));
    assert_says(&status, &["not compared", "--compare-data"]);
    let dir = scratch();
    let file = dir.path().join("saved.db");
    must(&mut cluster.imgbuild(&["snapshot", file.to_str().unwrap()], 3));
    for (member, disk) in disks.iter().enumerate() {
        evict();
        // The second one reads from memory, much faster than the disk writes.
        for _ in 0..2 {
            let log = disk.run(&mut cluster.snapshot_script(member, dir.path()));
            assert_says(&log, &["not compared"]);
        }
    }
    eprintln!("with snapshots: {:?}", client.finish());

    // The disks are slow enough for a comparison to do harm.
    let client = Client::start(&cluster.admin(), &cluster.endpoints(3), LIMITS);
    evict();
    let status = must(&mut cluster.imgbuild(&["status", "--compare-data"], 3));
    assert!(!status.contains("not compared"), "{status}");
    match client.try_finish() {
        Ok(report) => assert!(report.longest_pause > Duration::from_secs(5), "{report:?}"),
        Err(failure) => eprintln!("with --compare-data: {failure}"),
    }
}
