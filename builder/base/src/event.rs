//! Progress reporting for long-running work.
//!
//! Library crates never print. They send [`Event`]s through an [`Events`] handle, and the module
//! that owns the terminal decides how to display them.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// A progress event. Tasks are identified by the ID in their [`Event::Started`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A task started.
    Started {
        /// Identifies the task in later events.
        id: u64,
        /// Description as a gerund phrase, such as "fetching libc6".
        what: String,
        /// Amount of work in `unit`s, if known in advance.
        total: Option<u64>,
        unit: Unit,
    },
    /// A task progressed by `by` units.
    Advanced {
        id: u64,
        by: u64,
    },
    Finished {
        id: u64,
    },
    /// A task was aborted because it or something else failed.
    Stopped {
        id: u64,
    },
    /// A cached result was reused.
    Cached {
        what: String,
    },
    /// A build step ran. Cached steps are not reported.
    Ran(TimeSpan),
    Warning(String),
    /// A message shown in verbose mode.
    Note(String),
}

/// The start and end time of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimeSpan {
    /// The store's name for the step kind, such as "unpack".
    pub kind: &'static str,
    /// The progress line that the step belongs to.
    pub task: &'static str,
    /// The step's subject, such as a package or an output file.
    pub subject: String,
    /// Start time, excluding any time spent queued.
    pub began: Instant,
    pub ended: Instant,
}

impl TimeSpan {
    /// Returns the step's duration.
    pub fn took(&self) -> Duration {
        self.ended.saturating_duration_since(self.began)
    }
}

/// The unit of a task's progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Bytes,
    Items,
}

/// A handle for reporting events. Cheap to clone and thread-safe.
#[derive(Clone)]
pub struct Events {
    sink: Arc<dyn Fn(Event) + Send + Sync>,
    next: Arc<AtomicU64>,
    warned: Arc<Mutex<BTreeSet<String>>>,
}

impl Events {
    /// Creates a handle that sends events to `sink`.
    pub fn new(sink: impl Fn(Event) + Send + Sync + 'static) -> Self {
        Self {
            sink: Arc::new(sink),
            next: Arc::new(AtomicU64::new(0)),
            warned: Arc::default(),
        }
    }

    pub fn none() -> Self {
        Self::new(|_| {})
    }

    pub fn send(&self, event: Event) {
        (self.sink)(event);
    }

    pub fn warn(&self, text: impl Into<String>) {
        self.send(Event::Warning(text.into()));
    }

    /// Like [`Events::warn`], unless this handle or a clone has already sent the same text this way.
    pub fn warn_once(&self, text: String) {
        let mut warned = self.warned.lock().unwrap_or_else(PoisonError::into_inner);
        if warned.insert(text.clone()) {
            self.warn(text);
        }
    }

    pub fn note(&self, text: impl Into<String>) {
        self.send(Event::Note(text.into()));
    }

    /// Reports that a cached result was reused.
    pub fn cached(&self, what: impl Into<String>) {
        self.send(Event::Cached { what: what.into() });
    }

    /// Starts a task. Use the returned [`Task`] to report progress, and call [`Task::done`] on
    /// success.
    pub fn start(&self, what: impl Into<String>, total: Option<u64>, unit: Unit) -> Task {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        self.send(Event::Started {
            id,
            what: what.into(),
            total,
            unit,
        });
        Task {
            events: self.clone(),
            id,
            done: false,
        }
    }
}

impl fmt::Debug for Events {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Events")
    }
}

/// A running task. Dropping it without calling [`done`](Task::done) marks it as failed.
#[derive(Debug)]
pub struct Task {
    events: Events,
    id: u64,
    done: bool,
}

impl Task {
    /// Advances the task by `by` units.
    pub fn advance(&self, by: u64) {
        self.events.send(Event::Advanced { id: self.id, by });
    }

    /// Marks the task as successful.
    pub fn done(mut self) {
        self.done = true;
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        let id = self.id;
        self.events.send(if self.done {
            Event::Finished { id }
        } else {
            Event::Stopped { id }
        });
    }
}
