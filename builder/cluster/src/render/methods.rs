//! The methods of Python's strings and dictionaries that templates commonly use.

use super::values::is_list;
use minijinja::value::ValueKind;
use minijinja::{Environment, Error, ErrorKind, State, Value};

pub(super) fn register(environment: &mut Environment<'_>) {
    environment.set_unknown_method_callback(call_method);
}

fn call_method(
    state: &mut State<'_, '_>,
    value: &Value,
    name: &str,
    args: &[Value],
) -> Result<Value, Error> {
    let with_value = || [std::slice::from_ref(value), args].concat();
    match (value.kind(), name, args) {
        (ValueKind::Map, "items", []) => state.apply_filter("items", &with_value()),
        (ValueKind::Map, "keys", []) => Ok(value.try_iter()?.collect()),
        (ValueKind::Map, "values", []) => {
            value.try_iter()?.map(|key| value.get_item(&key)).collect()
        }
        (ValueKind::Map, "get", [key, rest @ ..]) => match (value.get_item(key)?, rest) {
            (found, [default]) if found.is_undefined() => Ok(default.clone()),
            (found, []) if found.is_undefined() => Ok(Value::from(())),
            (found, _) => Ok(found),
        },
        (ValueKind::String, "lower" | "upper" | "replace" | "split", _) => {
            state.apply_filter(name, &with_value())
        }
        (ValueKind::String, "strip", _) => state.apply_filter("trim", &with_value()),
        (ValueKind::String, "join", [items]) => {
            state.apply_filter("join", &[items.clone(), value.clone()])
        }
        (ValueKind::String, "startswith" | "endswith", [affix]) => {
            let test = if name == "startswith" {
                "startingwith"
            } else {
                "endingwith"
            };
            let affixes = if is_list(affix) {
                affix.try_iter()?.collect()
            } else {
                vec![affix.clone()]
            };
            for affix in affixes {
                if state.perform_test(test, &[value.clone(), affix])? {
                    return Ok(true.into());
                }
            }
            Ok(false.into())
        }
        _ => Err(ErrorKind::UnknownMethod.into()),
    }
}
