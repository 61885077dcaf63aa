//! Records what a template reads while it is rendered.

use super::limits::DataBudget;
use imgbuild_recipe::Recipe;
use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Names that Jinja provides, at least in some places.
const BUILT_IN: [&str; 5] = ["range", "dict", "namespace", "loop", "caller"];
/// The number of failed lookups kept for explaining an error.
const RECENT: usize = 16;

/// The parts of a recipe that affect rendering without being variables.
#[derive(Clone, Copy)]
pub(crate) struct RenderSettings<'a> {
    /// The cluster's name, from which password hashes get their default salt.
    pub(crate) cluster: &'a str,
}

impl<'a> RenderSettings<'a> {
    pub(crate) fn of(recipe: &'a Recipe) -> Self {
        Self {
            cluster: recipe.cluster.name.as_str(),
        }
    }
}

/// A lookup that found no value.
#[derive(Clone, Debug)]
pub(super) struct FailedLookup {
    /// The dotted path of the map that was searched; empty for a top-level name.
    pub(super) parent: String,
    pub(super) name: String,
    pub(super) reason: MissReason,
}

#[derive(Clone, Debug)]
pub(super) enum MissReason {
    /// Contains the names that do exist.
    Unknown(Vec<String>),
    /// May contain a hint.
    Absent(Option<String>),
    Refused(String),
}

#[derive(Debug)]
pub(super) struct RenderSession {
    pub(super) cluster: String,
    pub(super) budget: DataBudget,
    /// The variables and macros of the template, which may be looked up before they are set.
    locals: BTreeSet<String>,
    log: Mutex<SessionLog>,
}

#[derive(Debug, Default)]
struct SessionLog {
    masked: BTreeSet<String>,
    has_output: bool,
    fatal: Option<FailedLookup>,
    recent: VecDeque<FailedLookup>,
}

/// Returns the text that stands for the secret at the dotted `path`.
pub(crate) fn placeholder(path: &str) -> String {
    format!("<hidden:{path}>")
}

impl RenderSession {
    pub(super) fn new(source: &str, settings: RenderSettings<'_>) -> Self {
        let words = source
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .filter(|word| !word.is_empty());
        let locals = (words.clone().zip(words.skip(1)))
            .filter(|(keyword, _)| matches!(*keyword, "set" | "macro"))
            .map(|(_, name)| name.to_owned());
        Self {
            cluster: settings.cluster.to_owned(),
            budget: DataBudget::default(),
            locals: locals.collect(),
            log: Mutex::default(),
        }
    }

    fn lock_log(&self) -> MutexGuard<'_, SessionLog> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether `name` belongs to Jinja or to the template, rather than to the context.
    pub(super) fn is_local(&self, name: &str) -> bool {
        BUILT_IN.contains(&name) || self.locals.contains(name)
    }

    pub(super) fn record_output(&self) {
        self.lock_log().has_output = true;
    }

    /// Whether the template printed anything, if only an empty string.
    pub(super) fn has_output(&self) -> bool {
        self.lock_log().has_output
    }

    pub(super) fn record_masked(&self, path: &str) {
        self.lock_log().masked.insert(path.to_owned());
    }

    /// Returns the paths of the secrets that were read as placeholders.
    pub(super) fn masked_secrets(&self) -> BTreeSet<String> {
        self.lock_log().masked.clone()
    }

    /// Returns a placeholder that occurs in `text`.
    pub(super) fn find_placeholder(&self, text: &str) -> Option<String> {
        let log = self.lock_log();
        let mut placeholders = log.masked.iter().map(|path| placeholder(path));
        placeholders.find(|placeholder| text.contains(placeholder))
    }

    /// Records a lookup that the template may recover from, for example with `default`.
    pub(super) fn record_miss(&self, miss: FailedLookup) {
        let mut log = self.lock_log();
        log.recent.push_front(miss);
        log.recent.truncate(RECENT);
    }

    /// Records a lookup that is an error even if a filter such as `selectattr` ignores it.
    pub(super) fn record_fatal_miss(&self, miss: FailedLookup) {
        self.lock_log().fatal.get_or_insert(miss);
    }

    pub(super) fn fatal_miss(&self) -> Option<FailedLookup> {
        self.lock_log().fatal.clone()
    }

    /// Returns the latest misses, newest first.
    pub(super) fn recent_misses(&self) -> Vec<FailedLookup> {
        self.lock_log().recent.iter().cloned().collect()
    }
}
