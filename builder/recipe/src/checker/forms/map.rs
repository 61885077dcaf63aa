//! Sections with user-defined keys and values of a single form.

use super::{LocatedPair, ValueContext, ValueForm};
use crate::checker::{Located, Reported, error_at};
use crate::language::{HasShape, MapSection, ValueShape};
use std::fmt::Display;
use std::str::FromStr;
use toml::Spanned;
use toml::de::DeValue;

impl HasShape for MapSection {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Map(self)
    }
}

/// Returns the entries in source order.
impl<N, V> ValueForm<Vec<LocatedPair<N, V>>> for MapSection
where
    N: FromStr,
    N::Err: Display,
    V: FromStr,
    V::Err: Display,
{
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<Vec<LocatedPair<N, V>>, Reported> {
        let DeValue::Table(entries) = value.get_ref() else {
            return Err(at.report_wrong_type("a section", value));
        };
        let mut written: Vec<_> = entries.iter().collect();
        written.sort_by_key(|(name, _)| name.span().start);
        let read_all: Vec<Result<LocatedPair<N, V>, Reported>> = written
            .into_iter()
            .map(|(name, value)| {
                let path = format!("{}.{}", at.path, name.get_ref());
                let read_name = self.names.parse(at, at.path, name.get_ref(), name.span());
                let text = value.get_ref().as_str().ok_or_else(|| {
                    at.checker.report(
                        error_at(value.span(), format!("`{path}` must be a string"))
                            .label("expected a string")
                            .help(format!("write it in quotes: {} = \"...\"", name.get_ref())),
                    )
                });
                let read_value =
                    text.and_then(|text| self.values.parse(at, &path, text, value.span()));
                Ok((
                    Located::explicit(read_name?, name.span()),
                    Located::explicit(read_value?, value.span()),
                ))
            })
            .collect();
        read_all.into_iter().collect()
    }
}
