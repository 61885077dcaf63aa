//! The texts of a recipe and of the files that it extends.
//!
//! They lie one behind the other, so that one number is a place in any of them: a mistake can be
//! about two files, and each is underlined in its own.

use serde::Serialize;
use std::cell::OnceCell;
use std::fmt;

/// How many files a recipe may extend, one through the other.
pub(crate) const DEPTH: usize = 8;

/// A recipe's text, and behind it those of the files that it extends.
#[derive(Default)]
pub(crate) struct ExtendsChain([OnceCell<ChainFile>; DEPTH + 1]);

pub(crate) struct ChainFile {
    pub(crate) name: String,
    start: usize,
    /// The text behind as many blanks as there is before it: what is parsed has its place.
    padded: String,
}

impl ChainFile {
    /// The text as it is parsed.
    pub(crate) fn padded(&self) -> &str {
        &self.padded
    }

    /// The text as it is written.
    pub(crate) fn text(&self) -> &str {
        self.padded.get(self.start..).unwrap_or_default()
    }

    pub(crate) const fn start(&self) -> usize {
        self.start
    }
}

impl ExtendsChain {
    /// Adds the next file; there is no place for more than [`DEPTH`] behind the recipe.
    pub(crate) fn add(&self, name: &str, text: &str) -> Option<&ChainFile> {
        let mut start = 0;
        for place in &self.0 {
            match place.get() {
                Some(file) => start = file.padded.len() + 1,
                None => {
                    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
                    return Some(place.get_or_init(|| ChainFile {
                        name: name.to_owned(),
                        start,
                        padded: format!("{:start$}{text}", ""),
                    }));
                }
            }
        }
        None
    }

    /// The files, the recipe first.
    pub(crate) fn files(&self) -> impl DoubleEndedIterator<Item = &ChainFile> {
        self.0.iter().filter_map(OnceCell::get)
    }

    /// Whether the recipe extends another file.
    pub(crate) fn is_extended(&self) -> bool {
        self.files().count() > 1
    }

    /// The file that has this place.
    pub(crate) fn file_at(&self, at: usize) -> Option<&ChainFile> {
        self.files().rfind(|file| file.start <= at)
    }

    /// The same as people look for it.
    pub(crate) fn place(&self, at: usize) -> Option<SourceLocation> {
        let file = self.file_at(at)?;
        let before = file.padded.as_bytes().get(file.start..at)?;
        Some(SourceLocation {
            file: file.name.clone(),
            line: 1 + before.iter().filter(|byte| **byte == b'\n').count(),
        })
    }
}

/// Where something is written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SourceLocation {
    /// The file, as errors call it.
    pub file: String,
    /// The line, counted from 1.
    pub line: usize,
}

impl fmt::Display for SourceLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}
