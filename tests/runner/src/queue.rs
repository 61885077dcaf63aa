//! Starts jobs in their order, whenever the processors have time for one more.

use crate::Result;
use crate::host::IdleSample;
use crate::programs::TestLine;
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use std::io::Read as _;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const LOG_DIR: &str = "target/test-logs";

static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// One run of a test program.
pub(crate) struct Job<T> {
    pub(crate) name: String,
    pub(crate) command: Command,
    /// Comes back with the outcome.
    pub(crate) context: T,
}

pub(crate) struct Outcome {
    pub(crate) name: String,
    pub(crate) status: ExitStatus,
    /// Standard output and standard error.
    pub(crate) output: String,
    pub(crate) log: PathBuf,
    pub(crate) elapsed: Duration,
    /// Of the program, and of the processes that it has waited for.
    pub(crate) cpu: Duration,
}

struct RunningJob<T> {
    name: String,
    context: T,
    child: Child,
    started: Instant,
    /// A file, because a process that a test has left behind would keep a pipe open.
    log: fs_err::File,
    output: Vec<u8>,
    /// The length of the part of `output` that `show_results` has seen.
    shown: usize,
}

/// Runs at least `width.start()` jobs at a time, and up to `width.end()` if they mostly sleep.
///
/// # Errors
/// After Ctrl-C, once the running jobs have ended. They are not reported then.
pub(crate) fn run_jobs<T>(
    jobs: impl IntoIterator<Item = Result<Job<T>>>,
    width: RangeInclusive<usize>,
    mut report: impl FnMut(T, Outcome) -> Result<()>,
) -> Result<()> {
    ctrlc::set_handler(|| IS_INTERRUPTED.store(true, Ordering::SeqCst))?;
    fs_err::create_dir_all(LOG_DIR)?;
    let (mut jobs, mut running) = (jobs.into_iter().fuse(), Vec::new());
    let mut sample = IdleSample::take()?;
    while !IS_INTERRUPTED.load(Ordering::SeqCst) {
        if running.len() < *width.start()
            || running.len() < *width.end() && sample.finds_capacity()?
        {
            if let Some(job) = jobs.next() {
                running.push(RunningJob::start(job?)?);
                sample = IdleSample::take()?;
            } else if running.is_empty() {
                return Ok(());
            }
        }
        std::thread::sleep(POLL_INTERVAL);
        for mut job in std::mem::take(&mut running) {
            match job.poll()? {
                Some(_) if IS_INTERRUPTED.load(Ordering::SeqCst) => {}
                Some(outcome) => report(job.context, outcome)?,
                None => running.push(job),
            }
        }
    }
    for mut job in running {
        // Ctrl-C has reached it too, but a signal for this process alone has not.
        job.child.kill()?;
        job.child.wait()?;
    }
    Err("interrupted".into())
}

impl<T> RunningJob<T> {
    fn start(mut job: Job<T>) -> Result<Self> {
        let path = Path::new(LOG_DIR).join(job.name.replace('/', "-") + ".log");
        let (log, _) = fs_err::File::create(&path)?.into_parts();
        job.command.stdin(Stdio::null());
        job.command.stdout(log.try_clone()?).stderr(log);
        println!("starting {}", job.name);
        Ok(Self {
            name: job.name,
            context: job.context,
            child: job.command.spawn()?,
            started: Instant::now(),
            log: fs_err::File::open(path)?,
            output: Vec::new(),
            shown: 0,
        })
    }

    fn poll(&mut self) -> Result<Option<Outcome>> {
        // A child's time is added when it is reaped.
        let cpu_before = measure_children()?;
        let status = self.child.try_wait()?;
        self.log.read_to_end(&mut self.output)?;
        self.show_results();
        let Some(status) = status else {
            return Ok(None);
        };
        Ok(Some(Outcome {
            name: self.name.clone(),
            status,
            output: String::from_utf8_lossy(&self.output).into_owned(),
            log: self.log.path().to_owned(),
            elapsed: self.started.elapsed(),
            cpu: measure_children()? - cpu_before,
        }))
    }

    /// Prints libtest's new lines about tests that have ended.
    fn show_results(&mut self) {
        let lines = self.output[self.shown..].split_inclusive(|byte| *byte == b'\n');
        for line in lines.filter(|line| line.ends_with(b"\n")) {
            self.shown += line.len();
            let line = String::from_utf8_lossy(line.trim_ascii_end());
            if line.starts_with("test result: ") || TestLine::parse(&line).is_some() {
                println!("{line}");
            }
        }
    }
}

impl Outcome {
    pub(crate) fn tests(&self) -> impl Iterator<Item = TestLine<'_>> {
        self.output.lines().filter_map(TestLine::parse)
    }

    /// Returns the start of each panic's message. A program can also fail without one, such as by a signal.
    pub(crate) fn summarise_failure(&self) -> String {
        let lines = Vec::from_iter(self.output.lines());
        let (name, status, log) = (&self.name, self.status, self.log.display());
        let mut summary = format!("{name} ended with {status}; its output is in {log}\n");
        for (index, line) in lines.iter().enumerate() {
            if line.starts_with("thread '") && line.contains(" panicked at ") {
                for line in lines[index..].iter().take(6) {
                    summary.extend(line.chars().take(400).chain(['\n']));
                }
            }
        }
        summary
    }
}

fn measure_children() -> Result<Duration> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    let time = usage.user_time() + usage.system_time();
    Ok(Duration::from_micros(time.num_microseconds().try_into()?))
}
