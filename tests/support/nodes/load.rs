//! A client that overwrites a few keys at a given rate. Like most clients, it does not compact.

use crate::support::nodes::containers::eventually;
use imgbuild_operate::api::{ApiError, Credentials, Endpoint, EtcdClient};
use std::path::Path;
use std::time::{Duration, Instant};

pub const KB: usize = 1000;
pub const MB: usize = 1000 * KB;

const PREFIX: &str = "load/";
const KEYS: usize = 32;
const MAX_BATCH: usize = 640 * KB;
const COMPACTION_INTERVAL: usize = 4 * MB;

pub struct Load {
    client: EtcdClient,
    member: Endpoint,
    /// Counts the batches. Each value begins with the number of its batch.
    batches: usize,
    /// The number of each key's last acknowledged write.
    acknowledged: [Option<usize>; KEYS],
    /// Bytes since the last compaction, if this client compacts.
    history: Option<usize>,
    /// The number of keys that `exceed_quota` has added.
    added: usize,
    /// How often `write_steadily` was refused because of the quota.
    pub refusals: usize,
}

impl Load {
    pub fn new(admin: &Path, endpoint: &str) -> Self {
        Self {
            client: EtcdClient::new(&Credentials::read(admin).unwrap()).unwrap(),
            member: endpoint.parse().unwrap(),
            batches: 0,
            acknowledged: [None; KEYS],
            history: None,
            added: 0,
            refusals: 0,
        }
    }

    /// Keeps the database small from now on, for tests in which etcd's log must fill the disk.
    pub fn start_compacting(&mut self) {
        self.history = Some(0);
    }

    pub fn connect_to(&mut self, endpoint: &str) {
        self.member = endpoint.parse().unwrap();
    }

    /// Writes values of `size` to several keys at once: an emulated node is much slower with one.
    fn write_batch(&mut self, size: usize) -> Result<(), ApiError> {
        self.batches += 1;
        let value = format!("{} {}", self.batches, "x".repeat(size));
        let put = |key| {
            self.client
                .put(&self.member, &format!("{PREFIX}{key}"), &value)
        };
        let answers: Vec<_> = std::thread::scope(|scope| {
            let keys = 0..batch_bytes(size) / size;
            let writers: Vec<_> = keys.map(|key| scope.spawn(move || put(key))).collect();
            writers.into_iter().map(|it| it.join().unwrap()).collect()
        });
        for (answer, acknowledged) in answers.iter().zip(&mut self.acknowledged) {
            if answer.is_ok() {
                *acknowledged = Some(self.batches);
            }
        }
        answers.into_iter().collect::<Result<(), _>>()?;
        self.history = self.history.map(|bytes| bytes + batch_bytes(size));
        if self.history >= Some(COMPACTION_INTERVAL) {
            let revision = self.client.catch_up(&self.member)?;
            match self.client.compact(&self.member, revision) {
                Err(error) if !error.reason().contains("compacted") => return Err(error),
                _ => self.history = Some(0),
            }
        }
        Ok(())
    }

    /// Writes `total` bytes, at most `rate` in a second, with each of `sizes` in turn. After an
    /// error, such as an election on a busy host, it checks the data and continues.
    #[track_caller]
    pub fn write_steadily(&mut self, total: usize, rate: usize, sizes: &[usize]) {
        let (started, mut pace, mut written) = (Instant::now(), Pace::new(rate), 0);
        let mut last_success = started;
        for &size in sizes.iter().cycle() {
            if written >= total {
                break;
            }
            pace.wait(batch_bytes(size));
            match self.write_batch(size) {
                Ok(()) => (written, last_success) = (written + batch_bytes(size), Instant::now()),
                Err(error) => {
                    eprintln!("after {} MB: {}", written / MB, error.reason());
                    assert!(
                        last_success.elapsed().as_secs() < 300,
                        "writes have stopped"
                    );
                    if error.is_no_space() {
                        self.refusals += 1;
                        std::thread::sleep(Duration::from_secs(2));
                    }
                    self.assert_kept();
                }
            }
        }
        eprintln!("wrote {} MB in {:.0?}", written / MB, started.elapsed());
    }

    /// Writes values of `size` as fast as possible, until one fails. That must be within `limit` bytes.
    #[track_caller]
    pub fn write_until_failure(&mut self, limit: usize, size: usize) {
        let batch = batch_bytes(size);
        let count = (0..limit / batch).position(|_| self.write_batch(size).is_err());
        let count = count.expect("no write has failed");
        eprintln!("a write failed after {} MB", count * batch / MB);
    }

    /// Adds keys with values of `size` until etcd refuses one because of its quota.
    #[track_caller]
    pub fn exceed_quota(&mut self, rate: usize, size: usize) {
        let (mut pace, value) = (Pace::new(rate), "x".repeat(size));
        loop {
            self.added += 1;
            let number = self.added;
            pace.wait(value.len());
            let put = || {
                self.client
                    .put(&self.member, &format!("data/{number}"), &value)
            };
            let is_full = eventually("an answer to a write", || match put() {
                Err(error) if !error.is_no_space() => Err(error.reason()),
                answer => Ok(answer.is_err()),
            });
            if is_full {
                return;
            }
        }
    }

    /// Overwrites keys until a small quota is full of their history, and goes on until etcd accepts writes again.
    #[track_caller]
    pub fn fill_with_history(&mut self) {
        let before = self.refusals;
        // One burst may end in a timeout instead, or be compacted in time.
        eventually("a refused write", || {
            self.write_steadily(30 * MB, 100 * MB, &[100 * KB]);
            (self.refusals > before).then_some(()).ok_or(String::new())
        });
        eprintln!("writes were refused for {} s", (self.refusals - before) * 2);
    }

    /// Waits until the member serves reads, and asserts that it has every acknowledged write.
    #[track_caller]
    pub fn assert_kept(&self) {
        let values = eventually("a read", || {
            let values = self.client.get_prefix(&self.member, PREFIX);
            values.map_err(|error| error.reason())
        });
        for (key, acknowledged) in self.acknowledged.iter().enumerate() {
            let value = values.get(&key.to_string());
            let stored = value.map(|value| value.split_once(' ').unwrap().0.parse().unwrap());
            assert!(stored >= *acknowledged, "{stored:?} < {acknowledged:?}");
        }
    }
}

fn batch_bytes(size: usize) -> usize {
    (MAX_BATCH / size).clamp(1, KEYS) * size
}

/// Limits a rate, without making up for a pause.
pub struct Pace {
    bytes_per_second: u32,
    due: Instant,
}

impl Pace {
    pub fn new(rate: usize) -> Self {
        Self {
            bytes_per_second: rate.try_into().unwrap(),
            due: Instant::now(),
        }
    }

    pub fn wait(&mut self, bytes: usize) {
        let now = Instant::now();
        std::thread::sleep(self.due.saturating_duration_since(now));
        self.due = self.due.max(now) + Duration::from_secs(bytes as u64) / self.bytes_per_second;
    }
}
