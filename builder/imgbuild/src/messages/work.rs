//! Progress events and errors, which any command may emit.

use imgbuild_base::event;
use schemars::JsonSchema;
use serde::Serialize;

/// A progress event.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub(crate) enum Event {
    /// A task has started.
    Started {
        /// Identifies the task in later events.
        id: u64,
        /// A description of the task.
        what: String,
        /// The total amount; null if unknown.
        total: Option<u64>,
        /// The unit of `total`.
        unit: Unit,
    },
    /// A task has finished.
    Finished {
        /// The task's ID.
        id: u64,
    },
    /// A task was stopped, because it or another task failed.
    Stopped {
        /// The task's ID.
        id: u64,
    },
    /// A result was cached, so nothing had to be done.
    Cached {
        /// A description of the cached result.
        what: String,
    },
    /// A warning; the command continues.
    Warning {
        /// The warning.
        text: String,
    },
    /// An informational message.
    Note {
        /// The note.
        text: String,
    },
}

/// The unit of a total.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Unit {
    /// Bytes.
    Bytes,
    /// Items.
    Items,
}

impl Event {
    /// Converts an event to its JSON form, or returns `None` if it is not reported.
    pub(crate) fn of(event: event::Event) -> Option<Self> {
        Some(match event {
            event::Event::Started {
                id,
                what,
                total,
                unit,
            } => Self::Started {
                id,
                what,
                total,
                unit: match unit {
                    event::Unit::Bytes => Unit::Bytes,
                    event::Unit::Items => Unit::Items,
                },
            },
            // One line per chunk would flood the output.
            event::Event::Advanced { .. } | event::Event::Ran(_) => return None,
            event::Event::Finished { id } => Self::Finished { id },
            event::Event::Stopped { id } => Self::Stopped { id },
            event::Event::Cached { what } => Self::Cached { what },
            event::Event::Warning(text) => Self::Warning { text },
            event::Event::Note(text) => Self::Note { text },
        })
    }
}

/// The error that made a command fail.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Error {
    /// The exit code.
    pub(crate) exit_code: u8,
    /// The error message. Errors in a recipe span several lines and underline the offending text.
    pub(crate) text: String,
    /// A suggested next step; null if there is none.
    pub(crate) hint: Option<String>,
}
