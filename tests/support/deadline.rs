//! Time limits that a busy host extends, so that they catch a hang without needing a quiet machine.

use std::time::{Duration, Instant};

/// Even on an overloaded host, a hang must be reported in the end.
const MAX_SLOWDOWN: f64 = 4.0;

#[derive(Clone, Copy, Debug)]
pub struct Deadline {
    started: Instant,
    limit: Duration,
    max_slowdown: f64,
}

impl Deadline {
    /// `limit` is what the wait may take on a host with a processor for each task.
    pub fn after(limit: Duration) -> Self {
        Self {
            max_slowdown: MAX_SLOWDOWN,
            ..Self::exactly(limit)
        }
    }

    /// For a limit that the product promises, such as the length of an outage.
    pub fn exactly(limit: Duration) -> Self {
        Self {
            started: Instant::now(),
            limit,
            max_slowdown: 1.0,
        }
    }

    pub fn after_secs(seconds: u64) -> Self {
        Self::after(Duration::from_secs(seconds))
    }

    pub fn has_passed(self) -> bool {
        let elapsed = self.started.elapsed();
        let extend = || {
            self.limit
                .mul_f64(read_slowdown().clamp(1.0, self.max_slowdown))
        };
        elapsed > self.limit && elapsed > extend()
    }
}

/// Returns the number of tasks for each processor. It is the highest of the kernel's three averages, because a wait
/// has also lost time to a load that has just ended.
fn read_slowdown() -> f64 {
    let averages = fs_err::read_to_string("/proc/loadavg").unwrap();
    let averages = averages.split(' ').take(3).map(|it| it.parse().unwrap());
    let processors = std::thread::available_parallelism().unwrap().get();
    let processors = f64::from(u32::try_from(processors).unwrap());
    averages.fold(0.0, f64::max) / processors
}
