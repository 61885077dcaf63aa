//! What long work reports upwards.
//!
//! Crates below the command line never print: they send [`Event`]s through an [`Events`]
//! handle, and the one module that owns the terminal decides how each is shown.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// One report. A piece of work is named by the number its [`Event::Started`] carries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Work began. `total` is in `unit`s, when it is known beforehand.
    Started {
        /// Names this piece of work in later events.
        id: u64,
        /// What is being done, as a gerund with its object: "fetching libc6".
        what: String,
        /// How much there is to do.
        total: Option<u64>,
        /// What `total` counts.
        unit: Unit,
    },
    /// That much more of it is done.
    Advanced {
        id: u64,
        by: u64,
    },
    Finished {
        id: u64,
    },
    /// It was given up: it failed, or something else did.
    Stopped {
        id: u64,
    },
    /// A result was found and nothing had to be done.
    Cached {
        what: String,
    },
    /// A step of a build was run. Steps whose results were found are not reported.
    Ran(TimeSpan),
    Warning(String),
    /// Something worth a line when the user asked for detail.
    Note(String),
}

/// When a step ran.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimeSpan {
    /// The step's kind, as the store names it: "unpack".
    pub kind: &'static str,
    /// What it was about: a package, or the file that was written.
    pub subject: String,
    /// When it began to work: waiting for its turn does not count.
    pub began: Instant,
    /// When it was done.
    pub ended: Instant,
}

impl TimeSpan {
    /// How long it took.
    pub fn took(&self) -> Duration {
        self.ended.saturating_duration_since(self.began)
    }
}

/// What a progress total counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Bytes,
    Items,
}

/// A handle through which work reports. Cheap to clone, shared between threads.
#[derive(Clone)]
pub struct Events {
    sink: Arc<dyn Fn(Event) + Send + Sync>,
    next: Arc<AtomicU64>,
}

impl Events {
    /// Reports go to `sink`.
    pub fn new(sink: impl Fn(Event) + Send + Sync + 'static) -> Self {
        Self {
            sink: Arc::new(sink),
            next: Arc::new(AtomicU64::new(0)),
        }
    }

    #[must_use]
    pub fn none() -> Self {
        Self::new(|_| {})
    }

    pub fn send(&self, event: Event) {
        (self.sink)(event);
    }

    pub fn warn(&self, text: impl Into<String>) {
        self.send(Event::Warning(text.into()));
    }

    pub fn note(&self, text: impl Into<String>) {
        self.send(Event::Note(text.into()));
    }

    /// Says that a result was available.
    pub fn cached(&self, what: impl Into<String>) {
        self.send(Event::Cached { what: what.into() });
    }

    /// Begins a piece of work; the returned [`Task`] reports its progress, and its end by
    /// [`Task::done`].
    #[must_use]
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

/// A piece of work under way. One that is dropped before it is [`done`](Task::done) failed.
#[derive(Debug)]
pub struct Task {
    events: Events,
    id: u64,
    done: bool,
}

impl Task {
    /// Reports that `by` more is done.
    pub fn advance(&self, by: u64) {
        self.events.send(Event::Advanced { id: self.id, by });
    }

    /// Reports that it ended well.
    pub fn done(mut self) {
        self.done = true;
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        let id = self.id;
        self.events.send(match self.done {
            true => Event::Finished { id },
            false => Event::Stopped { id },
        });
    }
}
