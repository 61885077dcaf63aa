//! Adds an included part to a document.

use crate::checker::{Checker, Reported, error_at, values_equal};
use crate::print::join_key;
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The keys that tell repeated sections of one kind apart.
const IDENTITY: [&str; 4] = ["name", "path", "drop_in", "nodes"];

/// A file with an `include` key.
pub(super) struct Includer<'i> {
    pub(super) checker: &'i Checker,
    /// The file's offsets in the chain. Its values take precedence over those of its parts.
    pub(super) range: Range<usize>,
}

impl Includer<'_> {
    /// Adds `part` to `table`, whose dotted key is `path`.
    pub(super) fn merge_table<'t>(
        &self,
        table: &mut DeTable<'t>,
        part: DeTable<'t>,
        path: &str,
    ) -> Result<(), Reported> {
        let mut result = Ok(());
        for (name, value) in part {
            match table.get_mut(&**name.get_ref()) {
                Some(present) => {
                    let path = join_key(path, name.get_ref());
                    result = result.and(self.merge_value(present, value, &path));
                }
                None => {
                    table.insert(name, value);
                }
            }
        }
        result
    }

    fn merge_value<'t>(
        &self,
        present: &mut Spanned<DeValue<'t>>,
        added: Spanned<DeValue<'t>>,
        path: &str,
    ) -> Result<(), Reported> {
        let (first, second) = (present.span(), added.span());
        match (present.get_mut(), added.into_inner()) {
            (DeValue::Table(present), DeValue::Table(added)) => {
                self.merge_table(present, added, path)
            }
            (DeValue::Array(present), DeValue::Array(added)) => {
                let is_new = |item: &&Spanned<DeValue<'t>>| self.is_new(item, present, path);
                let new: Vec<_> = added.iter().filter(is_new).cloned().collect();
                for item in new {
                    present.push(item);
                }
                Ok(())
            }
            (present, added)
                if self.range.contains(&first.start) || values_equal(present, &added) =>
            {
                Ok(())
            }
            _ => Err(self.checker.report(
                error_at(second, format!("`{path}` has two different values"))
                    .label("one value")
                    .also(first, "the other value")
                    .help(format!(
                        "set `{path}` in the file that has the `include`, which takes precedence"
                    )),
            )),
        }
    }

    /// Whether `item` belongs in the list at `path`, which already has the `present` entries.
    fn is_new(
        &self,
        item: &Spanned<DeValue<'_>>,
        present: &[Spanned<DeValue<'_>>],
        path: &str,
    ) -> bool {
        let is_redefined = present.iter().any(|old| {
            self.range.contains(&old.span().start) && same_subject(old.get_ref(), item.get_ref())
        });
        let is_included_twice = present.iter().any(|old| old.span() == item.span());
        let is_repeated = present
            .iter()
            .any(|old| values_equal(old.get_ref(), item.get_ref()));
        if is_redefined || !is_repeated {
            return !is_redefined;
        }
        // Only the lists of variables are not sets: they may be a program's arguments.
        !is_included_twice && is_variable(path)
    }
}

/// Whether the dotted key is in `[vars]` or `[node.vars]`.
pub(super) fn is_variable(path: &str) -> bool {
    path.starts_with("vars.") || path.starts_with("node.vars.")
}

/// Whether two repeated sections describe the same file, unit, user or the like.
pub(super) fn same_subject(one: &DeValue<'_>, other: &DeValue<'_>) -> bool {
    let is_named = one.get("name").or_else(|| one.get("path")).is_some();
    is_named
        && IDENTITY
            .iter()
            .all(|key| match (one.get(*key), other.get(*key)) {
                (Some(one), Some(other)) => values_equal(one.get_ref(), other.get_ref()),
                (one, other) => one.is_none() && other.is_none(),
            })
}
