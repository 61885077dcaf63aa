//! Filters for booleans, numbers and optional values.

use crate::render::values::{self, check_defined, invalid_operation};
use minijinja::{Error, Value};

pub(super) fn bool(value: &Value) -> Result<bool, Error> {
    match value.to_string().to_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => Ok(true),
        "false" | "no" | "off" | "0" => Ok(false),
        _ if !value.is_true() => Ok(false),
        _ => Err(invalid_operation(
            "`bool` expects true, yes, on or 1, or false, no, off or 0",
        )),
    }
}

/// Only the value that is chosen needs to be defined.
pub(super) fn ternary(
    condition: &Value,
    yes: Value,
    no: Value,
    none: Option<Value>,
) -> Result<Value, Error> {
    check_defined(condition)?;
    Ok(match none {
        Some(none) if condition.is_none() => none,
        _ if condition.is_true() => yes,
        _ => no,
    })
}

/// Rounds halves to the even neighbour, as Python does.
pub(super) fn round(
    value: Value,
    precision: Option<u8>,
    method: Option<&str>,
) -> Result<Value, Error> {
    let not_a_number = || invalid_operation(format!("cannot round {}", value.kind()));
    let number = values::to_number(&value).ok_or_else(not_a_number)?;
    let digits = precision.unwrap_or_default();
    let scale = (0..digits).fold(1.0, |scale, _| scale * 10.0);
    Ok(Value::from(match method.unwrap_or("common") {
        "common" if value.is_integer() => return Ok(value),
        // Scaling would add an error of its own.
        "common" => format!("{number:.*}", usize::from(digits))
            .parse()
            .unwrap_or(number),
        "ceil" => (number * scale).ceil() / scale,
        "floor" => (number * scale).floor() / scale,
        _ => {
            return Err(invalid_operation(
                "the method must be common, ceil or floor",
            ));
        }
    }))
}
