//! Prints a recipe document, with sections in the order of the reference.

use crate::keys::RECIPE;
use crate::language::{Section, Shape};
use crate::source_files::SourceLocation;
use std::collections::BTreeMap;
use toml::{Table, Value};

/// Source locations by dotted key. Repeated sections are identified by name and index (`node[0]`).
pub type KeyLocations = BTreeMap<String, SourceLocation>;

/// Prints the document. Each key in `places` gets a trailing comment with its source location.
pub(crate) fn print(document: &Table, places: &KeyLocations) -> String {
    let mut printer = RecipePrinter {
        text: String::new(),
        places,
    };
    printer.sections(&RECIPE, "", "", document);
    printer.text.trim_start().to_owned()
}

/// Appends `name` to a dotted path, quoting it if TOML requires that.
pub(crate) fn dotted(path: &str, name: &str) -> String {
    let bare = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    let name = if !name.is_empty() && name.chars().all(bare) {
        name.to_owned()
    } else {
        Value::from(name).to_string()
    };
    match path {
        "" => name,
        path => format!("{path}.{name}"),
    }
}

struct RecipePrinter<'p> {
    text: String,
    places: &'p KeyLocations,
}

impl RecipePrinter<'_> {
    /// Prints the subsections of the section named `header`. `path` includes the indices of
    /// repeated sections.
    fn sections(&mut self, section: &'static Section, header: &str, path: &str, table: &Table) {
        for key in section.keys() {
            let name = key.spec.name;
            let (header, path) = (dotted(header, name), dotted(path, name));
            match (key.shape(), table.get(name)) {
                (Shape::Table(inner), Some(Value::Table(entries))) => {
                    self.text.push_str(&format!("\n[{header}]\n"));
                    self.keys(inner, &path, entries);
                    self.sections(inner, &header, &path, entries);
                }
                (Shape::Vars, Some(Value::Table(entries))) => {
                    self.text.push_str(&format!("\n[{header}]\n"));
                    for (name, value) in entries {
                        self.value(&path, &dotted("", name), value);
                    }
                }
                (Shape::Tables(inner), Some(Value::Array(all))) => {
                    for (index, entries) in all.iter().filter_map(Value::as_table).enumerate() {
                        let path = format!("{path}[{index}]");
                        self.text.push('\n');
                        self.line(&format!("[[{header}]]"), &path);
                        self.keys(inner, &path, entries);
                        self.sections(inner, &header, &path, entries);
                    }
                }
                _ => {}
            }
        }
    }

    /// Prints the keys of a section, excluding subsections.
    fn keys(&mut self, section: &'static Section, path: &str, table: &Table) {
        for key in section.keys() {
            let is_section = matches!(
                key.shape(),
                Shape::Table(_) | Shape::Tables(_) | Shape::Vars
            );
            if let (false, Some(value)) = (is_section, table.get(key.spec.name)) {
                self.value(path, key.spec.name, value);
            }
        }
    }

    /// Prints a key of the section at `path`, flattening nested tables into dotted keys.
    fn value(&mut self, path: &str, key: &str, value: &Value) {
        match value {
            Value::Table(entries) if !entries.is_empty() => {
                for (name, value) in entries {
                    self.value(path, &dotted(key, name), value);
                }
            }
            value => self.line(&format!("{key} = {value}"), &format!("{path}.{key}")),
        }
    }

    fn line(&mut self, line: &str, path: &str) {
        self.text.push_str(line);
        if let Some(place) = self.places.get(path) {
            self.text.push_str(&format!("  # {place}"));
        }
        self.text.push('\n');
    }
}
