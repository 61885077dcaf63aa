//! Measures the nodes' disks and memory under steady writes.

use crate::support::must;
use crate::support::nodes::containers::Containers;
use crate::support::nodes::load::{MB, Pace};
use std::time::{Duration, Instant};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// Enough for a failover on a busy host.
const MAX_OUTAGE: Duration = Duration::from_mins(5);

/// In bytes.
#[derive(Clone, Copy, Default)]
pub(super) struct Usage {
    /// All of /var.
    pub disk: usize,
    /// Of all processes and files in RAM, without the kernel and its cache of files.
    pub memory: usize,
}

impl Usage {
    fn measure(nodes: &Containers, node: &str) -> Self {
        let read = |script| must(&mut nodes.shell(node, script));
        let measure_used = |path: &str| {
            let script = format!("echo $(($(stat -f -c '(%b - %f) * %S' {path})))");
            let used = must(&mut nodes.shell(node, &script));
            used.trim().parse::<usize>().unwrap()
        };
        // Processes can end before they are read.
        let maps = read("cat /proc/[0-9]*/smaps_rollup || :");
        let processes = maps.lines().filter_map(|line| {
            let size = line
                .strip_prefix("Pss_Anon:")
                .or_else(|| line.strip_prefix("Pss_Shmem:"))?;
            Some(size.trim_end_matches("kB").trim().parse::<usize>().unwrap() * 1024)
        });
        let processes: usize = processes.sum();
        assert!(processes > 10 * MB, "{maps}");
        Self {
            disk: measure_used("/var"),
            memory: processes + measure_used("/") + measure_used("/run"),
        }
    }

    pub(super) fn max(self, other: Self) -> Self {
        Self {
            disk: self.disk.max(other.disk),
            memory: self.memory.max(other.memory),
        }
    }

    #[track_caller]
    pub(super) fn assert_within(self, limit: Self) {
        assert!(self.disk <= limit.disk, "{} MB of disk", self.disk / MB);
        let memory = self.memory / MB;
        assert!(self.memory <= limit.memory, "{memory} MB of memory");
    }
}

/// A stretch of steady writes.
pub(super) struct Phase {
    bytes: usize,
    /// Achieved, in bytes per second.
    pub rate: usize,
    /// The most that any node used.
    pub peak: Usage,
}

impl Phase {
    /// Calls `write`, which returns the size of what it wrote, until there are `total` bytes.
    #[track_caller]
    pub(super) fn run(
        nodes: &Containers,
        running: &[&str],
        total: usize,
        max_rate: usize,
        mut write: impl FnMut() -> Result<usize, String>,
    ) -> Self {
        let started = Instant::now();
        let (mut last_success, mut last_sample) = (started, started);
        let (mut pace, mut bytes, mut peak) = (Pace::new(max_rate), 0, Usage::default());
        while bytes < total {
            match write() {
                Ok(size) => {
                    (bytes, last_success) = (bytes + size, Instant::now());
                    pace.wait(size);
                }
                Err(error) => {
                    assert!(last_success.elapsed() < MAX_OUTAGE, "no writes: {error}");
                    std::thread::sleep(Duration::from_secs(1));
                }
            }
            if bytes >= total || last_sample.elapsed() > SAMPLE_INTERVAL {
                let samples = running.iter().map(|node| Usage::measure(nodes, node));
                (peak, last_sample) = (samples.fold(peak, Usage::max), Instant::now());
            }
        }
        let seconds = usize::try_from(started.elapsed().as_secs()).unwrap();
        eprintln!(
            "{} nodes took {} MB in {seconds} s, with at most {} MB of disk and {} MB of memory each",
            running.len(),
            bytes / MB,
            peak.disk / MB,
            peak.memory / MB,
        );
        Self {
            bytes,
            rate: bytes / seconds,
            peak,
        }
    }

    /// Asserts that the nodes have grown by only a small part of this phase's writes. Histories grow with the rate, so
    /// this phase must not have been faster than the earlier ones.
    #[track_caller]
    pub(super) fn assert_level_with(&self, earlier: Usage) {
        let noise = (self.bytes / 4).min(150 * MB);
        self.peak.assert_within(Usage {
            disk: earlier.disk + noise,
            memory: earlier.memory + noise,
        });
    }
}
