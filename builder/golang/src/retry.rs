//! Repeats a `go` command whose downloads failed, since `go` never retries (golang/go issue 28194).
//! Each run continues with the module cache of the previous one.

use crate::download_progress::{count_files, download_cache_dir};
use crate::stall::StallTimeout;
use imgbuild_base::{AnyError, Failure, credentials};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// Parts of Go's messages for a transfer that may succeed next time. `go` has no exit code for them.
const TRANSIENT: [&str; 11] = [
    "unexpected EOF",
    ": EOF",
    "connection reset",
    "broken pipe",
    "stream error",
    "http2: ",
    "transport connection broken",
    "server closed idle connection",
    "i/o timeout",
    "TLS handshake timeout",
    "not a valid zip file",
];
/// Statuses that are worth a retry, as they follow a URL.
const STATUSES: [&str; 5] = [": 429 ", ": 500 ", ": 502 ", ": 503 ", ": 504 "];
/// Parts of its messages for a server that cannot be reached at all.
const UNREACHABLE: [&str; 2] = ["dial tcp", "proxyconnect tcp"];

/// The values of GOPROXY that were silent. One run of imgbuild starts many `go` commands.
static SILENT: Mutex<BTreeSet<Option<OsString>>> = Mutex::new(BTreeSet::new());

/// Limits that count only the runs since a file last arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RetryPolicy {
    pub(crate) stall: StallTimeout,
    pub(crate) max_stalls: u32,
    pub(crate) max_failures: u32,
    /// Doubles with each failure.
    pub(crate) pause: Duration,
}

/// The reason why the downloads of a command did not finish.
#[derive(Debug)]
pub(crate) enum DownloadFailure {
    Silent(Duration),
    /// A line of `go`'s output.
    Broken(String),
}

impl RetryPolicy {
    /// A proxy may have to fetch an uncached module first, so the timeout is long.
    pub(crate) const MODULE_PROXY: Self = Self {
        stall: StallTimeout {
            silence: Duration::from_secs(50),
        },
        max_stalls: 2,
        max_failures: 5,
        pause: Duration::from_secs(1),
    };

    /// Runs a command that downloads into the module cache under `home`. Its output has no
    /// network errors, but may have others.
    pub(crate) fn run(
        self,
        command: &mut Command,
        home: &Path,
    ) -> io::Result<Result<Output, DownloadFailure>> {
        let silent_proxies = || SILENT.lock().unwrap_or_else(PoisonError::into_inner);
        let silent = DownloadFailure::Silent(self.stall.silence * self.max_stalls);
        let proxy = command.get_envs().find(|(name, _)| *name == "GOPROXY");
        let proxy = proxy.and_then(|(_, value)| value).map(ToOwned::to_owned);
        if silent_proxies().contains(&proxy) {
            return Ok(Err(silent));
        }
        let (mut files, mut stalls, mut failures) = (0, 0, 0);
        loop {
            // Git's objects arrive next to the downloads.
            let broken = match self.stall.run(command, &home.join("mod/cache"))? {
                None => None,
                Some(output) => match find_network_error(&output) {
                    None => return Ok(Ok(output)),
                    line => line,
                },
            };
            let arrived = count_files(&download_cache_dir(home), &["zip", "mod", "info"]);
            if arrived > files {
                (files, stalls, failures) = (arrived, 0, 0);
            }
            let Some(line) = broken else {
                stalls += 1;
                if stalls == self.max_stalls {
                    silent_proxies().insert(proxy);
                    return Ok(Err(silent));
                }
                continue;
            };
            // A machine without a network should not wait long.
            let is_unreachable = UNREACHABLE.iter().any(|sign| line.contains(sign));
            let limit = if is_unreachable { 2 } else { self.max_failures };
            if failures + 1 >= limit {
                return Ok(Err(DownloadFailure::Broken(line)));
            }
            std::thread::sleep(self.pause * (1 << failures));
            failures += 1;
        }
    }
}

/// Returns the first line about a failed transfer. `go list -e` reports one with exit code 0.
fn find_network_error(output: &Output) -> Option<String> {
    let text = [&output.stderr[..], b"\n", &output.stdout].concat();
    let text = String::from_utf8_lossy(&text);
    let line = text.lines().find(|line| {
        let has = |signs: &[&str]| signs.iter().any(|sign| line.contains(sign));
        // A go.mod can have an "unexpected EOF in string".
        has(&TRANSIENT) && !has(&["EOF in "])
            || has(&UNREACHABLE)
            || has(&["://"]) && has(&STATUSES)
    })?;
    let field = line
        .split_once("\": ")
        .filter(|_| line.trim_start().starts_with('"'));
    let message = field.and_then(|(_, json)| serde_json::from_str(json.trim_end_matches(',')).ok());
    Some(message.unwrap_or_else(|| line.trim().to_owned()))
}

impl DownloadFailure {
    pub(crate) fn into_error(self) -> AnyError {
        let text = match self {
            Self::Silent(time) => format!("go received no data for {} s", time.as_secs()),
            Self::Broken(line) => format!("go cannot download: {}", credentials::hide(&line)),
        };
        Failure::Fetch.error(text).hint(
            "check the network, and that the proxy from `go env GOPROXY` is reachable; then run the \
             command again (finished downloads are kept)",
        )
    }
}
