//! Renamed keys. Recipes can keep using the old names.

use crate::language::{Section, ValueShape};
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// Replaces old key names in a document with the current ones. If both are set, the old key is left
/// in place and reported as unknown.
pub(crate) fn replace(table: &mut DeTable<'_>, section: &'static Section) {
    for key in section.keys() {
        let name = key.spec.name;
        if let Some(old) = key.spec.formerly
            && !table.contains_key(name)
            && let Some((written, value)) = table.remove_entry(old)
        {
            let span: Range<usize> = written.span();
            table.insert(Spanned::new(span, name.into()), value);
        }
        match (key.shape(), table.get_mut(name).map(Spanned::get_mut)) {
            (ValueShape::Table(inner), Some(DeValue::Table(entries))) => replace(entries, inner),
            (ValueShape::Tables(inner), Some(DeValue::Array(sections))) => {
                for section in sections.iter_mut() {
                    if let DeValue::Table(entries) = section.get_mut() {
                        replace(entries, inner);
                    }
                }
            }
            _ => {}
        }
    }
}
