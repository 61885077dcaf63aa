//! Generates the JSON Schema and the reference from [`crate::language`].

use crate::etcd_options::{self, OptionKind, OptionOwner};
use crate::keys::{EXTENDS, INCLUDE, RECIPE};
use crate::language::{DefaultSpec, EtcdOptions, MapSection, Nodes, Section, SectionKey, Shape};
use serde_json::{Value, json};
use std::fmt::Write as _;

/// Returns the JSON Schema (draft 2020-12) for recipes, for use in TOML-aware editors. It covers
/// every key, type, keyword and pattern, but not constraints between keys.
pub fn schema() -> Value {
    let mut schema = section_schema(&RECIPE, Needs::Elsewhere);
    // Required keys may be in the other files.
    let others = [EXTENDS.spec.name, INCLUDE.spec.name].map(|key| json!({ "required": [key] }));
    schema["if"] = json!({ "anyOf": others });
    schema["else"] = needs(&RECIPE);
    schema["$schema"] = "https://json-schema.org/draft/2020-12/schema".into();
    schema["title"] = "imgbuild recipe".into();
    schema
}

/// The place where a section's required keys are listed in the schema.
#[derive(Clone, Copy)]
enum Needs {
    Here,
    /// In [`needs`], because one file may contain only part of the section.
    Elsewhere,
}

/// Returns the schema of required keys for a complete recipe, whose sections may span several
/// files.
fn needs(section: &'static Section) -> Value {
    let inner: serde_json::Map<String, Value> = section
        .keys()
        .filter_map(|key| match key.shape() {
            Shape::Table(inner) => Some((key.spec.name.to_owned(), needs(inner))),
            _ => None,
        })
        .collect();
    json!({ "required": required(section), "properties": inner })
}

fn required(section: &'static Section) -> Vec<&'static str> {
    section
        .keys()
        .filter(|key| matches!(key.absent, DefaultSpec::Mistake))
        .map(|key| key.spec.name)
        .collect()
}

fn section_schema(section: &'static Section, needs: Needs) -> Value {
    let mut properties = serde_json::Map::new();
    for key in section.keys() {
        let shape = key.shape();
        let mut value = shape_schema(&shape, needs);
        if matches!(
            (&shape, key.absent),
            (Shape::Tables(_), DefaultSpec::Mistake)
        ) {
            value["minItems"] = 1.into();
        }
        value["description"] = key.spec.doc.into();
        if let DefaultSpec::Default(text) = key.absent
            && let Some(default) = default_json(text)
        {
            value["default"] = default;
        }
        if let Some(old) = key.spec.formerly {
            let mut value = value.clone();
            value["description"] = format!("The old name of `{}`.", key.spec.name).into();
            value["deprecated"] = true.into();
            properties.insert(old.to_owned(), value);
        }
        properties.insert(key.spec.name.to_owned(), value);
    }
    let required = match needs {
        Needs::Here => required(section),
        Needs::Elsewhere => Vec::new(),
    };
    json!({
        "type": "object",
        "description": section.doc,
        "properties": properties,
        "required": required,
        "additionalProperties": false,
    })
}

fn shape_schema(shape: &Shape, needs: Needs) -> Value {
    match shape {
        Shape::Text(text) => json!({
            "type": "string",
            "pattern": text.pattern,
            "examples": [text.example],
        }),
        Shape::Integer { min, max } => json!({
            "type": "integer",
            "minimum": min,
            "maximum": max,
        }),
        Shape::Flag => json!({ "type": "boolean" }),
        Shape::Choice(choices) => json!({
            "enum": choices.iter().map(|choice| choice.name).collect::<Vec<_>>(),
        }),
        Shape::List(item) => json!({ "type": "array", "items": shape_schema(item, needs) }),
        Shape::Table(section) => section_schema(section, needs),
        Shape::Tables(section) => json!({
            "type": "array",
            "items": section_schema(section, Needs::Here),
        }),
        Shape::Map(map) => json!({
            "type": "object",
            "description": map.doc,
            "patternProperties": { (map.names.pattern): {
                "type": "string",
                "pattern": map.values.pattern,
                "examples": [map.values.example],
            } },
            "additionalProperties": false,
        }),
        Shape::EtcdOptions(options) => options_schema(options),
        Shape::Vars => json!({
            "type": "object",
            "propertyNames": { "pattern": "^[A-Za-z_][A-Za-z0-9_]*$" },
        }),
        // Allow tables too, because an unquoted dotted name parses as one.
        Shape::Pairs(pairs) => json!({
            "type": "object",
            "propertyNames": { "pattern": pairs.pattern },
            "additionalProperties": { "type": ["string", "integer", "object"] },
        }),
    }
}

/// Returns the schema of the etcd options that a recipe may set. Only the parser checks which
/// release supports each.
fn options_schema(options: &EtcdOptions) -> Value {
    let properties: serde_json::Map<String, Value> = etcd_options::free(None)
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
                Nodes::Override | Nodes::OverrideOr(_) => continue,
                Nodes::Add(key) => format!("`{key}` is added to it"),
                Nodes::Never(why) => format!("the same for all: {why}"),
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
        let mut words = shape_words(&shape);
        if matches!(
            (&shape, key.absent),
            (Shape::Tables(_), DefaultSpec::Mistake)
        ) {
            words.push_str(", at least one");
        }
        let _ = writeln!(
            text,
            "| `{}` | {words} | {} | {}{} |",
            key.spec.name,
            key.absent.words(),
            key.spec.doc,
            choice_words(&shape),
        );
    }
    for key in section.keys() {
        let (header, inner) = match key.shape() {
            Shape::Table(inner) => (format!("[{}]", inner.name), inner),
            Shape::Tables(inner) => (format!("[[{}]]", inner.name), inner),
            Shape::Map(map) => {
                map_reference(text, section, &key, map);
                continue;
            }
            Shape::EtcdOptions(options) => {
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
fn inner_header(text: &mut String, section: &Section, key: &SectionKey, doc: &str) {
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
    inner_header(text, section, key, map.doc);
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
    inner_header(text, section, key, options.doc);
    // The table appears only once, under the cluster section.
    if matches!(key.absent, DefaultSpec::Inherited(_)) {
        return;
    }
    let _ = writeln!(text, "\n| option | value | etcd |\n|---|---|---|");
    for option in etcd_options::free(None) {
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

fn shape_words(shape: &Shape) -> String {
    match shape {
        Shape::Text(form) => form.what.to_owned(),
        Shape::Integer { min, max } => format!("{min} to {max}"),
        Shape::Flag => "true or false".to_owned(),
        Shape::Choice(choices) => choices
            .iter()
            .map(|choice| format!("`\"{}\"`", choice.name))
            .collect::<Vec<_>>()
            .join(", "),
        Shape::List(item) => format!("array of {}", shape_words(item)),
        Shape::Table(_) | Shape::Map(_) | Shape::EtcdOptions(_) | Shape::Vars => {
            "section".to_owned()
        }
        Shape::Tables(_) => "sections".to_owned(),
        Shape::Pairs(pairs) => format!("section, a {} each", pairs.what),
    }
}

fn choice_words(shape: &Shape) -> String {
    match shape {
        Shape::Choice(choices) => choices
            .iter()
            .map(|choice| format!(" `{}`: {}.", choice.name, choice.doc))
            .collect(),
        Shape::List(item) => choice_words(item),
        _ => String::new(),
    }
}
