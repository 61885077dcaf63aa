//! Parser for the stanzas of debconf template files (debconf-devel(7), "THE TEMPLATES FILE").

use imgbuild_debian::control::{self, ControlError};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QuestionTemplateError {
    #[error("the debconf templates: {0}")]
    Syntax(#[from] ControlError),
    #[error("a debconf template has no field \"Template\"")]
    Unnamed,
}

/// A template from which questions are created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct QuestionTemplate {
    pub(super) name: String,
    /// Field values keyed by lowercase field name, excluding translations.
    fields: BTreeMap<String, String>,
}

impl QuestionTemplate {
    pub(super) fn field(&self, name: &str) -> Option<&str> {
        self.fields.get(name).map(String::as_str)
    }
}

pub(super) fn parse_templates(text: &str) -> Result<Vec<QuestionTemplate>, QuestionTemplateError> {
    control::stanzas(text)
        .map(|stanza| {
            let stanza = stanza?;
            let mut template = QuestionTemplate::default();
            for (name, value) in stanza.fields() {
                let name = name.to_ascii_lowercase();
                // `Description-de.UTF-8` is a translation.
                if name.contains('-') {
                    continue;
                }
                match name.as_str() {
                    "template" => template.name = value.trim().to_owned(),
                    "description" => {
                        let (short, long) = value.split_once('\n').unwrap_or((value, ""));
                        template.fields.insert(name, short.trim().to_owned());
                        let long = normalize_description(long);
                        template
                            .fields
                            .insert("extended_description".to_owned(), long);
                    }
                    _ => {
                        template.fields.insert(name, value.trim().to_owned());
                    }
                }
            }
            if template.name.is_empty() {
                Err(QuestionTemplateError::Unnamed)
            } else {
                Ok(template)
            }
        })
        .collect()
}

/// Normalizes an extended description by stripping indentation and turning each lone `.` into a
/// blank line.
fn normalize_description(text: &str) -> String {
    let lines: Vec<&str> = text
        .lines()
        .map(str::trim)
        .map(|line| if line == "." { "" } else { line })
        .collect();
    lines.join("\n")
}
