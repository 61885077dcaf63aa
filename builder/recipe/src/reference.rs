//! Generates the reference pages from [`crate::language`], in Markdown.

use crate::etcd_options::{self, OptionOwner};
use crate::keys::RECIPE;
use crate::language::{DefaultSpec, MapSection, NodeOverride, Section, SectionKey, ValueShape};
// Writing to a `String` cannot fail.
use std::fmt::Write as _;

/// The keys that most recipes use, by section.
const COMMON_KEYS: [(&str, &[&str]); 8] = [
    ("cluster", &["name"]),
    ("image", &["board", "arch", "packages", "formats"]),
    ("etcd", &["version", "source"]),
    ("network", &["subnet", "gateway", "dns"]),
    ("access", &["deploy", "ssh_keys"]),
    ("node", &["name", "address"]),
    ("file", &["path"]),
    ("unit", &["name"]),
];

const PER_NODE: &str = "A node overrides a key in its own section of that name, such as `[node.etcd]`, if the \
    column \"per node\" allows that. It can also have its own repeated sections, such as `[[node.file]]`. Only \
    the keys that the cluster's sections lack are listed for nodes.";

/// Returns the recipe reference, with a table of keys for each section.
pub fn reference() -> String {
    let mut text = format!("# Recipe reference\n\n{}\n", RECIPE.doc);
    write_common_keys(&mut text);
    let _ = writeln!(text, "\n## All sections\n\n{PER_NODE}");
    write_keys(&mut text, &RECIPE);
    write_inner_sections(&mut text, &RECIPE);
    text
}

fn write_common_keys(text: &mut String) {
    text.push_str(
        "\n## The keys that most recipes use\n\n| key | default | meaning |\n|---|---|---|\n",
    );
    for (name, keys) in COMMON_KEYS {
        let section = RECIPE.sections().find(|section| section.name == name);
        for key in keys.iter().filter_map(|key| section?.key(key)) {
            let (summary, _) = key.spec.doc.split_once(". ").unwrap_or((key.spec.doc, ""));
            let _ = writeln!(
                text,
                "| [`{name}.{}`](#{name}) | {} | {}. |",
                key.spec.name,
                key.absent.describe(),
                summary.trim_suffix('.')
            );
        }
    }
}

/// Returns the keys of a section, except those that a node's section has in common with the cluster's.
fn list_own_keys(section: &'static Section) -> impl Iterator<Item = SectionKey> {
    let is_shared = move |key: &SectionKey| {
        let shared = section
            .overrides
            .and_then(|shared| shared.key(key.spec.name));
        shared
            .is_some_and(|shared| std::ptr::eq(shared.spec, key.spec) || find_inner(key).is_some())
    };
    section.keys().filter(move |key| !is_shared(key))
}

/// Returns the section that a key holds, with its header.
fn find_inner(key: &SectionKey) -> Option<(String, &'static Section)> {
    match key.shape() {
        ValueShape::Table(inner) => Some((format!("[{}]", inner.name), inner)),
        ValueShape::Tables(inner) => Some((format!("[[{}]]", inner.name), inner)),
        _ => None,
    }
}

/// Whether nodes can override keys of this section, or of one that is `within` it.
fn is_overridden(section: &'static Section, within: &'static Section) -> bool {
    within.keys().any(|key| match key.shape() {
        ValueShape::Table(inner) => {
            inner
                .overrides
                .is_some_and(|shared| std::ptr::eq(shared, section))
                || is_overridden(section, inner)
        }
        ValueShape::Tables(inner) => is_overridden(section, inner),
        _ => false,
    })
}

fn describe_override(key: &SectionKey) -> String {
    match key.spec.nodes {
        NodeOverride::Override => "yes".to_owned(),
        NodeOverride::OverrideOr(default) => format!("yes; by default {default}"),
        NodeOverride::Add(key) => format!("`{key}` adds to it"),
        NodeOverride::Never(_) => "no".to_owned(),
    }
}

fn write_keys(text: &mut String, section: &'static Section) {
    let is_extended = section
        .keys()
        .any(|key| matches!(key.spec.nodes, NodeOverride::Add(_)));
    let has_column = is_extended || is_overridden(section, &RECIPE);
    text.push_str(if has_column {
        "\n| key | type | default | per node | meaning |\n|---|---|---|---|---|\n"
    } else {
        "\n| key | type | default | meaning |\n|---|---|---|---|\n"
    });
    for key in list_own_keys(section) {
        let shape = key.shape();
        let mut kind = describe_shape(&shape);
        if matches!(
            (&shape, key.absent),
            (ValueShape::Tables(_), DefaultSpec::Mistake)
        ) {
            kind.push_str(", at least one");
        }
        let mut cells = vec![format!("`{}`", key.spec.name), kind, key.absent.describe()];
        cells.extend(has_column.then(|| describe_override(&key)));
        cells.push(format!("{}{}", key.spec.doc, describe_choices(&shape)));
        let _ = writeln!(text, "| {} |", cells.join(" | "));
    }
}

fn write_inner_sections(text: &mut String, section: &'static Section) {
    for key in list_own_keys(section) {
        match key.shape() {
            ValueShape::Map(map) => write_map(text, section, &key, map),
            ValueShape::EtcdOptions(options) => {
                write_inner_header(text, section, &key, options.doc);
                text.push_str("\nThey have [their own page](etcd-options.md).\n");
            }
            _ => {}
        }
    }
    for (header, inner) in section.keys().filter_map(|key| find_inner(&key)) {
        if list_own_keys(inner).next().is_some() {
            let _ = writeln!(text, "\n## `{header}`\n\n{}", inner.doc);
            write_keys(text, inner);
        }
        write_inner_sections(text, inner);
    }
}

/// Writes the heading for a section of user-defined keys or etcd options.
fn write_inner_header(text: &mut String, section: &Section, key: &SectionKey, doc: &str) {
    let _ = writeln!(text, "\n## `[{}.{}]`\n\n{doc}", section.name, key.spec.name);
}

fn write_map(text: &mut String, section: &Section, key: &SectionKey, map: &MapSection) {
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

/// Returns the page with the options that a recipe may set, and the others with the key to use instead.
pub fn etcd_options_reference() -> String {
    let mut text = "# etcd's options\n\nSet these in `[etcd.options]`, or for one node in `[node.etcd.options]`, \
        without their leading dashes.\n"
        .to_owned();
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
    text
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
