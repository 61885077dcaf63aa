//! Progress events and errors, which any command may emit.

use imgbuild_base::event;
use schemars::JsonSchema;
use serde::Serialize;

/// A report about the work.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub(crate) enum Event {
    /// A task has started.
    Started {
        /// Identifies the task in later events.
        id: u64,
        /// What is being done.
        what: String,
        /// The total amount; null if unknown.
        total: Option<u64>,
        /// What `total` counts.
        unit: Unit,
    },
    /// A task has finished.
    Finished {
        /// The work.
        id: u64,
    },
    /// A task was stopped, because it or another task failed.
    Stopped {
        /// The work.
        id: u64,
    },
    /// A result was cached, so nothing had to be done.
    Cached {
        /// What was found.
        what: String,
    },
    /// A warning; the command continues.
    Warning {
        /// The warning.
        text: String,
    },
    /// Something about the work.
    Note {
        /// The note.
        text: String,
    },
}

/// What a total counts.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Unit {
    /// Bytes.
    Bytes,
    /// Things.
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

/// Why a command failed.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Error {
    /// The exit code.
    pub(crate) exit_code: u8,
    /// What happened. Errors in a recipe take several lines and underline the text concerned.
    pub(crate) text: String,
    /// What to do next; null if there is no advice.
    pub(crate) hint: Option<String>,
}
