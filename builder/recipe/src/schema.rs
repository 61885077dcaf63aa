//! Generates the JSON Schema and the reference from [`crate::language`].

use crate::etcd_options::{self, OptionKind, OptionOwner};
use crate::keys::{EXTENDS, INCLUDE, RECIPE};
use crate::language::{
    DefaultSpec, EtcdOptions, MapSection, NodeOverride, Section, SectionKey, ValueShape,
};
use serde_json::{Value, json};
use std::fmt::Write as _;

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

/// Returns the recipe reference in Markdown, with a table of keys for each section.
pub fn reference() -> String {
    let mut text = format!("# Recipe reference\n\n{}\n", RECIPE.doc);
    section_reference(&mut text, &RECIPE);
    cluster_only_reference(&mut text);
    text
}

/// Writes the table of keys that nodes cannot override, with reasons, and of keys that they add to.
fn cluster_only_reference(text: &mut String) {
    // Writing to a `String` cannot fail.
    let _ = writeln!(
        text,
        "\n## What nodes cannot set for themselves\n\nA node may override every other key of the \
         cluster, in its own section of that name; it extends some lists with separate keys.\n\n| \
         key | for a node |\n|---|---|"
    );
    for section in std::iter::once(&RECIPE).chain(RECIPE.sections()) {
        for spec in section.own {
            let words = match spec.nodes {
                NodeOverride::Override | NodeOverride::OverrideOr(_) => continue,
                NodeOverride::Add(key) => format!("`{key}` is added to it"),
                NodeOverride::Never(why) => format!("the same for all: {why}"),
            };
            let path = format!("{}.{}", section.name, spec.name);
            let _ = writeln!(text, "| `{}` | {words} |", path.trim_start_matches('.'));
        }
    }
}

fn section_reference(text: &mut String, section: &'static Section) {
    // Writing to a `String` cannot fail.
    let _ = writeln!(
        text,
        "\n| key | type | default | meaning |\n|---|---|---|---|"
    );
    for key in section.keys() {
        let shape = key.shape();
        let mut words = describe_shape(&shape);
        if matches!(
            (&shape, key.absent),
            (ValueShape::Tables(_), DefaultSpec::Mistake)
        ) {
            words.push_str(", at least one");
        }
        let _ = writeln!(
            text,
            "| `{}` | {words} | {} | {}{} |",
            key.spec.name,
            key.absent.describe(),
            key.spec.doc,
            describe_choices(&shape),
        );
    }
    for key in section.keys() {
        let (header, inner) = match key.shape() {
            ValueShape::Table(inner) => (format!("[{}]", inner.name), inner),
            ValueShape::Tables(inner) => (format!("[[{}]]", inner.name), inner),
            ValueShape::Map(map) => {
                map_reference(text, section, &key, map);
                continue;
            }
            ValueShape::EtcdOptions(options) => {
                options_reference(text, section, &key, options);
                continue;
            }
            _ => continue,
        };
        let _ = writeln!(text, "\n## `{header}`\n\n{}", inner.doc);
        section_reference(text, inner);
    }
}

/// Writes the heading for a section of user-defined keys or etcd options.
fn write_inner_header(text: &mut String, section: &Section, key: &SectionKey, doc: &str) {
    let name = key.spec.name;
    let doc = match key.absent {
        DefaultSpec::Inherited(shared) => {
            format!("Overrides for this node; all other values come from `[{shared}.{name}]`.")
        }
        _ => doc.to_owned(),
    };
    let _ = writeln!(text, "\n## `[{}.{name}]`\n\n{doc}", section.name);
}

fn map_reference(text: &mut String, section: &Section, key: &SectionKey, map: &MapSection) {
    write_inner_header(text, section, key, map.doc);
    let _ = writeln!(
        text,
        "\nEvery key is {} (such as `{}`), every value {} (such as `\"{}\"`).",
        with_article(map.names.what),
        map.names.example,
        with_article(map.values.what),
        map.values.example,
    );
}

/// Writes the options that a recipe may set, then the others with the key to use instead.
fn options_reference(
    text: &mut String,
    section: &Section,
    key: &SectionKey,
    options: &EtcdOptions,
) {
    write_inner_header(text, section, key, options.doc);
    // The table appears only once, under the cluster section.
    if matches!(key.absent, DefaultSpec::Inherited(_)) {
        return;
    }
    let _ = writeln!(text, "\n| option | value | etcd |\n|---|---|---|");
    for option in etcd_options::user_settable(None) {
        let _ = writeln!(
            text,
            "| `{}` | {} | {} |",
            option.name,
            option.kind.describe(),
            option.series_text()
        );
    }
    let _ = writeln!(
        text,
        "\nAll other etcd options have their own key or are derived from the recipe:\n\n\
         | option | instead |\n|---|---|"
    );
    for option in etcd_options::ALL {
        let _ = match option.keeper {
            OptionOwner::Recipe => continue,
            OptionOwner::Key(key) => writeln!(text, "| `{}` | `{key}` |", option.name),
            OptionOwner::Builder(why) => writeln!(text, "| `{}` | {why} |", option.name),
        };
    }
}

fn with_article(words: &str) -> String {
    let article = if words.starts_with(['a', 'e', 'i', 'o', 'u']) {
        "an"
    } else {
        "a"
    };
    format!("{article} {words}")
}

fn describe_shape(shape: &ValueShape) -> String {
    match shape {
        ValueShape::Text(form) => form.what.to_owned(),
        ValueShape::Integer { min, max } => format!("{min} to {max}"),
        ValueShape::Flag => "true or false".to_owned(),
        ValueShape::Choice(choices) => choices
            .iter()
            .map(|choice| format!("`\"{}\"`", choice.name))
            .collect::<Vec<_>>()
            .join(", "),
        ValueShape::List(item) => format!("array of {}", describe_shape(item)),
        ValueShape::Table(_)
        | ValueShape::Map(_)
        | ValueShape::EtcdOptions(_)
        | ValueShape::Vars => "section".to_owned(),
        ValueShape::Tables(_) => "sections".to_owned(),
        ValueShape::Pairs(pairs) => format!("section, a {} each", pairs.what),
    }
}

fn describe_choices(shape: &ValueShape) -> String {
    match shape {
        ValueShape::Choice(choices) => choices
            .iter()
            .map(|choice| format!(" `{}`: {}.", choice.name, choice.doc))
            .collect(),
        ValueShape::List(item) => describe_choices(item),
        _ => String::new(),
    }
}
