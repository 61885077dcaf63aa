//! Validates `--json` output against the committed schema.

use crate::support::repository;
use jsonschema::Validator;
use serde_json::Value;
use std::sync::LazyLock;

/// Returns a validator for `docs/output.schema.json` that also rejects unknown fields.
pub fn output_schema() -> &'static Validator {
    static SCHEMA: LazyLock<Validator> = LazyLock::new(compile_schema);
    &SCHEMA
}

fn compile_schema() -> Validator {
    let text = fs_err::read_to_string(repository().join("docs/output.schema.json")).unwrap();
    let mut schema: Value = serde_json::from_str(&text).unwrap();
    for definition in schema["$defs"].as_object_mut().unwrap().values_mut() {
        close(definition);
    }
    jsonschema::draft202012::new(&schema).unwrap()
}

fn close(schema: &mut Value) {
    let Some(object) = schema.as_object_mut() else {
        return;
    };
    if object.contains_key("properties") {
        object.insert("additionalProperties".to_owned(), false.into());
    }
    object
        .get_mut("oneOf")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
        .for_each(close);
}

/// Parses a line of `--json` output and asserts that it matches the schema.
#[track_caller]
pub fn message(line: &str) -> Value {
    let value: Value = serde_json::from_str(line).unwrap();
    if let Some(error) = output_schema().iter_errors(&value).next() {
        panic!("{error}: {line}");
    }
    value
}
