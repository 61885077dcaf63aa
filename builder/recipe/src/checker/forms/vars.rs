//! Sections with user-defined keys and values of any type.

use super::{ValueContext, ValueForm};
use crate::checker::{Reported, error_at};
use crate::language::{HasShape, ValueShape};
use crate::values::{HIDDEN, Var, Vars};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

pub(crate) struct VarsForm;

impl HasShape for VarsForm {
    fn shape(&'static self) -> ValueShape {
        ValueShape::Vars
    }
}

impl ValueForm<Vars> for VarsForm {
    fn read(
        &'static self,
        at: &ValueContext<'_>,
        value: &Spanned<DeValue<'_>>,
    ) -> Result<Vars, Reported> {
        let DeValue::Table(entries) = value.get_ref() else {
            return Err(at.report_wrong_type("a section", value));
        };
        let names: Vec<_> = entries.keys().map(|name| check_name(at, name)).collect();
        let vars = read_table(at, entries);
        names.into_iter().collect::<Result<(), _>>().and(vars)
    }
}

/// Requires a name that can follow `vars.` in a template. Keys of nested tables are data, and can
/// be anything.
fn check_name(at: &ValueContext<'_>, name: &Spanned<impl AsRef<str>>) -> Result<(), Reported> {
    let text = name.get_ref().as_ref();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if text.starts_with(|c: char| !c.is_ascii_digit()) && text.chars().all(is_plain) {
        return Ok(());
    }
    let guess = text.replace(|c| !is_plain(c), "_");
    let help = if guess.starts_with(|c: char| c.is_ascii_alphabetic()) {
        format!("did you mean `{guess}`?")
    } else {
        "start the name with a letter".to_owned()
    };
    let message = format!("`{}`: {text:?} is not a valid variable name", at.path);
    let error = error_at(name.span(), message).label("expected letters, digits and '_'");
    Err(at.checker.report(error.help(help)))
}

fn read_table(at: &ValueContext<'_>, entries: &DeTable<'_>) -> Result<Vars, Reported> {
    let mut entries: Vec<_> = entries.iter().collect();
    entries.sort_by_key(|(name, _)| at.checker.sort_key(name.span().start));
    let all: Vec<_> = entries
        .into_iter()
        .map(|(name, value)| Ok((name.get_ref().to_string(), read_var(at, value)?)))
        .collect();
    all.into_iter().collect()
}

fn read_var(at: &ValueContext<'_>, value: &Spanned<DeValue<'_>>) -> Result<Var, Reported> {
    let refuse = |problem: &str, label: &str, help: &str| {
        let error = error_at(value.span(), format!("`{}`: {problem}", at.path));
        at.checker.report(error.label(label).help(help))
    };
    let out_of_range = || {
        let label = "expected a finite 64-bit number";
        refuse("the number is out of range", label, "write it in quotes")
    };
    match value.get_ref() {
        DeValue::String(text) if text == HIDDEN => Err(refuse(
            "the value was masked by `imgbuild show`",
            "a placeholder",
            "copy the value from the original recipe",
        )),
        DeValue::String(text) => Ok(Var::Text(text.to_string())),
        DeValue::Datetime(time) => Ok(Var::Text(time.to_string())),
        DeValue::Boolean(flag) => Ok(Var::Flag(*flag)),
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
            .map(Var::Integer)
            .map_err(|_| out_of_range()),
        DeValue::Float(number) => (number.as_str().parse().ok())
            .and_then(serde_json::Number::from_f64)
            .map(Var::Float)
            .ok_or_else(out_of_range),
        DeValue::Array(items) => {
            let all: Vec<_> = items.iter().map(|item| read_var(at, item)).collect();
            all.into_iter().collect::<Result<_, _>>().map(Var::List)
        }
        DeValue::Table(entries) => read_table(at, entries).map(Var::Table),
    }
}
