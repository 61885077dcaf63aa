//! Sections that map user-defined dotted names to strings or integers.

use super::{ValueContext, ValueForm};
use crate::checker::{Located, Reported, error_at};
use crate::language::{HasShape, PairsSection, ValueShape};
use std::fmt::Display;
use std::ops::Range;
use std::str::FromStr;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A name and its value.
pub(crate) type LocatedPair<K, V> = (Located<K>, Located<V>);

impl HasShape for PairsSection {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Pairs(self)
    }
}

/// Returns the entries sorted by name. TOML parses an unquoted dotted name as nested tables; the
/// quoted and unquoted spellings are equivalent here.
impl<K, V> ValueForm<Vec<LocatedPair<K, V>>> for PairsSection
where
    K: FromStr,
    K::Err: Display,
    V: FromStr,
    V::Err: Display,
{
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<Vec<LocatedPair<K, V>>, Reported> {
        let DeValue::Table(entries) = value.get_ref() else {
            return Err(at.report_wrong_type("a section", value));
        };
        let mut flat = Vec::new();
        flatten_table("", None, entries, &mut flat);
        let read: Vec<Result<LocatedPair<K, V>, Reported>> = flat
            .into_iter()
            .map(|(name, span, value)| self.read_pair(at, &name, span, value))
            .collect();
        read.into_iter().collect()
    }
}

impl PairsSection {
    fn read_pair<K, V>(
        &self,
        at: &ValueContext<'_>,
        name: &str,
        span: Range<usize>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<LocatedPair<K, V>, Reported>
    where
        K: FromStr,
        K::Err: Display,
        V: FromStr,
        V::Err: Display,
    {
        let (checker, path) = (at.checker, at.path);
        let example = || format!("for example `{}`", self.example);
        let key = name.parse::<K>().map_err(|why| {
            checker.report(
                error_at(span.clone(), format!("`{path}`: {why}"))
                    .label(format!("expected: {}", self.what))
                    .help(example()),
            )
        });
        let text = match value.get_ref() {
            DeValue::String(text) => Ok(text.to_string()),
            DeValue::Integer(number) => {
                match i64::from_str_radix(number.as_str(), number.radix()) {
                    Ok(number) => Ok(number.to_string()),
                    Err(_) => Err("a smaller number, or text in quotes"),
                }
            }
            DeValue::Boolean(true) => Err("1 instead of true"),
            DeValue::Boolean(false) => Err("0 instead of false"),
            _ => Err("a whole number, or text in quotes"),
        };
        let text = text.map_err(|expected| {
            let found = value.get_ref().type_str();
            checker.report(
                error_at(
                    value.span(),
                    format!("`{path}.{name}` cannot be of type {found}"),
                )
                .label(format!("expected {expected}"))
                .help(example()),
            )
        });
        let value_found = text.and_then(|text| {
            text.parse::<V>().map_err(|why| {
                checker.report(
                    error_at(value.span(), format!("`{path}.{name}`: {why}"))
                        .label("expected one line of text")
                        .help(example()),
                )
            })
        });
        Ok((
            Located::explicit(key?, span),
            Located::explicit(value_found?, value.span()),
        ))
    }
}

/// Collects the leaves with their dotted names. A name's span covers all of its components.
fn flatten_table<'t, 'a>(
    prefix: &str,
    start: Option<usize>,
    table: &'t DeTable<'a>,
    flat: &mut Vec<(String, Range<usize>, &'t Spanned<DeValue<'a>>)>,
) {
    for (key, value) in table {
        let name = match prefix {
            "" => key.get_ref().to_string(),
            prefix => format!("{prefix}.{}", key.get_ref()),
        };
        // With a header such as [kernel.sysctl.vm] the name is not contiguous, so fall back to its
        // last component.
        let start = start
            .filter(|&start| start < key.span().start)
            .unwrap_or(key.span().start);
        match value.get_ref() {
            DeValue::Table(inner) => flatten_table(&name, Some(start), inner, flat),
            _ => flat.push((name, start..key.span().end, value)),
        }
    }
}
