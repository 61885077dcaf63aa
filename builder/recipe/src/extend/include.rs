//! Adds an included part to a document.

use crate::checker::{Checker, Reported, mistake, same};
use crate::print::dotted;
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
    pub(super) fn add<'t>(
        &self,
        table: &mut DeTable<'t>,
        part: DeTable<'t>,
        path: &str,
    ) -> Result<(), Reported> {
        let mut result = Ok(());
        for (name, value) in part {
            match table.get_mut(&**name.get_ref()) {
                Some(present) => {
                    let path = dotted(path, name.get_ref());
                    result = result.and(self.combine(present, value, &path));
                }
                None => {
                    table.insert(name, value);
                }
            }
        }
        result
    }

    fn combine<'t>(
        &self,
        present: &mut Spanned<DeValue<'t>>,
        added: Spanned<DeValue<'t>>,
        path: &str,
    ) -> Result<(), Reported> {
        let (first, second) = (present.span(), added.span());
        match (present.get_mut(), added.into_inner()) {
            (DeValue::Table(present), DeValue::Table(added)) => self.add(present, added, path),
            (DeValue::Array(present), DeValue::Array(added)) => {
                let is_new = |item: &&Spanned<DeValue<'t>>| {
                    !present.iter().any(|old| self.covers(old, item.get_ref()))
                };
                let new: Vec<_> = added.iter().filter(is_new).cloned().collect();
                for item in new {
                    present.push(item);
                }
                Ok(())
            }
            (present, added) if self.range.contains(&first.start) || same(present, &added) => {
                Ok(())
            }
            _ => Err(self.checker.report(
                mistake(second, format!("`{path}` has two different values"))
                    .label("one value")
                    .also(first, "the other value")
                    .help(format!(
                        "set `{path}` in the file that has the `include`, which takes precedence"
                    )),
            )),
        }
    }

    /// Whether `added` is unnecessary: it equals `present`, or the including file redefines it.
    fn covers(&self, present: &Spanned<DeValue<'_>>, added: &DeValue<'_>) -> bool {
        let is_own = self.range.contains(&present.span().start);
        same(present.get_ref(), added) || is_own && same_subject(present.get_ref(), added)
    }
}

/// Whether two repeated sections describe the same file, unit, user or the like.
pub(super) fn same_subject(one: &DeValue<'_>, other: &DeValue<'_>) -> bool {
    let is_named = one.get("name").or_else(|| one.get("path")).is_some();
    is_named
        && IDENTITY
            .iter()
            .all(|key| match (one.get(*key), other.get(*key)) {
                (Some(one), Some(other)) => same(one.get_ref(), other.get_ref()),
                (one, other) => one.is_none() && other.is_none(),
            })
}
