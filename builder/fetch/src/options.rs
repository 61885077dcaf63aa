use crate::registry_paths::RegistryPaths;
use std::time::Duration;

#[derive(Clone, Debug)]
pub struct FetchOptions {
    /// Maximum number of concurrent downloads, at least one.
    pub jobs: usize,
    /// Whether to disable network access and only read local locations.
    pub offline: bool,
    /// Timeout for establishing a connection.
    pub connect_timeout: Duration,
    /// Maximum time to wait for response headers or the next part of the body.
    pub stall_timeout: Duration,
    /// Minimum transfer rate in bytes per second, averaged over `stall_timeout`. A server that only
    /// sends an occasional byte is effectively stalled.
    pub slowest: u64,
    /// Number of additional rounds over the locations after the first, besides those during an outage.
    pub retries: usize,
    /// Delay before the second round. It doubles with each round.
    pub pause: Duration,
    /// Maximum time to wait for a throttling server, measured from the last request that it served.
    pub patience: Duration,
    /// Maximum time to wait for a server that is silent or fails every request.
    pub outage: Duration,
    /// The `User-Agent` header.
    pub user_agent: String,
    pub registries: RegistryPaths,
}

impl FetchOptions {
    /// Returns the minimum number of bytes that must arrive per `stall_timeout`.
    pub(crate) fn min_bytes_per_window(&self) -> u64 {
        let millis = u64::try_from(self.stall_timeout.as_millis()).unwrap_or(u64::MAX);
        self.slowest.saturating_mul(millis) / 1000
    }
}

impl Default for FetchOptions {
    /// The minimum rate of 1 KiB/s is a third of the speed of a dial-up modem.
    fn default() -> Self {
        Self {
            jobs: 8,
            offline: false,
            connect_timeout: Duration::from_secs(15),
            stall_timeout: Duration::from_secs(30),
            slowest: 1 << 10,
            retries: 3,
            pause: Duration::from_secs(1),
            patience: Duration::from_mins(10),
            outage: Duration::from_mins(1),
            user_agent: concat!("imgbuild/", env!("CARGO_PKG_VERSION")).to_owned(),
            registries: RegistryPaths::new(|name| std::env::var_os(name)),
        }
    }
}
