//! Reads a parsed TOML document against the [`crate::language`] and gathers mistakes.
//!
//! Reading goes on after a mistake. A reader that cannot go on returns [`Reported`], which
//! only this module can make: a value that is missing has always been complained about.

mod forms;
mod found;
mod key;
mod table;

pub(crate) use forms::{Between, Flag, ListOf, OneOf, Pair};
pub(crate) use found::{Located, OptionalValue, own_or};
pub(crate) use key::{
    At, Key, KeyDeclaration, Many, One, Optional, OptionsKey, Required, TableKey, TablesKey,
};
pub(crate) use table::Table;

use crate::error::Mistake;
use crate::language::Section;
use crate::language::old_names;
use crate::lock::defaults::LockedDefaults;
use std::borrow::Cow;
use std::cell::{OnceCell, RefCell};
use std::ops::Range;
use toml::Spanned;
use toml::de::DeTable;

/// Proof that a mistake was reported.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reported(());

#[derive(Default)]
pub(crate) struct Checker {
    mistakes: RefCell<Vec<Mistake>>,
    extends: OnceCell<Extends>,
    defaults: LockedDefaults,
}

/// That a recipe extends another file.
pub(crate) struct Extends {
    pub(crate) at: Range<usize>,
    pub(crate) base: usize,
}

impl Checker {
    /// The same for a recipe whose lock decides what some keys default to.
    pub(crate) fn with_defaults(self, defaults: LockedDefaults) -> Self {
        Self { defaults, ..self }
    }

    /// What a key defaults to, by its dotted name; `today` where no lock decides.
    pub(crate) fn default_of<'d>(&'d self, key: &str, today: &'d str) -> &'d str {
        // A node's section has the keys of the cluster's.
        let key = key.strip_prefix("node.").unwrap_or(key);
        self.defaults.get(key).unwrap_or(today)
    }

    pub(crate) fn report(&self, mistake: Mistake) -> Reported {
        self.mistakes.borrow_mut().push(mistake);
        Reported(())
    }

    /// Tells that there is more than the recipe's own file.
    pub(crate) fn extends(&self, extends: Extends) {
        // Only the recipe's own word counts, which is the first.
        let _ = self.extends.set(extends);
    }

    /// Where the recipe extends the file that has this place, if it is not in the recipe itself.
    pub(crate) fn extended_at(&self, place: usize) -> Option<Range<usize>> {
        let extends = self.extends.get()?;
        (extends.base <= place).then(|| extends.at.clone())
    }

    /// Everything that was reported.
    pub(crate) fn into_mistakes(self) -> Vec<Mistake> {
        self.mistakes.into_inner()
    }
}

/// A mistake at `span`; add to it with [`Mistake::label`] and its like.
pub(crate) fn mistake(span: Range<usize>, message: impl Into<String>) -> Mistake {
    Mistake {
        message: message.into(),
        span,
        label: "here".to_owned(),
        help: None,
        also: None,
        elsewhere: None,
        file: None,
    }
}

impl Mistake {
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

/// The document, as far as it can be read, and whether that is all of it. Every syntax error is
/// reported.
pub(crate) fn parse<'a>(
    checker: &Checker,
    language: &'static Section,
    text: &'a str,
) -> (Spanned<DeTable<'a>>, Result<(), Reported>) {
    let (mut document, errors) = DeTable::parse_recoverable(text);
    old_names::replace(document.get_mut(), language);
    let mut whole = Ok(());
    for error in errors {
        let at = error.span().unwrap_or(0..0);
        let message: Cow<'_, str> = match error.message() {
            "" => "invalid TOML".into(),
            message => message.into(),
        };
        whole = Err(checker.report(
            mistake(at.start.min(text.len())..at.end.min(text.len()), message)
                .label("syntax error here")
                .help("a line must be `key = value`, `[section]` or `[[section]]`; strings need \"quotes\""),
        ));
    }
    (document, whole)
}
