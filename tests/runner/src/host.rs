//! Measures whether the host could do more.

use crate::Result;
use std::time::{Duration, Instant};

/// Long enough that a new job has begun to work, and that a short sleep does not count.
const WINDOW: Duration = Duration::from_secs(4);
/// The unit of /proc/stat, `USER_HZ`.
const TICK: Duration = Duration::from_millis(10);
/// The memory that a new job may need: a cluster in QEMU, or a compiler.
const JOB_MEMORY_KIB: u64 = 3 << 20;

pub(crate) fn count_processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// The processors' idle time at a certain moment.
pub(crate) struct IdleSample {
    taken: Instant,
    idle: Duration,
}

impl IdleSample {
    pub(crate) fn take() -> Result<Self> {
        let stat = fs_err::read_to_string("/proc/stat")?;
        let fields = stat.split_whitespace().skip(1).take(4).map(str::parse);
        let ticks: Vec<u64> = fields.collect::<std::result::Result<_, _>>()?;
        let [_user, _nice, _system, idle] = ticks[..] else {
            return Err("/proc/stat has an unknown format".into());
        };
        Ok(Self {
            taken: Instant::now(),
            idle: Duration::from_nanos_u128(TICK.as_nanos() * u128::from(idle)),
        })
    }

    /// Whether a quarter of a processor has been idle for a while, and memory is left. Each answer begins a new window.
    pub(crate) fn finds_capacity(&mut self) -> Result<bool> {
        let elapsed = self.taken.elapsed();
        if elapsed < WINDOW {
            return Ok(false);
        }
        let earlier = std::mem::replace(self, Self::take()?);
        let idle = self.idle.saturating_sub(earlier.idle);
        Ok(idle > elapsed / 4 && read_available_kib()? > JOB_MEMORY_KIB)
    }
}

fn read_available_kib() -> Result<u64> {
    let memory = fs_err::read_to_string("/proc/meminfo")?;
    let mut words = memory.split_whitespace();
    words.find(|word| *word == "MemAvailable:");
    Ok(words.next().unwrap_or_default().parse()?)
}
