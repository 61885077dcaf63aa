//! Writes the sections, keys and comments of a new recipe.

use crate::checker::KeyDeclaration;
use crate::language::{DefaultSpec, Section, ValueShape};
use toml::Value;

pub(super) fn to_string_array(values: &[impl ToString]) -> Value {
    values
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .into()
}

/// A builder for the recipe text.
#[derive(Default)]
pub(super) struct DraftText {
    pub(super) text: String,
    told: Vec<&'static str>,
}

impl DraftText {
    const WIDTH: usize = 96;

    /// Appends a comment, wrapped to the line width.
    pub(super) fn write_comment(&mut self, words: &str) {
        let mut line = "#".to_owned();
        for word in words.split_whitespace() {
            if line.len() + word.len() >= Self::WIDTH {
                self.write_line(&line);
                line = "#".to_owned();
            }
            line.push(' ');
            line.push_str(word);
        }
        self.write_line(&line);
    }

    pub(super) fn write_line(&mut self, line: &str) {
        self.text.push_str(line);
        self.text.push('\n');
    }

    /// Starts a section, with its description on first use.
    pub(super) fn start_section(&mut self, section: &'static Section, header: &str) {
        self.write_line("");
        if !self.told.contains(&section.name) {
            self.write_comment(section.doc);
            self.told.push(section.name);
        }
        self.write_line(header);
    }

    /// Writes a key and its value.
    pub(super) fn write_key(&mut self, key: &'static dyn KeyDeclaration, value: impl Into<Value>) {
        self.write_line(&format!("{} = {}", key.spec().name, value.into()));
    }

    /// Writes a commented-out key with its description.
    pub(super) fn write_commented_key(&mut self, key: &'static dyn KeyDeclaration) {
        self.write_commented_example(key, None);
    }

    /// Like `write_commented_key`, but `better` can replace the declaration's example value.
    pub(super) fn write_commented_example(
        &mut self,
        key: &'static dyn KeyDeclaration,
        better: Option<Value>,
    ) {
        let key = key.spec();
        let name = key.name;
        match key.absent {
            DefaultSpec::Default(value) => {
                self.write_comment(key.doc);
                self.write_line(&format!("# {name} = {value}"));
            }
            DefaultSpec::By(_) | DefaultSpec::Depends(_) | DefaultSpec::Inherited(_) => {
                let holds = key.absent.describe();
                self.write_comment(&format!("{} Default: {holds}.", key.doc));
                if let Some(example) = better.or_else(|| example_value(&key.form.shape())) {
                    self.write_line(&format!("# {name} = {example}"));
                }
            }
            // Required keys are never commented out.
            DefaultSpec::Mistake => {}
        }
    }
}

/// Returns a valid example value for `shape`.
fn example_value(shape: &ValueShape) -> Option<Value> {
    match shape {
        ValueShape::Text(form) => Some(form.example.into()),
        ValueShape::List(item) => Some(Value::Array(vec![example_value(item)?])),
        ValueShape::Choice(choices) => Some(choices.first()?.name.into()),
        _ => None,
    }
}
