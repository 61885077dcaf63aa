//! Somebody who writes to a cluster all the time, and remembers what was acknowledged.

use crate::support::must;
use crate::support::nodes::namespaces::Machines;
use crate::support::vm::cluster::base64;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// How long the cluster may take no write: a leader's last moment, an election, and a request that was
/// under way to a member that restarts.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// How long it rests after each write.
const PAUSE: Duration = Duration::from_millis(200);

/// Writes until it is told to end.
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
    /// Puts `PREFIX0`, `PREFIX1` and so on, one after the other, through whichever of the nodes takes it.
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
                // A curl call takes its data from a file, so that it can be made again.
                let file = tempfile::NamedTempFile::new().unwrap();
                fs_err::write(file.path(), body).unwrap();
                let taken = puts.iter_mut().any(|put| {
                    let mut once = Command::new(put.get_program());
                    once.args(put.get_args());
                    once.args(["--max-time", "6", "--data"]);
                    once.arg(format!("@{}", file.path().display()));
                    once.output().unwrap().status.success()
                });
                // The nodes have other work, too.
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
    /// Every acknowledged key is there, and the cluster never took long over one.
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
