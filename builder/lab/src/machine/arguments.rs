//! A QEMU command line under construction.

use std::ffi::OsString;
use std::path::Path;

/// A path escaped for QEMU's comma-separated options, where commas are doubled.
pub(crate) struct EscapedPath<'a>(pub(crate) &'a Path);

impl std::fmt::Display for EscapedPath<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.display().to_string().replace(',', ",,"))
    }
}

#[derive(Default)]
pub(super) struct QemuArguments(pub(super) Vec<OsString>);

impl QemuArguments {
    pub(super) fn add<const N: usize>(&mut self, words: [&str; N]) {
        self.0.extend(words.map(OsString::from));
    }

    pub(super) fn add_option(&mut self, flag: &str, value: impl Into<OsString>) {
        self.0.push(flag.into());
        self.0.push(value.into());
    }
}
