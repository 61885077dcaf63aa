//! The filters of templates, and the checks on all values that pass through them.

mod addresses;
mod collections;
mod json;
mod password;
mod regex;
mod scalars;
mod strings;
mod table;
mod yaml;

use super::limits;
use super::session::RenderSession;
use super::values::{self, check_defined, check_printable, invalid_operation};
use minijinja::value::{Rest, ValueKind, ValueOrKwargs};
use minijinja::{Environment, Error, ErrorKind, State, Value};
use std::sync::Arc;
use table::Filter;

pub(super) fn filter_names(session: &Arc<RenderSession>) -> Vec<&'static str> {
    table::all_filters(session).into_keys().collect()
}

pub(super) fn register(environment: &mut Environment<'_>, session: &Arc<RenderSession>) {
    for (name, filter) in table::all_filters(session) {
        let session = Arc::clone(session);
        environment.add_filter(
            name,
            move |state: &mut State<'_, '_>, args: Rest<ValueOrKwargs>| {
                apply_filter(name, &filter, state, args.into_values(), &session)
            },
        );
    }
}

fn apply_filter(
    name: &str,
    filter: &Filter,
    state: &mut State<'_, '_>,
    args: Vec<Value>,
    session: &RenderSession,
) -> Result<Value, Error> {
    let args = to_positional(args, filter.parameters)?;
    // Many of Jinja's filters would turn an undefined value into an empty string.
    let check: &dyn Fn(&Value) -> Result<(), Error> = match name {
        // These only choose an argument. Looking into it would count as reading its secrets.
        "d" | "default" | "ternary" => return filter.function.call(state, &args),
        "map" | "reject" | "select" => &|_| Ok(()),
        "b64encode" | "length" => &check_defined,
        _ => &check_printable,
    };
    for arg in &args {
        session.budget.charge(arg, check)?;
    }
    let converted = with_texts(name, &args);
    check_growth(name, &converted)?;
    let result = match filter.function.call(state, &converted) {
        // `%d` needs a boolean as a number.
        Err(_) if name == "format" => filter.function.call(state, &args),
        result => result,
    };
    let input = args.first().and_then(Value::as_str);
    match (
        result,
        input.and_then(|text| session.find_placeholder(text)),
    ) {
        (Ok(_), Some(placeholder)) if name == "b64encode" => Ok(placeholder.into()),
        (Ok(tuples), _) if matches!(name, "dictsort" | "items" | "zip") => tuples
            .try_iter()?
            .map(|tuple| tuple.try_iter().map(Value::from_iter))
            .collect(),
        // The real secret may well be a number, or base64.
        (Err(error), Some(placeholder))
            if error.kind() == ErrorKind::InvalidOperation && name != "password_hash" =>
        {
            Ok(placeholder.into())
        }
        (result, _) => result,
    }
}

/// Moves keyword arguments to their positions, with `none` in the gaps. minijinja would pass them
/// all as one table in the next position.
fn to_positional(mut args: Vec<Value>, parameters: &[&str]) -> Result<Vec<Value>, Error> {
    let Some(keywords) = args.pop_if(|last| last.is_kwargs() && !parameters.is_empty()) else {
        return Ok(args);
    };
    let given = args.len();
    for (name, value) in values::map_entries(&keywords)? {
        let at = parameters
            .iter()
            .position(|known| name.as_str() == Some(known));
        let at = at
            .map(|at| at + 1)
            .filter(|at| *at >= given)
            .ok_or_else(|| {
                invalid_operation(format!(
                    "unexpected argument `{name}`; this filter takes {}",
                    parameters.join(", ")
                ))
            })?;
        args.resize(args.len().max(at + 1), Value::from(()));
        args[at] = value;
    }
    Ok(args)
}

/// Converts the arguments that a filter uses as text, so that they look as if they were printed.
fn with_texts(name: &str, args: &[Value]) -> Vec<Value> {
    let convert = |(at, arg): (usize, &Value)| {
        let is_text = match name {
            "b64encode" | "capitalize" | "e" | "escape" | "indent" | "lower" | "regex_replace"
            | "safe" | "string" | "title" | "trim" | "upper" => at == 0,
            "replace" => at < 3,
            "format" => !matches!(arg.kind(), ValueKind::Number | ValueKind::Map),
            "urlencode" | "pprint" => arg.kind() == ValueKind::Bool,
            _ => false,
        };
        match (name == "format").then(|| values::map_entries(arg)) {
            _ if is_text => values::to_text(arg),
            Some(Ok(entries)) => {
                let flag = |value: Value| {
                    if value.kind() == ValueKind::Bool {
                        values::to_text(&value)
                    } else {
                        value
                    }
                };
                Value::from_pairs(entries.into_iter().map(|(key, value)| (key, flag(value))))
            }
            _ => arg.clone(),
        }
    };
    args.iter().enumerate().map(convert).collect()
}

/// Stops the filters that multiply their input before they allocate too much.
fn check_growth(name: &str, args: &[Value]) -> Result<(), Error> {
    let Some((input, rest)) = args.split_first() else {
        return Ok(());
    };
    let length = |value: &Value| value.len().unwrap_or(1);
    let text = input.as_str().unwrap_or_default();
    let largest_number = || {
        let keyword = |kwargs: &Value| kwargs.get_attr("width").ok()?.as_usize();
        let numbers = rest
            .iter()
            .filter_map(|arg| arg.as_usize().or_else(|| keyword(arg)).or(arg.len()));
        numbers.max().unwrap_or_default()
    };
    let (count, size) = match (name, rest) {
        ("indent", _) => (text.lines().count().max(1), largest_number()),
        ("batch" | "slice", _) => (size_of::<Value>(), largest_number()),
        ("join", [separator, ..]) => (length(input), length(separator)),
        ("replace", [old, new, ..]) => {
            let matches = text.matches(old.as_str().unwrap_or_default());
            (matches.count(), length(new))
        }
        _ => return Ok(()),
    };
    if count.saturating_mul(size) > limits::OUTPUT {
        return Err(limits::limit_error());
    }
    Ok(())
}
