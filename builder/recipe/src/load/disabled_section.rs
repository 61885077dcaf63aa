//! Sections that one key switches on.

use crate::checker::{KeyDeclaration, Reported, Table, mistake};

/// A section that is off.
pub(super) struct DisabledSection {
    /// The key that switches it on.
    pub(super) by: &'static dyn KeyDeclaration,
    /// Why the others have no effect, as the end of a sentence.
    pub(super) why: &'static str,
    /// With what alone they have one.
    pub(super) only: &'static str,
    /// Keys that have an effect all the same.
    pub(super) except: &'static [&'static dyn KeyDeclaration],
    /// A value that switches it on, as TOML.
    pub(super) on: &'static str,
}

impl DisabledSection {
    /// Refuses the other keys of the section: they do nothing, which cannot be intended. The
    /// one exception is a key that says what its default says.
    pub(super) fn check(&self, table: &Table<'_>) -> Result<(), Reported> {
        let Self {
            by,
            why,
            only,
            except,
            on,
        } = *self;
        let switch = table.path(by);
        let mut result = Ok(());
        for (key, span) in table.written_keys() {
            let mut excepted = except.iter();
            let is_excepted = excepted.any(|other| other.spec().name == key.name);
            if key.name == by.spec().name || is_excepted || table.says_default(key) {
                continue;
            }
            let message = format!("`{}` has no effect: {why}", table.path_of(key));
            let help = format!("turn it on with `{switch} = {on}`, or remove this");
            result = Err(table
                .checker()
                .report(mistake(span, message).label(only).help(help)));
        }
        result
    }
}
