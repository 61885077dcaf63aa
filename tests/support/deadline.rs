//! Time limits that a busy host extends, so that they catch a hang without needing a quiet machine.

use std::time::{Duration, Instant};

/// Even on an overloaded host, a hang must be reported in the end.
const MAX_SLOWDOWN: f64 = 4.0;

#[derive(Clone, Copy, Debug)]
pub struct Deadline {
    started: Instant,
    limit: Duration,
}

impl Deadline {
    /// `limit` is what the wait may take on a host with a processor for each task.
    pub fn after(limit: Duration) -> Self {
        let started = Instant::now();
        Self { started, limit }
    }

    pub fn after_secs(seconds: u64) -> Self {
        Self::after(Duration::from_secs(seconds))
    }

    pub fn has_passed(self) -> bool {
        let elapsed = self.started.elapsed();
        elapsed > self.limit && elapsed > self.limit.mul_f64(read_slowdown())
    }
}

/// Returns the number of tasks for each processor. It is the highest of the kernel's three averages, because a wait
/// has also lost time to a load that has just ended.
fn read_slowdown() -> f64 {
    let averages = fs_err::read_to_string("/proc/loadavg").unwrap();
    let averages = averages.split(' ').take(3).map(|it| it.parse().unwrap());
    let processors = std::thread::available_parallelism().unwrap().get();
    let processors = f64::from(u32::try_from(processors).unwrap());
    (averages.fold(0.0, f64::max) / processors).clamp(1.0, MAX_SLOWDOWN)
}
