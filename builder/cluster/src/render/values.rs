//! Checks on values, and their conversion to text.

use minijinja::value::ValueKind;
use minijinja::{Error, ErrorKind, Value};

pub(super) fn invalid_operation(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidOperation, message.into())
}

pub(super) fn check_defined(value: &Value) -> Result<(), Error> {
    match value.kind() {
        ValueKind::Undefined | ValueKind::Invalid => Err(ErrorKind::UndefinedError.into()),
        _ => Ok(()),
    }
}

pub(super) fn check_printable(value: &Value) -> Result<(), Error> {
    if value.kind() == ValueKind::Bytes {
        return Err(invalid_operation(
            "binary data must be encoded with `b64encode`",
        ));
    }
    check_defined(value)
}

pub(super) fn is_list(value: &Value) -> bool {
    matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable)
}

/// Replaces tuples and iterators with lists, at all levels outside of maps.
pub(super) fn to_nested_lists(value: &Value) -> Value {
    match value.try_iter() {
        Ok(items) if is_list(value) => items.map(|item| to_nested_lists(&item)).collect(),
        _ => value.clone(),
    }
}

pub(super) fn to_number(value: &Value) -> Option<f64> {
    value.clone().try_into().ok()
}

/// Returns the keys and values of a map.
pub(super) fn map_entries(map: &Value) -> Result<Vec<(Value, Value)>, Error> {
    let object = map.as_object().filter(|_| map.kind() == ValueKind::Map);
    let entries = object.and_then(|object| object.try_iter_pairs());
    entries
        .map(Iterator::collect)
        .ok_or_else(|| invalid_operation(format!("expected a table, found {}", map.kind())))
}

/// Sorts a map by its keys.
pub(super) fn sort_map(map: &Value) -> Result<Value, Error> {
    let mut entries = map_entries(map)?;
    entries.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(Value::from_pairs(entries))
}

/// Refuses values that have no order between them. minijinja would order them by their types.
pub(super) fn check_order(left: &Value, right: &Value) -> Result<(), Error> {
    match (left.kind(), right.kind()) {
        (ValueKind::Undefined, _) | (_, ValueKind::Undefined) => Ok(()),
        _ if is_list(left) && is_list(right) => {
            let deciding = left
                .try_iter()?
                .zip(right.try_iter()?)
                .find(|(left, right)| left != right);
            deciding.map_or(Ok(()), |(left, right)| check_order(&left, &right))
        }
        (left, right) if left == right && left != ValueKind::Map => Ok(()),
        (left, right) => Err(invalid_operation(format!(
            "cannot compare {left} with {right}; convert them with `| int`, `| float` or `| string`"
        ))),
    }
}

/// Converts a value to a string. Undefined and binary values are left for the caller to handle.
pub(super) fn to_text(value: &Value) -> Value {
    match value.kind() {
        ValueKind::Undefined | ValueKind::Invalid | ValueKind::String | ValueKind::Bytes => {
            value.clone()
        }
        _ => python_literal(value).into(),
    }
}

/// Writes a value as Python does, except that booleans are written as in the recipe.
fn python_literal(value: &Value) -> String {
    let inner = |value: Value| python_literal(&value);
    match value.kind() {
        ValueKind::Bool => value.is_true().to_string(),
        ValueKind::Seq | ValueKind::Iterable => {
            let items = value.try_iter().into_iter().flatten().map(inner);
            format!("[{}]", Vec::from_iter(items).join(", "))
        }
        ValueKind::Map => {
            let entries = map_entries(value).into_iter().flatten();
            let entries = entries.map(|(key, value)| format!("{}: {}", inner(key), inner(value)));
            format!("{{{}}}", Vec::from_iter(entries).join(", "))
        }
        ValueKind::String => string_literal(&value.to_string()),
        _ if value.is_integer() => value.to_string(),
        _ => to_number(value).map_or_else(|| value.to_string(), float_literal),
    }
}

fn string_literal(text: &str) -> String {
    let quote = if text.contains('\'') && !text.contains('"') {
        '"'
    } else {
        '\''
    };
    let escaped = text.chars().map(|c| match c {
        _ if c == quote || "\\\n\r\t".contains(c) => c.escape_default().to_string(),
        _ if c.is_control() => format!("\\x{:02x}", u32::from(c)),
        _ => c.to_string(),
    });
    format!("{quote}{}{quote}", String::from_iter(escaped))
}

/// Python gives an exponent a sign and at least two digits.
pub(super) fn float_literal(number: f64) -> String {
    let text = format!("{number:?}").to_lowercase();
    match text
        .split_once('e')
        .map(|(digits, exponent)| (digits, exponent.parse::<i32>()))
    {
        Some((digits, Ok(exponent))) => format!("{digits}e{exponent:+03}"),
        _ => text,
    }
}
