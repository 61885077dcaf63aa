//! The source text of a recipe and the files that it extends or includes.
//!
//! The texts are laid out consecutively, so a single offset identifies a position in any of them.
//! An error can therefore involve two files and underline a span in each.

use serde::Serialize;
use std::cell::OnceCell;
use std::fmt;
use std::ops::Range;

/// Maximum nesting of `extends` and `include`.
pub(crate) const DEPTH: usize = 8;
pub(crate) const MAX_FILES: usize = 256;

/// A recipe's text, followed by those of the files that it extends or includes.
pub(crate) struct ExtendsChain(Vec<OnceCell<ChainFile>>);

impl Default for ExtendsChain {
    fn default() -> Self {
        Self((0..MAX_FILES).map(|_| OnceCell::new()).collect())
    }
}

pub(crate) struct ChainFile {
    pub(crate) name: String,
    start: usize,
    /// The text, preceded by `start` spaces so that the parser's spans are offsets in the chain.
    padded: String,
}

impl ChainFile {
    /// Returns the padded text for the parser.
    pub(crate) fn padded(&self) -> &str {
        &self.padded
    }

    /// Returns the text without padding.
    pub(crate) fn text(&self) -> &str {
        self.padded.get(self.start..).unwrap_or_default()
    }

    pub(crate) const fn start(&self) -> usize {
        self.start
    }

    /// Returns the file's offsets in the chain.
    pub(crate) const fn range(&self) -> Range<usize> {
        self.start..self.padded.len()
    }
}

impl ExtendsChain {
    /// Appends a file, unless it is already there. Returns `None` if there are too many files.
    pub(crate) fn add_file(&self, name: &str, text: &str) -> Option<&ChainFile> {
        let mut start = 0;
        for place in &self.0 {
            match place.get() {
                Some(file) if file.name == name => return Some(file),
                Some(file) => start = file.padded.len() + 1,
                None => {
                    let text = text.trim_prefix('\u{feff}');
                    return Some(place.get_or_init(|| ChainFile {
                        name: name.to_owned(),
                        start,
                        padded: " ".repeat(start) + &unix_lines(text),
                    }));
                }
            }
        }
        None
    }

    /// Returns the files, starting with the recipe.
    pub(crate) fn files(&self) -> impl DoubleEndedIterator<Item = &ChainFile> {
        self.0.iter().filter_map(OnceCell::get)
    }

    /// Whether the recipe extends or includes another file.
    pub(crate) fn is_extended(&self) -> bool {
        self.files().count() > 1
    }

    /// Returns the file that contains offset `at`.
    pub(crate) fn file_at(&self, at: usize) -> Option<&ChainFile> {
        self.files().rfind(|file| file.start <= at)
    }

    /// Converts an offset to a file name and line number.
    pub(crate) fn locate_offset(&self, at: usize) -> Option<SourceLocation> {
        let file = self.file_at(at)?;
        let before = file.padded.as_bytes().get(file.start..at)?;
        Some(SourceLocation {
            file: file.name.clone(),
            line: 1 + before.iter().filter(|byte| **byte == b'\n').count(),
        })
    }
}

/// Converts Windows line endings, which the TOML parser would keep in multi-line strings.
pub(crate) fn unix_lines(text: &str) -> String {
    text.replace("\r\n", "\n")
}

/// A position in a source file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SourceLocation {
    /// The file name shown in errors.
    pub file: String,
    /// The 1-based line number.
    pub line: usize,
}

impl fmt::Display for SourceLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}
