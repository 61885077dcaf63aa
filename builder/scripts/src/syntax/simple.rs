//! Simple commands, assignments and the start of function definitions (POSIX 2.9.1, 2.9.5).

use super::ast::{
    AssignedValue, Assignment, CommandKind, Redirection, ShellWord, WordPart, is_name,
};
use super::grammar::ConstructParser;
use super::lexer::{Dialect, ShellToken, SyntaxError};
use super::tilde::with_tilde;

impl ConstructParser<'_> {
    /// Parses a simple command with its redirections, or a function definition.
    pub(super) fn parse_simple_command(
        &mut self,
    ) -> Result<(CommandKind, Vec<Redirection>), SyntaxError> {
        let mut assignments = Vec::new();
        let mut words: Vec<ShellWord> = Vec::new();
        let mut redirections = Vec::new();
        loop {
            if let Some(redirection) = self.parse_redirection()? {
                redirections.push(redirection);
                continue;
            }
            match self.peek()? {
                ShellToken::Word(_) => {}
                ShellToken::Operator("(") if words.len() == 1 && assignments.is_empty() => {
                    return self
                        .parse_named_function(&words)
                        .map(|kind| (kind, redirections));
                }
                _ => break,
            }
            let ShellToken::Word(word) = self.take()? else {
                break;
            };
            match parse_assignment(&word) {
                Some(assignment) if words.is_empty() => {
                    assignments.push(self.with_array(assignment)?);
                }
                _ => words.push(self.parse_declaration_argument(&words, word)),
            }
        }
        if assignments.is_empty() && words.is_empty() && redirections.is_empty() {
            let token = self.take()?;
            return self.unexpected(&token, None);
        }
        Ok((CommandKind::Simple { assignments, words }, redirections))
    }

    fn parse_named_function(&mut self, words: &[ShellWord]) -> Result<CommandKind, SyntaxError> {
        self.expect_operator("(")?;
        self.expect_operator(")")?;
        match words.first().and_then(ShellWord::as_literal) {
            Some(name) => self.parse_function(name.to_owned()),
            None => self.lexer.error("Bad function name"),
        }
    }

    /// Parses the rest of a bash array assignment, `NAME=(words)`.
    fn with_array(&mut self, mut assignment: Assignment) -> Result<Assignment, SyntaxError> {
        let is_empty =
            matches!(&assignment.value, AssignedValue::Scalar(word) if word.0.is_empty());
        if self.lexer.dialect == Dialect::Bash && is_empty && self.lexer.peek() == Some('(') {
            self.expect_operator("(")?;
            let mut values = Vec::new();
            loop {
                match self.take()? {
                    ShellToken::Word(word) => values.push(word),
                    ShellToken::Newline => {}
                    ShellToken::Operator(")") => break,
                    token => return self.unexpected(&token, Some(")")),
                }
            }
            assignment.value = AssignedValue::Array(values);
        }
        Ok(assignment)
    }

    /// Applies assignment-style tilde expansion to a `NAME=value` argument of `export`, `readonly`
    /// or `local`.
    fn parse_declaration_argument(&self, words: &[ShellWord], word: ShellWord) -> ShellWord {
        let declares = words
            .first()
            .and_then(ShellWord::as_literal)
            .is_some_and(|name| matches!(name, "export" | "readonly" | "local"));
        match (declares, parse_assignment(&word)) {
            (
                true,
                Some(Assignment {
                    name,
                    append: false,
                    value: AssignedValue::Scalar(value),
                }),
            ) => {
                let mut parts = vec![WordPart::Literal(format!("{name}="))];
                parts.extend(value.0);
                ShellWord(parts)
            }
            _ => word,
        }
    }
}

fn parse_assignment(word: &ShellWord) -> Option<Assignment> {
    let (first, rest) = word.0.split_first()?;
    let WordPart::Literal(text) = first else {
        return None;
    };
    let (name, value) = text.split_once('=')?;
    let (name, append) = match name.strip_suffix('+') {
        Some(name) => (name, true),
        None => (name, false),
    };
    if !is_name(name) {
        return None;
    }
    let mut parts = Vec::new();
    if !value.is_empty() {
        parts.push(WordPart::Literal(value.to_owned()));
    }
    parts.extend(rest.iter().cloned());
    Some(Assignment {
        name: name.to_owned(),
        append,
        value: AssignedValue::Scalar(ShellWord(with_tilde(parts, true))),
    })
}
