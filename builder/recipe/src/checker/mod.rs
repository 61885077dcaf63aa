//! Validates a parsed TOML document against the [`crate::language`] and collects errors.
//!
//! Validation continues after an error. A reader that cannot continue returns [`Reported`], which
//! only this module can construct, so every missing value has a matching error.

mod duplicate;
mod forms;
mod found;
mod key;
mod table;
mod unknown;

pub(crate) use forms::{BooleanForm, IntegerRange, ListOf, LocatedPair, OneOf, VarsForm};
pub(crate) use found::{Located, OptionalValue, or_inherited};
pub(crate) use key::{
    Key, KeyDeclaration, Optional, OptionsKey, RepeatedSection, Required, SingleSection, TableKey,
    TablesKey, ValueContext,
};
pub(crate) use table::{Table, values_equal};

use crate::error::RecipeError;
use crate::lock::defaults::LockedDefaults;
use crate::resolved::Warning;
use duplicate::DuplicateKey;
use std::borrow::Cow;
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::ops::Range;
use toml::Spanned;
use toml::de::DeTable;

/// Proof that an error was reported.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reported(());

#[derive(Default)]
pub(crate) struct Checker {
    mistakes: RefCell<Vec<RecipeError>>,
    warnings: RefCell<Vec<Warning>>,
    extends: OnceCell<ExtendsClause>,
    defaults: LockedDefaults,
    /// The offsets of the recipe's files. Each comes after its base and before its parts.
    files: RefCell<Vec<Range<usize>>>,
}

/// Records that the recipe extends another file.
pub(crate) struct ExtendsClause {
    pub(crate) at: Range<usize>,
    pub(crate) base: usize,
}

impl Checker {
    pub(crate) fn add_file(&self, range: Range<usize>) {
        self.files.borrow_mut().push(range);
    }

    /// Returns a key that sorts offsets in the order of the merged recipe.
    pub(crate) fn sort_key(&self, at: usize) -> (Option<usize>, usize) {
        let files = self.files.borrow();
        (files.iter().position(|file| file.contains(&at)), at)
    }

    /// Uses the defaults pinned by the recipe's lock file.
    pub(crate) fn with_defaults(self, defaults: LockedDefaults) -> Self {
        Self { defaults, ..self }
    }

    pub(crate) const fn defaults(&self) -> &LockedDefaults {
        &self.defaults
    }

    /// Returns the locked default for the dotted `key`, or `today` if the lock has none.
    pub(crate) fn locked_default<'d>(&'d self, key: &str, today: &'d str) -> &'d str {
        // Node sections use the same keys as cluster sections.
        let key = key.trim_prefix("node.");
        self.defaults.get(key).unwrap_or(today)
    }

    pub(crate) fn report(&self, mistake: RecipeError) -> Reported {
        let mut mistakes = self.mistakes.borrow_mut();
        if !mistakes.contains(&mistake) {
            mistakes.push(mistake);
        }
        Reported(())
    }

    pub(crate) fn warn(&self, warning: Warning) {
        let mut warnings = self.warnings.borrow_mut();
        if !warnings.contains(&warning) {
            warnings.push(warning);
        }
    }

    pub(crate) fn take_warnings(&self) -> Vec<Warning> {
        self.warnings.take()
    }

    pub(crate) fn record_extends(&self, extends: ExtendsClause) {
        let _ = self.extends.set(extends);
    }

    /// Returns the span of the recipe's `extends` if offset `place` is in an extended file.
    pub(crate) fn extends_span_for(&self, place: usize) -> Option<Range<usize>> {
        let extends = self.extends.get()?;
        (extends.base <= place).then(|| extends.at.clone())
    }

    /// Returns all reported errors.
    pub(crate) fn into_mistakes(self) -> Vec<RecipeError> {
        self.mistakes.into_inner()
    }
}

/// Creates an error at `span`. Add details with [`RecipeError::label`] and similar methods.
pub(crate) fn error_at(span: Range<usize>, message: impl Into<String>) -> RecipeError {
    RecipeError {
        message: message.into(),
        span,
        label: "here".to_owned(),
        help: None,
        also: None,
        elsewhere: None,
        file: None,
    }
}

impl RecipeError {
    pub(crate) fn label(mut self, label: impl Into<String>) -> Self {
        self.label = label.into();
        self
    }

    pub(crate) fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    pub(crate) fn also(mut self, span: Range<usize>, label: impl Into<String>) -> Self {
        self.also = Some((span, label.into()));
        self
    }
}

/// Parses as much of the document as possible and reports every syntax error. The second value is
/// `Ok` if there were none.
pub(crate) fn parse_document<'a>(
    checker: &Checker,
    text: &'a str,
) -> (Spanned<DeTable<'a>>, Result<(), Reported>) {
    let (document, errors) = DeTable::parse_recoverable(text);
    let mut whole = Ok(());
    let mut repeated = BTreeSet::new();
    for error in errors {
        let at = error.span().unwrap_or(0..0);
        if error.message() == "duplicate key"
            && let Some(duplicate) = DuplicateKey::find(text, &at)
        {
            // Every `[[node]]` after a `[node]` is an error, but they have one cause.
            if duplicate
                .first
                .as_ref()
                .is_none_or(|first| repeated.insert(first.start))
            {
                let error = error_at(at, duplicate.message).label("again");
                let error = error.help(duplicate.help);
                whole = Err(checker.report(match duplicate.first {
                    Some(first) => error.also(first, "first here"),
                    None => error,
                }));
            }
            continue;
        }
        let message: Cow<'_, str> = match error.message() {
            "" => "invalid TOML".into(),
            message => message.into(),
        };
        whole = Err(checker.report(
            error_at(at.start.min(text.len())..at.end.min(text.len()), message)
                .label("syntax error here")
                .help("a line must be `key = value`, `[section]` or `[[section]]`; strings need \"quotes\""),
        ));
    }
    (document, whole)
}
