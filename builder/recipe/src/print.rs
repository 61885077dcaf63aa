//! Prints a recipe document, with sections in the order of the reference.

use crate::keys::RECIPE;
use crate::language::{Section, ValueShape};
use crate::resolved::Recipe;
use crate::source_files::SourceLocation;
use crate::values::{Var, Vars};
use std::collections::BTreeMap;
use toml::{Table, Value};

/// Source locations by dotted key. Repeated sections are identified by name and index (`node[0]`).
pub type KeyLocations = BTreeMap<String, SourceLocation>;

/// Prints the document. Each key in `places` gets a trailing comment with its source location.
/// A [`Table`] is sorted, so the order of variables comes from the document's `recipe`.
pub(crate) fn print_document(document: &Table, recipe: &Recipe, places: &KeyLocations) -> String {
    let of_nodes = (recipe.nodes.iter().enumerate())
        .map(|(index, node)| (format!("node[{index}].vars"), &node.system.vars));
    let mut printer = RecipePrinter {
        text: String::new(),
        places,
        vars: of_nodes
            .chain([("vars".to_owned(), &recipe.vars)])
            .collect(),
    };
    printer.print_sections(&RECIPE, "", "", document);
    printer.text.trim_start().to_owned()
}

/// Appends `name` to a dotted path, quoting it if TOML requires that.
pub(crate) fn join_key(path: &str, name: &str) -> String {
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
    /// By the path of their section.
    vars: BTreeMap<String, &'p Vars>,
}

impl RecipePrinter<'_> {
    /// Prints the subsections of the section named `header`. `path` includes the indices of
    /// repeated sections.
    fn print_sections(
        &mut self,
        section: &'static Section,
        header: &str,
        path: &str,
        table: &Table,
    ) {
        for key in section.keys() {
            let name = key.spec.name;
            let (header, path) = (join_key(header, name), join_key(path, name));
            match (key.shape(), table.get(name)) {
                (ValueShape::Table(inner), Some(Value::Table(entries))) => {
                    self.text.push_str(&format!("\n[{header}]\n"));
                    self.print_keys(inner, &path, entries);
                    self.print_sections(inner, &header, &path, entries);
                }
                (ValueShape::Vars, Some(Value::Table(entries))) => {
                    self.text.push_str(&format!("\n[{header}]\n"));
                    if let Some(&order) = self.vars.get(&path) {
                        self.print_variables(&path, "", entries, order);
                    }
                }
                (ValueShape::Tables(inner), Some(Value::Array(all))) => {
                    for (index, entries) in all.iter().filter_map(Value::as_table).enumerate() {
                        let path = format!("{path}[{index}]");
                        self.text.push('\n');
                        self.print_line(&format!("[[{header}]]"), &path);
                        self.print_keys(inner, &path, entries);
                        self.print_sections(inner, &header, &path, entries);
                    }
                }
                _ => {}
            }
        }
    }

    /// Prints the keys of a section, excluding subsections.
    fn print_keys(&mut self, section: &'static Section, path: &str, table: &Table) {
        for key in section.keys() {
            let is_section = matches!(
                key.shape(),
                ValueShape::Table(_) | ValueShape::Tables(_) | ValueShape::Vars
            );
            if let (false, Some(value)) = (is_section, table.get(key.spec.name)) {
                self.print_value(path, key.spec.name, value);
            }
        }
    }

    /// Prints a key of the section at `path`, flattening nested tables into dotted keys.
    fn print_value(&mut self, path: &str, key: &str, value: &Value) {
        match value {
            Value::Table(entries) if !entries.is_empty() => {
                for (name, value) in entries {
                    self.print_value(path, &join_key(key, name), value);
                }
            }
            value => self.print_line(&format!("{key} = {value}"), &format!("{path}.{key}")),
        }
    }

    /// Prints the variables below the dotted key `parent`.
    fn print_variables(&mut self, path: &str, parent: &str, entries: &Table, order: &Vars) {
        for (name, var) in order.iter() {
            let key = join_key(parent, name);
            match (entries.get(name), var) {
                (Some(Value::Table(entries)), Var::Table(order)) if !entries.is_empty() => {
                    self.print_variables(path, &key, entries, order);
                }
                (Some(value), _) => {
                    self.print_line(
                        &format!("{key} = {}", format_inline(value, var)),
                        &format!("{path}.{key}"),
                    );
                }
                (None, _) => {}
            }
        }
    }

    fn print_line(&mut self, line: &str, path: &str) {
        self.text.push_str(line);
        if let Some(place) = self.places.get(path) {
            self.text.push_str(&format!("  # {place}"));
        }
        self.text.push('\n');
    }
}

/// Formats a value with its tables in the same order as those in `order`.
fn format_inline(value: &Value, order: &Var) -> String {
    match (value, order) {
        (Value::Array(items), Var::List(order)) => {
            let items = items
                .iter()
                .zip(order)
                .map(|(item, var)| format_inline(item, var));
            format!("[{}]", Vec::from_iter(items).join(", "))
        }
        (Value::Table(entries), Var::Table(order)) if !entries.is_empty() => {
            let entries = order.iter().filter_map(|(name, var)| {
                Some(format!(
                    "{} = {}",
                    join_key("", name),
                    format_inline(entries.get(name)?, var)
                ))
            });
            format!("{{ {} }}", Vec::from_iter(entries).join(", "))
        }
        _ => value.to_string(),
    }
}
