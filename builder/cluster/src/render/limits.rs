//! Limits on the work and the output of a template.

use minijinja::value::ValueKind;
use minijinja::{Error, ErrorKind, Value};
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The size of a template, in bytes.
pub(super) const SOURCE: usize = 1 << 20;
/// The size of the rendered text, and of any string on the way, in bytes.
pub(super) const OUTPUT: usize = 16 << 20;
/// The number of instructions that a template may execute, including those that imgbuild adds.
pub(super) const STEPS: u64 = 4_000_000;
/// In minijinja's units; a macro call costs several.
pub(super) const RECURSION: usize = 150;
/// The nesting depth of lists and maps.
const DEPTH: usize = 32;
/// The total size of the values that are printed or passed through filters, in bytes.
const DATA: usize = 128 << 20;
/// The size charged for each value, in addition to its text.
const VALUE: usize = 64;

pub(super) fn limit_error() -> Error {
    ErrorKind::OutOfFuel.into()
}

/// Counts the data that a template handles, since a single instruction can process any amount.
#[derive(Debug, Default)]
pub(super) struct DataBudget(AtomicUsize);

impl DataBudget {
    /// Charges for `value` and everything in it, and calls `check` on each of these values.
    pub(super) fn charge(
        &self,
        value: &Value,
        check: &dyn Fn(&Value) -> Result<(), Error>,
    ) -> Result<(), Error> {
        self.charge_recursively(value, check, DEPTH)
    }

    /// Charges for work that is comparable to handling `size` bytes.
    pub(super) fn charge_bytes(&self, size: usize) -> Result<(), Error> {
        if size > DATA || self.0.fetch_add(size, Ordering::Relaxed) > DATA {
            return Err(limit_error());
        }
        Ok(())
    }

    fn charge_recursively(
        &self,
        value: &Value,
        check: &dyn Fn(&Value) -> Result<(), Error>,
        depth: usize,
    ) -> Result<(), Error> {
        let size = value.as_bytes().map_or(0, <[u8]>::len);
        self.charge_bytes(VALUE + size)?;
        if size > OUTPUT || depth == 0 {
            return Err(limit_error());
        }
        check(value)?;
        match value.kind() {
            ValueKind::Seq | ValueKind::Iterable => value
                .try_iter()?
                .try_for_each(|item| self.charge_recursively(&item, check, depth - 1)),
            ValueKind::Map => value.try_iter()?.try_for_each(|key| {
                self.charge_recursively(&value.get_item(&key)?, check, depth - 1)
            }),
            _ => Ok(()),
        }
    }
}

/// A buffer that accepts at most [`OUTPUT`] bytes.
#[derive(Default)]
pub(super) struct BoundedOutput(Vec<u8>);

impl BoundedOutput {
    pub(super) fn into_text(self) -> String {
        // Templates write only strings, so nothing is lost.
        String::from_utf8_lossy_owned(self.0)
    }
}

impl io::Write for BoundedOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > OUTPUT {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
