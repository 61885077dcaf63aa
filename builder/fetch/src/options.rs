use std::time::Duration;

#[derive(Clone, Debug)]
pub struct FetchOptions {
    /// How many files at once; at least one.
    pub jobs: usize,
    /// Whether to leave the network alone: only local places are read then.
    pub offline: bool,
    /// How long a connection may take to come about.
    pub connect_timeout: Duration,
    /// How long nothing may come on one: neither a response's head nor more of its body.
    pub stall_timeout: Duration,
    /// How many bytes a second must come at least, on the average of `stall_timeout`: a server
    /// that sends a byte now and then is as good as silent.
    pub slowest: u64,
    /// How many rounds over the places follow the first.
    pub retries: usize,
    /// The pause before the second round; it doubles with each.
    pub pause: Duration,
    /// How long to wait for a server that limits requests, counted from the last one that it served.
    pub patience: Duration,
    /// The `User-Agent` header.
    pub user_agent: String,
}

impl FetchOptions {
    /// How many bytes `stall_timeout` must bring at least.
    pub(crate) fn least_in_a_window(&self) -> u64 {
        let millis = u64::try_from(self.stall_timeout.as_millis()).unwrap_or(u64::MAX);
        self.slowest.saturating_mul(millis) / 1000
    }
}

impl Default for FetchOptions {
    /// 1 KiB/s is a third of what an analogue modem brings.
    fn default() -> Self {
        Self {
            jobs: 8,
            offline: false,
            connect_timeout: Duration::from_secs(15),
            stall_timeout: Duration::from_secs(30),
            slowest: 1 << 10,
            retries: 3,
            pause: Duration::from_secs(1),
            patience: Duration::from_secs(600),
            user_agent: concat!("imgbuild/", env!("CARGO_PKG_VERSION")).to_owned(),
        }
    }
}
