//! Sections that map user-defined dotted names to strings or integers.

use super::{At, Form};
use crate::checker::{Located, Reported, mistake};
use crate::language::{HasShape, Pairs, Shape};
use std::fmt::Display;
use std::ops::Range;
use std::str::FromStr;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// A name and its value.
pub(crate) type Pair<K, V> = (Located<K>, Located<V>);

impl HasShape for Pairs {
    fn shape(&'static self) -> Shape {
        Shape::Pairs(self)
    }
}

/// Returns the entries sorted by name. TOML parses an unquoted dotted name as nested tables; the
/// quoted and unquoted spellings are equivalent here.
impl<K, V> Form<Vec<Pair<K, V>>> for Pairs
where
    K: FromStr,
    K::Err: Display,
    V: FromStr,
    V::Err: Display,
{
    fn read(
        &'static self,
        at: &At<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<Vec<Pair<K, V>>, Reported> {
        let DeValue::Table(entries) = value.get_ref() else {
            return Err(at.wrong_type("a section", value));
        };
        let mut flat = Vec::new();
        flatten("", None, entries, &mut flat);
        let read: Vec<Result<Pair<K, V>, Reported>> = flat
            .into_iter()
            .map(|(name, span, value)| self.pair(at, &name, span, value))
            .collect();
        read.into_iter().collect()
    }
}

impl Pairs {
    fn pair<K, V>(
        &self,
        at: &At<'_>,
        name: &str,
        span: Range<usize>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<Pair<K, V>, Reported>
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
                mistake(span.clone(), format!("`{path}`: {why}"))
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
                mistake(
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
                    mistake(value.span(), format!("`{path}.{name}`: {why}"))
                        .label("expected one line of text")
                        .help(example()),
                )
            })
        });
        Ok((
            Located::written(key?, span),
            Located::written(value_found?, value.span()),
        ))
    }
}

/// Collects the leaves with their dotted names. A name's span covers all of its components.
fn flatten<'t, 'a>(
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
            DeValue::Table(inner) => flatten(&name, Some(start), inner, flat),
            _ => flat.push((name, start..key.span().end, value)),
        }
    }
}
