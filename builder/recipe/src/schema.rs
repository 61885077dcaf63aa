//! Generates the JSON Schema from [`crate::language`].

use crate::etcd_options::{self, OptionKind};
use crate::keys::{EXTENDS, INCLUDE, RECIPE};
use crate::language::{DefaultSpec, EtcdOptions, Section, ValueShape};
use serde_json::{Value, json};

/// Returns the JSON Schema (draft 2020-12) for recipes, for use in TOML-aware editors. It covers
/// every key, type, keyword and pattern, but not constraints between keys.
pub fn schema() -> Value {
    let mut schema = section_schema(&RECIPE, RequiredKeysScope::Elsewhere);
    // Required keys may be in the other files.
    let others = [EXTENDS.spec.name, INCLUDE.spec.name].map(|key| json!({ "required": [key] }));
    schema["if"] = json!({ "anyOf": others });
    schema["else"] = required_keys_schema(&RECIPE);
    schema["$schema"] = "https://json-schema.org/draft/2020-12/schema".into();
    schema["title"] = "imgbuild recipe".into();
    schema
}

/// The place where a section's required keys are listed in the schema.
#[derive(Clone, Copy)]
enum RequiredKeysScope {
    Here,
    /// In [`required_keys_schema`], because one file may contain only part of the section.
    Elsewhere,
}

/// Returns the schema of required keys for a complete recipe, whose sections may span several
/// files.
fn required_keys_schema(section: &'static Section) -> Value {
    let inner: serde_json::Map<String, Value> = section
        .keys()
        .filter_map(|key| match key.shape() {
            ValueShape::Table(inner) => {
                Some((key.spec.name.to_owned(), required_keys_schema(inner)))
            }
            _ => None,
        })
        .collect();
    json!({ "required": required_keys(section), "properties": inner })
}

fn required_keys(section: &'static Section) -> Vec<&'static str> {
    section
        .keys()
        .filter(|key| matches!(key.absent, DefaultSpec::Mistake))
        .map(|key| key.spec.name)
        .collect()
}

fn section_schema(section: &'static Section, needs: RequiredKeysScope) -> Value {
    let mut properties = serde_json::Map::new();
    for key in section.keys() {
        let shape = key.shape();
        let mut value = shape_schema(&shape, needs);
        if matches!(
            (&shape, key.absent),
            (ValueShape::Tables(_), DefaultSpec::Mistake)
        ) {
            value["minItems"] = 1.into();
        }
        value["description"] = key.spec.doc.into();
        if let DefaultSpec::Default(text) = key.absent
            && let Some(default) = default_json(text)
        {
            value["default"] = default;
        }
        properties.insert(key.spec.name.to_owned(), value);
    }
    let required = match needs {
        RequiredKeysScope::Here => required_keys(section),
        RequiredKeysScope::Elsewhere => Vec::new(),
    };
    json!({
        "type": "object",
        "description": section.doc,
        "properties": properties,
        "required": required,
        "additionalProperties": false,
    })
}

fn shape_schema(shape: &ValueShape, needs: RequiredKeysScope) -> Value {
    match shape {
        ValueShape::Text(text) => json!({
            "type": "string",
            "pattern": text.pattern,
            "examples": [text.example],
        }),
        ValueShape::Integer { min, max } => json!({
            "type": "integer",
            "minimum": min,
            "maximum": max,
        }),
        ValueShape::Flag => json!({ "type": "boolean" }),
        ValueShape::Choice(choices) => json!({
            "enum": choices.iter().map(|choice| choice.name).collect::<Vec<_>>(),
        }),
        ValueShape::List(item) => json!({ "type": "array", "items": shape_schema(item, needs) }),
        ValueShape::Table(section) => section_schema(section, needs),
        ValueShape::Tables(section) => json!({
            "type": "array",
            "items": section_schema(section, RequiredKeysScope::Here),
        }),
        ValueShape::Map(map) => json!({
            "type": "object",
            "description": map.doc,
            "patternProperties": { (map.names.pattern): {
                "type": "string",
                "pattern": map.values.pattern,
                "examples": [map.values.example],
            } },
            "additionalProperties": false,
        }),
        ValueShape::EtcdOptions(options) => options_schema(options),
        ValueShape::Vars => json!({
            "type": "object",
            "propertyNames": { "pattern": "^[A-Za-z_][A-Za-z0-9_]*$" },
        }),
        // Allow tables too, because an unquoted dotted name parses as one.
        ValueShape::Pairs(pairs) => json!({
            "type": "object",
            "propertyNames": { "pattern": pairs.pattern },
            "additionalProperties": { "type": ["string", "integer", "object"] },
        }),
    }
}

/// Returns the schema of the etcd options that a recipe may set. Only the parser checks which
/// release supports each.
fn options_schema(options: &EtcdOptions) -> Value {
    let properties: serde_json::Map<String, Value> = etcd_options::user_settable(None)
        .map(|option| {
            let mut value = match option.kind {
                OptionKind::Flag => json!({ "type": "boolean" }),
                OptionKind::Number(most) => {
                    json!({ "type": "integer", "minimum": 0, "maximum": most })
                }
                OptionKind::Choice(words) => json!({ "enum": words }),
                OptionKind::Duration => json!({
                    "type": "string",
                    "pattern": "^(0|([0-9.]+(ns|us|ms|s|m|h))+)$",
                }),
                OptionKind::Text => json!({ "type": "string" }),
                OptionKind::Path => json!({ "type": "string", "pattern": "^/" }),
                OptionKind::List | OptionKind::Joined => json!({
                    "type": "array",
                    "items": { "type": "string", "pattern": "^[^,]+$" },
                }),
                OptionKind::Gates => json!({
                    "type": "array",
                    "items": { "type": "string", "pattern": "^[A-Za-z0-9]+=(true|false)$" },
                }),
            };
            value["description"] = format!("etcd {}", option.series_text()).into();
            (option.name.to_owned(), value)
        })
        .collect();
    json!({
        "type": "object",
        "description": options.doc,
        "properties": properties,
        "required": [],
        "additionalProperties": false,
    })
}

/// Converts a default value from TOML to JSON.
fn default_json(text: &str) -> Option<Value> {
    let table: toml::Table = format!("value = {text}").parse().ok()?;
    serde_json::to_value(table.get("value")?).ok()
}
