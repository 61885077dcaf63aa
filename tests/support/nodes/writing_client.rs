//! A client that writes to a cluster continuously and records which writes were acknowledged.

use crate::support::must;
use crate::support::nodes::namespaces::Machines;
use crate::support::vm::cluster::base64;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Longest acceptable gap between writes. It allows for a leader shutting down, an election, and a
/// request in flight to a restarting member.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// Delay after each write.
const PAUSE: Duration = Duration::from_millis(200);

/// A background client that writes until it is stopped.
pub struct Writer {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Written>,
}

#[derive(Debug, Default)]
pub struct Written {
    prefix: &'static str,
    keys: u32,
    took: Duration,
    longest_pause: Duration,
}

impl Writer {
    /// Starts writing `PREFIX0`, `PREFIX1` and so on, each through the first node that accepts it.
    pub fn start(nodes: &Machines, numbers: &[usize], prefix: &'static str) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = Arc::clone(&stop);
        let admin = nodes.admin();
        let mut puts: Vec<Command> = numbers
            .iter()
            .map(|number| nodes.curl(*number, &admin, "/v3/kv/put"))
            .collect();
        let thread = std::thread::spawn(move || {
            let begun = Instant::now();
            let mut written = Written {
                prefix,
                ..Written::default()
            };
            let mut last = begun;
            while !stopped.load(Ordering::Relaxed) {
                let key = base64(&format!("{prefix}{}", written.keys));
                let body = format!(r#"{{"key":"{key}","value":"{key}"}}"#);
                // Pass the data in a file so that the curl call can be repeated.
                let file = tempfile::NamedTempFile::new().unwrap();
                fs_err::write(file.path(), body).unwrap();
                let taken = puts.iter_mut().any(|put| {
                    let mut once = Command::new(put.get_program());
                    once.args(put.get_args());
                    once.args(["--max-time", "6", "--data"]);
                    once.arg(format!("@{}", file.path().display()));
                    once.output().unwrap().status.success()
                });
                // Leave the nodes time for other work.
                std::thread::sleep(PAUSE);
                if taken {
                    written.keys += 1;
                    written.longest_pause = written.longest_pause.max(last.elapsed());
                    last = Instant::now();
                }
            }
            written.took = begun.elapsed();
            written
        });
        Self { stop, thread }
    }

    pub fn end(self) -> Written {
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap()
    }
}

impl Written {
    /// Asserts that every acknowledged key exists and that writes never stalled for long.
    #[track_caller]
    pub fn assert_kept(&self, nodes: &Machines) {
        eprintln!("{self:?}");
        assert!(self.keys > 20, "{self:?}");
        assert!(self.longest_pause < LONGEST_PAUSE, "{self:?}");
        let words = format!("etcdctl get --prefix --keys-only {}", self.prefix);
        let keys = must(&mut nodes.imgbuild(&words));
        let keys = keys.lines().filter(|line| !line.is_empty()).count();
        assert!(keys >= self.keys as usize, "{self:?}: {keys}");
    }
}
