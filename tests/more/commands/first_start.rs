//! The scripts that the unit runs before etcd. After a power cut at any fsync of etcd's first start, the guard
//! must make the next start succeed. It must not touch an initialized member.

use crate::limits;
use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::assert_says;
use crate::support::servers::port::free_port;
use crate::support::{etcd_binaries, must, repository, run, scratch};
use imgbuild_cluster::first_start::PRESTART;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

/// A single-member cluster in a directory.
struct Member<'a> {
    dir: &'a Path,
    client: u16,
    peer: u16,
}

impl<'a> Member<'a> {
    fn new(dir: &'a Path) -> Self {
        let (client, peer) = (free_port(), free_port());
        Self { dir, client, peer }
    }

    /// Adds etcd's arguments to `program`, which is etcd or a wrapper, and redirects its log to a
    /// file.
    fn etcd(&self, mut program: Command) -> Command {
        let (client, peer) = (
            format!("http://127.0.0.1:{}", self.client),
            format!("http://127.0.0.1:{}", self.peer),
        );
        let log = fs_err::File::create(self.dir.join("log")).unwrap();
        program
            .arg(format!("--data-dir={}", self.dir.join("data").display()))
            .arg(format!("--listen-client-urls={client}"))
            .arg(format!("--advertise-client-urls={client}"))
            .arg(format!("--listen-peer-urls={peer}"))
            .arg(format!("--initial-advertise-peer-urls={peer}"))
            .arg(format!("--initial-cluster=default={peer}"))
            .args(["--heartbeat-interval=20", "--election-timeout=200"])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log.into_parts().0);
        program
    }

    /// Runs the first start and kills etcd during its `nth` fsync. Returns false if etcd became
    /// healthy before that.
    fn first_start(&self, nth: u32) -> bool {
        let mut traced = Command::new("strace");
        traced
            .args(["-f", "-qq", "-o", "/dev/null", "--trace=fsync,fdatasync"])
            .arg(format!("--inject=fsync,fdatasync:signal=KILL:when={nth}"))
            .arg(etcd_binaries().join("etcd"))
            .process_group(0);
        let mut child = self.etcd(traced).spawn().unwrap();
        let deadline = Deadline::after_secs(60);
        let ended = loop {
            if child.try_wait().unwrap().is_some() {
                break true;
            }
            // Once etcd is healthy, further syncs are not part of the first start.
            if deadline.has_passed() || self.is_healthy() {
                break false;
            }
            std::thread::sleep(Duration::from_millis(20));
        };
        if !ended {
            // Killing only the tracer would leave etcd running.
            must(Command::new("kill").args(["-KILL", "--", &format!("-{}", child.id())]));
            child.wait().unwrap();
        }
        assert!(!deadline.has_passed(), "etcd hangs: {}", self.log());
        ended
    }

    /// Runs the script that the unit runs before etcd, and returns its output.
    fn guard(&self) -> String {
        let guard = repository().join("overlays/etcd/unborn");
        let data = self.dir.join("data");
        let log = data.join("member/wal");
        must(Command::new("sh").args([guard, data, log]))
    }

    #[track_caller]
    fn start(&self) -> Running {
        let mut running = Running(
            self.etcd(Command::new(etcd_binaries().join("etcd")))
                .spawn()
                .unwrap(),
        );
        let deadline = Deadline::after_secs(60);
        while !self.is_healthy() {
            let ended = running.0.try_wait().unwrap();
            let waiting = ended.is_none() && !deadline.has_passed();
            assert!(waiting, "not healthy: {}", self.log());
            std::thread::sleep(Duration::from_millis(50));
        }
        running
    }

    fn ctl(&self, words: &[&str]) -> Command {
        let mut ctl = Command::new(etcd_binaries().join("etcdctl"));
        ctl.arg(format!("--endpoints=http://127.0.0.1:{}", self.client))
            .args(["--dial-timeout=1s", "--command-timeout=2s"])
            .args(words);
        ctl
    }

    fn is_healthy(&self) -> bool {
        run(&mut self.ctl(&["endpoint", "health"])).status.success()
    }

    fn log(&self) -> String {
        fs_err::read_to_string(self.dir.join("log")).unwrap()
    }
}

/// A running etcd. Dropping it simulates a power cut.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn recovers_from_a_power_cut_during_the_first_start() {
    let mut anew = Vec::new();
    for nth in 1.. {
        assert!(nth < 40, "etcd waits for the disk all the time");
        let dir = scratch();
        let member = Member::new(dir.path());
        if !member.first_start(nth) {
            break;
        }
        if member.guard().contains("starting from scratch") {
            anew.push(nth);
        }
        drop(member.start());
    }
    // The runs must include both states that need the guard and states that don't.
    assert!(!anew.is_empty() && !anew.contains(&1), "{anew:?}");
}

#[test]
fn each_step_before_etcd_can_keep_it_from_starting() {
    let node = limits::member("", 200, 210);
    node.sh("chmod 755 /usr/local/lib/imgbuild/etcd-founding");
    let prestart = || {
        node.script(&format!(
            "sh /{PRESTART} /var/lib/etcd /var/lib/etcd/member/wal"
        ))
    };
    must(&mut prestart());
    assert_says(&node.sh("cat /run/imgbuild-etcd/environment"), &["QUOTA"]);

    // In the reverse order of the steps, because each fault stays.
    let record = "echo /var/gone /var/gone/wal >/var/lib/imgbuild/etcd-location";
    for (fault, error) in [
        ("rm /usr/local/lib/imgbuild/*-founding", "etcd-founding"),
        ("rm /usr/local/lib/imgbuild/*.conf", "etcd-limits.conf"),
        ("touch /var/lib/etcd/.incomplete", "is incomplete"),
        (record, "is missing"),
    ] {
        node.sh(fault);
        let output = run(&mut prestart());
        assert!(!output.status.success(), "{fault}");
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(printed.lines().count(), 1, "{printed}");
        assert_says(&printed, &[error]);
    }
}

#[test]
fn guard_leaves_an_initialized_member_alone() {
    let dir = scratch();
    let member = Member::new(dir.path());
    assert_eq!(member.guard(), "", "there is nothing yet");
    let running = member.start();
    must(&mut member.ctl(&["put", "key", "kept"]));
    drop(running);
    assert_eq!(member.guard(), "");
    let running = member.start();
    let value = must(&mut member.ctl(&["get", "key", "--print-value-only"]));
    assert_eq!(value.trim(), "kept");
    drop(running);

    // The guard doesn't touch a log that it cannot parse.
    let log = dir
        .path()
        .join("data/member/wal/0000000000000000-0000000000000000.wal");
    let zeros = vec![0; 4096];
    for content in [&b""[..], b"no log", &zeros] {
        fs_err::write(&log, content).unwrap();
        assert_eq!(member.guard(), "");
        assert!(log.exists());
    }
}
