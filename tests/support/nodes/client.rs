//! An ordinary client of etcd, which runs in the background while a test works on the cluster.
//!
//! It writes small and large values, of which some last and some pass, holds a lease, and watches its
//! lasting keys. It fails on a lost write, a missed event, a lost lease, or a long pause. etcd renews all
//! leases after an election, so an outage does not excuse a lost one.

use crate::support::deadline::Deadline;
use crate::support::etcd_binaries;
use crate::support::vm::cluster::base64;
use imgbuild_operate::api::{ApiError, Credentials, Endpoint, EtcdClient, Lease};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// The delay after each request, which leaves the nodes time for other work.
const INTERVAL: Duration = Duration::from_millis(250);
/// The time that a cluster has to answer when the client starts or finishes, on a busy host.
const TIMEOUT: Duration = Duration::from_mins(5);
const SMALL: usize = 700;
const LARGE: usize = 20_000;

#[derive(Clone, Copy, Debug)]
pub struct ClientLimits {
    /// The longest time without an acknowledged write. A busy host does not extend it, because that would hide an outage.
    pub pause: Duration,
    pub lease: Duration,
}

impl ClientLimits {
    /// Allows for a leader that shuts down, an election, and a request in flight to a restarting member.
    pub const NO_OUTAGE: Self = Self {
        pause: Duration::from_mins(1),
        lease: Duration::from_mins(1),
    };

