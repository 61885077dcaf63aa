//! A stand-in for Debian's snapshot archive.

use super::debian_archive::now;
use super::http::{Route, Server, decode};
use crate::support::tool;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

pub struct Snapshot {
    server: Server,
    state: Arc<Mutex<State>>,
}

struct State {
    dir: PathBuf,
    /// The time of the only import, in the form `20260401T083000Z`.
    imported: String,
    /// Files by their SHA-1.
    files: BTreeMap<String, PathBuf>,
    limit: Option<RateLimit>,
    refused: usize,
}

struct RateLimit {
    requests: usize,
    block: Duration,
    served: usize,
    blocked_until: Instant,
}

impl Snapshot {
    /// Serves `dir/debian` and `dir/debian-security` as if they were imported a minute ago. That is after
    /// their releases were signed, as with the real archive.
    pub fn start(dir: &Path) -> Self {
        let at = format!("@{}", now() - 60);
        let state = Arc::new(Mutex::new(State {
            dir: dir.to_owned(),
            imported: tool("date", &["-u", "-d", &at, "+%Y%m%dT%H%M%SZ"])
                .trim()
                .to_owned(),
            files: BTreeMap::new(),
            limit: None,
            refused: 0,
        }));
        let shared = Arc::clone(&state);
        let server = Server::routed(move |path| shared.lock().unwrap().route(&decode(path)));
        Self { server, state }
    }

    pub fn url(&self) -> String {
        self.server.url("archive")
    }

    /// Makes imgbuild use this server instead of Debian's.
    pub fn add_to<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command.env("IMGBUILD_SNAPSHOT_ARCHIVE", self.url())
    }

    /// Moves the import to just after `time`, which has the form `20260401T083000Z`.
    pub fn import_after(&self, time: &str) {
        self.state.lock().unwrap().imported = time.to_owned();
    }

    /// Rejects all requests for `seconds` after every `requests` requests.
    pub fn limit(&self, requests: usize, seconds: u64) {
        self.state.lock().unwrap().limit = Some(RateLimit {
            requests,
            block: Duration::from_secs(seconds),
            served: 0,
            blocked_until: Instant::now(),
        });
    }

    pub fn asked(&self) -> Vec<String> {
        self.server.asked()
    }

    /// Returns the number of requests that were answered with 429.
    pub fn refused(&self) -> usize {
        self.state.lock().unwrap().refused
    }
}

impl State {
    fn route(&mut self, path: &str) -> Route {
        // The real archive is behind Varnish, which answers 429 with Retry-After: see apt's commit
        // 7b9dea5a7, "http: use Retry-After HTTP header to optimize retries". The real limits are
        // not published.
        if let Some(seconds) = self.limit.as_mut().and_then(RateLimit::refuses) {
            self.refused += 1;
            return Route::page(429, &[("Retry-After", &seconds.to_string())]);
        }
        let found = match path.splitn(4, '/').collect::<Vec<_>>()[..] {
            ["archive", archive, time, file] => self.redirect(archive, time, file),
            ["file", sha1, ..] => self.files.get(sha1).cloned().map(Route::File),
            _ => None,
        };
        found.unwrap_or_else(|| Route::page(404, &[]))
    }

    /// Resolves a timestamp to the latest import before it, or 404 if there is none (`dir` in the
    /// archive controller of Debian's snapshot service). A file request gets a 302 to its SHA-1,
    /// without a host (see the trace in debuerreotype's pull request 176).
    fn redirect(&mut self, archive: &str, time: &str, path: &str) -> Option<Route> {
        let file = self.dir.join(archive).join(path);
        if time.len() != self.imported.len() || time <= self.imported.as_str() || !file.is_file() {
            return None;
        }
        let sha1 = tool("sha1sum", &[file.to_str().unwrap()])[..40].to_owned();
        let location = format!("/file/{sha1}/{}", file.file_name()?.display());
        self.files.insert(sha1, file);
        Some(Route::page(302, &[("Location", &location)]))
    }
}

impl RateLimit {
    /// Counts a request. Returns the seconds to wait if it is over the limit.
    fn refuses(&mut self) -> Option<u64> {
        let now = Instant::now();
        if self.served == self.requests {
            self.served = 0;
            self.blocked_until = now + self.block;
        }
        if now < self.blocked_until {
            let left = self.blocked_until - now;
            return Some(left.as_secs() + u64::from(left.subsec_nanos() > 0));
        }
        self.served += 1;
        None
    }
}
