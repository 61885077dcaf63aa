//! Checks for sections that are enabled by a single key.

use crate::checker::{KeyDeclaration, Reported, Table, error_at};

/// Describes a section that is disabled.
pub(super) struct DisabledSection {
    /// The key that enables it.
    pub(super) by: &'static dyn KeyDeclaration,
    /// The reason that the other keys have no effect, as a sentence ending.
    pub(super) why: &'static str,
    /// Span label that names the condition under which they take effect.
    pub(super) only: &'static str,
    /// Keys that take effect even when the section is disabled.
    pub(super) except: &'static [&'static dyn KeyDeclaration],
    /// A value that enables it, as TOML.
    pub(super) on: &'static str,
}

impl DisabledSection {
    /// Rejects the section's other keys, since they would have no effect. Keys set to their default
    /// value are allowed.
    pub(super) fn check(&self, table: &Table<'_>) -> Result<(), Reported> {
        let Self {
            by,
            why,
            only,
            except,
            on,
        } = *self;
        let switch = table.key_path(by);
        let mut result = Ok(());
        for (key, span) in table.present_keys() {
            let is_excepted = except.iter().any(|other| other.spec().name == key.name);
            if key.name == by.spec().name || is_excepted || table.is_set_to_default(key) {
                continue;
            }
            let message = format!("`{}` has no effect: {why}", table.path_of(key));
            let help = format!("turn it on with `{switch} = {on}`, or remove this");
            result = Err(table
                .checker()
                .report(error_at(span, message).label(only).help(help)));
        }
        result
    }
}