    pub const fn with_outage(seconds: u64) -> Self {
        Self {
            pause: Duration::from_secs(seconds),
            ..Self::NO_OUTAGE
        }
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ClientReport {
    pub writes: usize,
    pub longest_pause: Duration,
    /// How often the watch had to start over, because its revision was compacted.
    pub cancelled_watches: usize,
}

pub struct Client {
    session: Arc<Session>,
    thread: Option<JoinHandle<Result<ClientReport, String>>>,
}

struct Session {
    admin: PathBuf,
    endpoints: Vec<Endpoint>,
    prefix: String,
    limits: ClientLimits,
    /// The client with the CAs and the certificate that it was made from. A test may replace them.
    connection: Mutex<(EtcdClient, Vec<u8>)>,
    /// The index of the endpoint that has answered last.
    preferred: AtomicUsize,
    /// The number of the write in progress.
    step: AtomicUsize,
    watched: Mutex<WatchLog>,
    is_finishing: AtomicBool,
    is_over: AtomicBool,
}

#[derive(Default)]
struct WatchLog {
    /// In base64.
    keys: BTreeSet<String>,
    /// The events of earlier steps may have been compacted, which etcd has reported.
    first_certain_step: usize,
    cancellations: usize,
}

impl Client {
    /// Starts in the caller's network namespace, and returns once it has its lease.
    #[track_caller]
    pub fn start(admin: &Path, endpoints: &str, limits: ClientLimits) -> Self {
        static STARTED: AtomicUsize = AtomicUsize::new(0);
        // This may compile etcd, which is not a pause of the cluster.
        etcd_binaries();
        let credentials = Credentials::read(admin).unwrap();
        let client = EtcdClient::new(&credentials).unwrap();
        let session = Arc::new(Session {
            admin: admin.to_owned(),
            endpoints: endpoints.split(',').map(|it| it.parse().unwrap()).collect(),
            prefix: format!("client-{}/", STARTED.fetch_add(1, SeqCst)),
            limits,
            connection: Mutex::new((client, identify(&credentials))),
            preferred: AtomicUsize::new(0),
            step: AtomicUsize::new(0),
            watched: Mutex::default(),
            is_finishing: AtomicBool::new(false),
            is_over: AtomicBool::new(false),
        });
        let start = session.request(Deadline::after(TIMEOUT), |client, at| {
            let lease = client.grant_lease(at, limits.lease)?;
            let key = format!("{}leader", session.prefix);
            // An earlier attempt may have created it with a different lease.
            client.delete_prefix(at, &key)?;
            client.create_key(at, &key, "me", lease)?;
            Ok((lease, client.catch_up(at)?))
        });
        let (lease, revision) = start.unwrap();
        let running = Arc::clone(&session);
        Self {
            session,
            thread: Some(thread::spawn(move || running.run(lease, revision))),
        }
    }

    /// Completes the write in progress, and checks everything.
    pub fn try_finish(mut self) -> Result<ClientReport, String> {
        self.session.is_finishing.store(true, SeqCst);
        self.thread.take().unwrap().join().unwrap()
    }

    #[track_caller]
    pub fn finish(self) -> ClientReport {
        let report = self.try_finish().unwrap();
        eprintln!("{report:?}");
        report
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.session.is_over.store(true, SeqCst);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn identify(credentials: &Credentials) -> Vec<u8> {
    [&credentials.ca[..], &credentials.certificate].concat()
}

impl Session {
    fn run(&self, lease: Lease, revision: u64) -> Result<ClientReport, String> {
        thread::scope(|scope| {
            // One for each member, so that a silent one delays no renewal.
            for at in &self.endpoints {
                scope.spawn(move || self.renew_lease(at, lease));
            }
            scope.spawn(|| self.watch_records(revision));
            let result = self.write_and_check();
            self.is_over.store(true, SeqCst);
            result
        })
    }

    /// Returns a client with the current credentials, and their identity.
    fn connect(&self) -> (EtcdClient, Vec<u8>) {
        let mut connection = self.connection.lock().unwrap();
        // The files may be half replaced.
        if let Ok(credentials) = Credentials::read(&self.admin)
            && identify(&credentials) != connection.1
            && let Ok(client) = EtcdClient::new(&credentials)
        {
            *connection = (client, identify(&credentials));
        }
        connection.clone()
    }

    /// Sends a request to the members in turn, until one accepts it.
    fn request<T>(
        &self,
        deadline: Deadline,
        send: impl Fn(&EtcdClient, &Endpoint) -> Result<T, ApiError>,
    ) -> Result<T, String> {
        let (started, mut finishing) = (Instant::now(), None);
        loop {
            let at = &self.endpoints[self.preferred.load(SeqCst) % self.endpoints.len()];
            let error = match send(&self.connect().0, at) {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let is_late = self.is_finishing.load(SeqCst)
                && finishing
                    .get_or_insert(Deadline::after(TIMEOUT))
                    .has_passed();
            if deadline.has_passed() || is_late || self.is_over.load(SeqCst) {
                return Err(format!("a pause of {:.0?}: {error}", started.elapsed()));
            }
            self.preferred.fetch_add(1, SeqCst);
            thread::sleep(INTERVAL);
        }
    }

    fn renew_lease(&self, at: &Endpoint, lease: Lease) {
        while !self.is_over.load(SeqCst) {
            // The lease's key shows at the end whether enough renewals have succeeded.
            let _ = self.connect().0.keep_alive(at, lease);
            thread::sleep(4 * INTERVAL);
        }
    }

    fn write_and_check(&self) -> Result<ClientReport, String> {
        let (mut report, mut expected) = (ClientReport::default(), BTreeMap::new());
        let mut is_last = false;
        while !is_last && !self.is_over.load(SeqCst) {
            // One write begins after the test's work has ended.
            is_last = self.is_finishing.load(SeqCst);
            let (step, started) = (report.writes, Instant::now());
            self.step.store(step, SeqCst);
            let deadline = Deadline::exactly(self.limits.pause);
            expected.extend(self.write_step(step, deadline)?);
            if deadline.has_passed() {
                return Err(format!("a pause of {:.0?}", started.elapsed()));
            }
            report.writes += 1;
            report.longest_pause = report.longest_pause.max(started.elapsed());
            thread::sleep(INTERVAL);
        }
        self.check_keys(&expected)?;
        report.cancelled_watches = self.await_events(report.writes)?;
        Ok(report)
    }

    /// Returns the key and its value, unless it will be deleted.
    fn write_step(
        &self,
        step: usize,
        deadline: Deadline,
    ) -> Result<Option<(String, String)>, String> {
        let prefix = &self.prefix;
        let (key, size) = match step % 16 {
            0 | 4 | 8 | 12 => (name_record(step), SMALL),
            5 => ("large".to_owned(), LARGE),
            7 | 11 => (format!("passing/{step}"), SMALL),
            15 => {
                let passing = format!("{prefix}passing/");
                self.request(deadline, |client, at| client.delete_prefix(at, &passing))?;
                return Ok(None);
            }
            slot => (format!("state/{slot}"), SMALL),
        };
        let value = format!("{step} {}", "x".repeat(size));
        self.request(deadline, |client, at| {
            client.put(at, &format!("{prefix}{key}"), &value)
        })?;
        Ok((!key.starts_with("passing/")).then_some((key, value)))
    }

    fn check_keys(&self, expected: &BTreeMap<String, String>) -> Result<(), String> {
        let stored = self.request(Deadline::after(TIMEOUT), |client, at| {
            client.get_prefix(at, &self.prefix)
        })?;
        if let Some((key, _)) = expected
            .iter()
            .find(|(key, value)| stored.get(*key) != Some(value))
        {
            return Err(format!("a lost write: {}{key}", self.prefix));
        }
        if stored.contains_key("leader") {
            Ok(())
        } else {
            Err("a lost lease".to_owned())
        }
    }

    /// Waits until the watch has reported each record. Returns the number of cancellations.
    fn await_events(&self, steps: usize) -> Result<usize, String> {
        let deadline = Deadline::after(TIMEOUT);
        loop {
            let log = self.watched.lock().unwrap();
            let is_missing = |step: &usize| {
                let key = format!("{}{}", self.prefix, name_record(*step));
                *step >= log.first_certain_step && !log.keys.contains(&base64(&key))
            };
            match (0..steps).step_by(4).find(is_missing) {
                None => return Ok(log.cancellations),
                Some(step) if deadline.has_passed() || self.is_over.load(SeqCst) => {
                    return Err(format!("a missed event: {}", name_record(step)));
                }
                Some(_) => drop(log),
            }
            thread::sleep(INTERVAL);
        }
    }

    /// Follows the records after `revision`, and reconnects whenever the watch ends.
    fn watch_records(&self, mut revision: u64) {
        while !self.is_over.load(SeqCst) {
            let identity = self.connect().1;
            let mut etcdctl = self.watch_command(revision + 1).spawn().unwrap();
            let output = BufReader::new(etcdctl.stdout.take().unwrap());
            let (sender, lines) = mpsc::channel();
            thread::spawn(move || {
                output
                    .lines()
                    .map_while(Result::ok)
                    .try_for_each(|it| sender.send(it))
            });
            while !self.is_over.load(SeqCst) && self.connect().1 == identity {
                match lines.recv_timeout(4 * INTERVAL) {
                    Ok(line) => self.note_response(&line, &mut revision),
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => break,
                }
            }
            let _ = etcdctl.kill();
            etcdctl.wait().unwrap();
            thread::sleep(4 * INTERVAL);
        }
    }

    fn watch_command(&self, revision: u64) -> Command {
        let endpoints: Vec<String> = self.endpoints.iter().map(ToString::to_string).collect();
        let mut etcdctl = Command::new(etcd_binaries().join("etcdctl"));
        for (option, file) in [
            ("--cacert", "ca.crt"),
            ("--cert", "client.crt"),
            ("--key", "client.key"),
        ] {
            etcdctl.arg(option).arg(self.admin.join(file));
        }
        etcdctl.args([
            "--endpoints",
            &endpoints.join(","),
            "--write-out=json",
            "watch",
            "--prefix",
        ]);
        etcdctl
            .arg(format!("--rev={revision}"))
            .arg(format!("{}records/", self.prefix));
        etcdctl
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        etcdctl
    }

    fn note_response(&self, line: &str, revision: &mut u64) {
        let response: Value = serde_json::from_str(line).unwrap_or_default();
        let mut log = self.watched.lock().unwrap();
        for event in response["Events"].as_array().into_iter().flatten() {
            log.keys
                .insert(event["kv"]["key"].as_str().unwrap().to_owned());
            *revision = event["kv"]["mod_revision"].as_u64().unwrap();
        }
        if let Some(compacted) = response["CompactRevision"].as_u64().filter(|it| *it > 0) {
            *revision = compacted - 1;
            log.first_certain_step = self.step.load(SeqCst) + 1;
            log.cancellations += 1;
        }
    }
}

fn name_record(step: usize) -> String {
    format!("records/{step}")
}
