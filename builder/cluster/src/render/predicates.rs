//! Jinja's tests, as in `value is string`.

use super::operators;
use super::session::RenderSession;
use super::values::{self, check_defined, invalid_operation};
use minijinja::value::{Rest, ValueKind};
use minijinja::{Environment, Error, Value};
use std::sync::{Arc, LazyLock};

const ORDERING: &str = "lt lessthan < le <= gt greaterthan > ge >=";
const NUMERIC: &str = "odd even divisibleby";
/// The remaining tests that need a defined value.
const OTHER: &str = "eq equalto == ne != in sameas none true false boolean number integer int float \
                     string sequence iterable mapping lower upper";

/// Provides minijinja's built-in tests.
static ORIGINAL: LazyLock<Environment<'static>> = LazyLock::new(Environment::new);

pub(super) fn register(environment: &mut Environment<'_>, session: &Arc<RenderSession>) {
    for group in [ORDERING, NUMERIC, OTHER] {
        for name in group.split(' ') {
            let session = Arc::clone(session);
            environment.add_test(name, move |args: Rest<Value>| {
                let args = check_arguments(group, args.0, &session)?;
                match args.first().and_then(|value| run_python_test(name, value)) {
                    Some(result) => Ok(result),
                    None => ORIGINAL.empty_state().perform_test(name, &args),
                }
            });
        }
    }
}

fn check_arguments(
    group: &str,
    args: Vec<Value>,
    session: &RenderSession,
) -> Result<Vec<Value>, Error> {
    let is_number = |arg: &Value| match arg.as_str() {
        Some(text) => session.find_placeholder(text).is_some(),
        None => arg.is_number(),
    };
    args.iter().try_for_each(check_defined)?;
    match (group, &args[..]) {
        (ORDERING, [left, right]) => {
            operators::make_comparable(session, [left.clone(), right.clone()]).map(Vec::from)
        }
        (NUMERIC, [_, divisor]) if !divisor.is_true() => Err(invalid_operation("division by zero")),
        (NUMERIC, _) if !args.iter().all(is_number) => Err(invalid_operation(
            "expected a number; convert the value with `| int`",
        )),
        _ => Ok(args),
    }
}

/// Performs the tests that minijinja defines differently.
fn run_python_test(name: &str, value: &Value) -> Option<bool> {
    let has = |case: fn(char) -> bool| value.as_str().map(|text| text.contains(case));
    Some(match name {
        "number" => matches!(value.kind(), ValueKind::Number | ValueKind::Bool),
        "sequence" | "iterable" => {
            values::is_list(value) || matches!(value.kind(), ValueKind::String | ValueKind::Map)
        }
        "lower" => has(char::is_lowercase)? && !has(char::is_uppercase)?,
        "upper" => has(char::is_uppercase)? && !has(char::is_lowercase)?,
        _ => return None,
    })
}
