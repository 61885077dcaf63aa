//! Word expansion (POSIX 2.6).

use super::fields::{ExpandedField, FieldCollector};
use super::parameters::Expansion;
use super::state::{Shell, Unwind};
use crate::syntax::ast::{ParameterOperation, ShellWord, WordPart};
use imgbuild_base::AccountLine;

/// Controls how the parts of a word are split into fields.
#[derive(Clone, Copy)]
struct Splitting {
    quoted: bool,
    /// Whether to split the results of expansions.
    split: bool,
    /// Whether to split literals too, as for `word` in `${x-word}`.
    split_literals: bool,
}

impl Shell<'_> {
    /// Expands words into fields, with field splitting and pathname expansion.
    pub(super) fn expand_words(&mut self, words: &[ShellWord]) -> Result<Vec<String>, Unwind> {
        let mut result = Vec::with_capacity(words.len());
        for word in words {
            if let Some(text) = word.as_literal()
                && !crate::pattern::is_glob(text)
            {
                result.push(text.to_owned());
                continue;
            }
            for field in self.expand_to_fields(word)? {
                self.add_files(field, &mut result)?;
            }
        }
        Ok(result)
    }

    fn add_files(&mut self, field: ExpandedField, result: &mut Vec<String>) -> Result<(), Unwind> {
        if field.is_glob && !self.options.noglob {
            let files = self.expand_glob(&field.pattern)?;
            if !files.is_empty() {
                result.extend(files);
                return Ok(());
            }
        }
        self.charge_bytes(field.text.len())?;
        result.push(field.text);
        Ok(())
    }

    fn expand_to_fields(&mut self, word: &ShellWord) -> Result<Vec<ExpandedField>, Unwind> {
        let mut fields = FieldCollector::default();
        let manner = Splitting {
            quoted: false,
            split: true,
            split_literals: false,
        };
        self.expand_parts(&word.0, manner, &mut fields)?;
        Ok(fields.finish())
    }

    /// Expands a word to a single string. Used for assignment values, redirection targets and
    /// here-documents.
    pub(super) fn expand_text(&mut self, word: &ShellWord) -> Result<String, Unwind> {
        if let Some(text) = word.as_literal() {
            return Ok(text.to_owned());
        }
        Ok(self.expand_without_splitting(word)?.text)
    }

    /// Expands a word to a pattern in which quoted characters match literally.
    pub(super) fn expand_pattern(&mut self, word: &ShellWord) -> Result<String, Unwind> {
        Ok(self.expand_without_splitting(word)?.pattern)
    }

    fn expand_without_splitting(&mut self, word: &ShellWord) -> Result<ExpandedField, Unwind> {
        let mut fields = FieldCollector::default();
        let manner = Splitting {
            quoted: false,
            split: false,
            split_literals: false,
        };
        self.expand_parts(&word.0, manner, &mut fields)?;
        Ok(fields.into_single_field())
    }

    fn expand_parts(
        &mut self,
        parts: &[WordPart],
        manner: Splitting,
        to: &mut FieldCollector,
    ) -> Result<(), Unwind> {
        self.world.budget.step(1, &self.process.at)?;
        for part in parts {
            match part {
                WordPart::Literal(text) if manner.quoted => to.push_quoted(text),
                WordPart::Literal(text) if manner.split && manner.split_literals => {
                    to.push_and_split(text, &self.field_separators());
                }
                WordPart::Literal(text) => to.push_unquoted(text),
                WordPart::Quoted(text) => to.push_quoted(text),
                WordPart::Double(inner) => {
                    if !self.is_empty_list_expansion(inner) {
                        to.push_quoted("");
                    }
                    let quoted = true;
                    self.expand_parts(inner, Splitting { quoted, ..manner }, to)?;
                }
                WordPart::Tilde(user) => {
                    let home = self.expand_tilde(user);
                    to.push_quoted(&home);
                }
                WordPart::Parameter(parameter) => {
                    let expansion = self.expand_parameter(parameter, manner.quoted)?;
                    self.add_expansion(expansion, manner, to)?;
                }
                WordPart::Substitution(list) => {
                    let text = self.substitute_command(list)?;
                    self.add_text(&text, manner, to);
                }
                WordPart::Arithmetic(word) => {
                    let value = self.evaluate_arithmetic(word)?;
                    self.add_text(&value.to_string(), manner, to);
                }
            }
        }
        Ok(())
    }

    fn add_expansion(
        &mut self,
        expansion: Expansion<'_>,
        manner: Splitting,
        to: &mut FieldCollector,
    ) -> Result<(), Unwind> {
        match expansion {
            Expansion::Text(text) => self.add_text(&text, manner, to),
            Expansion::Word(word) => {
                let manner = Splitting {
                    split_literals: !manner.quoted,
                    ..manner
                };
                self.run_nested(|shell| shell.expand_parts(&word.0, manner, to))?;
            }
            // "$@", and unquoted $@ and $*, produce one field per value.
            Expansion::Fields(values) if manner.split => {
                for (position, value) in values.iter().enumerate() {
                    if position > 0 {
                        if manner.quoted {
                            to.end_field()
                        } else {
                            to.end_if_started()
                        }
                    }
                    self.add_text(value, manner, to);
                }
            }
            Expansion::Fields(values) => {
                let text = self.join_fields(&values);
                self.add_text(&text, manner, to);
            }
        }
        Ok(())
    }

    fn add_text(&mut self, text: &str, manner: Splitting, to: &mut FieldCollector) {
        if manner.quoted {
            to.push_quoted(text);
        } else if manner.split {
            to.push_and_split(text, &self.field_separators());
        } else {
            to.push_unquoted(text);
        }
    }

    /// Whether a double-quoted string contains only an empty `$@`, and so produces no field.
    fn is_empty_list_expansion(&self, parts: &[WordPart]) -> bool {
        let is_empty_list = |part: &WordPart| match part {
            WordPart::Parameter(parameter)
                if matches!(parameter.operation, ParameterOperation::Plain) =>
            {
                match (&parameter.index, parameter.name.as_str()) {
                    (None, "@") => self.positional.is_empty(),
                    (Some(index), name) if index.as_literal() == Some("@") => {
                        self.arrays.get(name).is_none_or(Vec::is_empty)
                    }
                    _ => false,
                }
            }
            _ => false,
        };
        !parts.is_empty() && parts.iter().all(is_empty_list)
    }

    pub(super) fn field_separators(&self) -> String {
        self.process
            .variables
            .get("IFS")
            .unwrap_or(" \t\n")
            .to_owned()
    }

    /// Returns a user's home directory, or the unexpanded tilde-prefix if it is unknown.
    fn expand_tilde(&mut self, user: &str) -> String {
        if user.is_empty() {
            return self.process.variables.get("HOME").unwrap_or("~").to_owned();
        }
        let passwd = self.world.files.read("/etc/passwd").unwrap_or_default();
        let passwd = crate::decode(&passwd);
        let line = AccountLine::parse_all(&passwd).find(|line| line.name() == user);
        line.and_then(AccountLine::home)
            .map_or_else(|| format!("~{user}"), str::to_owned)
    }
}
