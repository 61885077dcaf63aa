//! Line output helpers. A failed write never aborts the command.

use imgbuild_base::{Untrusted, credentials};
use std::fmt::Display;
use std::io::{self, Write};

/// Writes `text` followed by a newline, and flushes.
pub(super) fn write_line(mut to: impl Write, text: &str) -> io::Result<()> {
    writeln!(to, "{}", text.trim_end_matches('\n'))?;
    to.flush()
}

/// Writes a line to standard error, ignoring errors. Logs are often public, so credentials in URLs
/// are hidden, whichever library or server put them there.
pub(super) fn write_err(text: &str) {
    let _ = write_line(io::stderr().lock(), &credentials::hide(text));
}

/// Escapes event text, which may quote a server or an image.
pub(super) fn escape_untrusted(text: impl Display) -> String {
    Untrusted(text).lines()
}
