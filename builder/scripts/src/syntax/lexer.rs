//! The shell lexer, which produces operators, words and here-documents.

use super::ast::{ShellWord, WordPart};
use std::cell::OnceCell;
use std::rc::Rc;

/// The shell dialect that a script is written in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    Posix,
    /// Used for scripts whose shebang names bash.
    Bash,
}

/// A shell syntax error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("Syntax error: {message}")]
pub(crate) struct SyntaxError {
    /// The line on which the error was detected.
    pub(crate) line: u32,
    pub(crate) message: String,
}

#[derive(Clone, Debug)]
pub(super) enum ShellToken {
    Word(ShellWord),
    /// Digits directly before `<` or `>`.
    Descriptor(u32),
    Operator(&'static str),
    Newline,
    End,
}

/// A here-document whose body starts after the current line.
struct PendingHereDocument {
    delimiter: String,
    quoted: bool,
    strip_tabs: bool,
    body: Rc<OnceCell<ShellWord>>,
}

/// Splits a script into tokens.
pub(super) struct Lexer {
    source: Rc<[char]>,
    pub(super) at: usize,
    pub(super) line: u32,
    pub(super) dialect: Dialect,
    /// The current nesting depth, including enclosing parsers.
    pub(super) depth: u32,
    pending: Vec<PendingHereDocument>,
}

/// Shell operators, longest first.
const OPERATORS: [&str; 20] = [
    "<<-", "&&", "||", ";;", "<<", ">>", "<&", ">&", "<>", ">|", ";", "&", "|", "(", ")", "<", ">",
    // bash-only operators, which are tried first in that dialect.
    "&>>", "<<<", "&>",
];
const BASH_OPERATORS: usize = 17;

/// The maximum nesting depth. It is enough for real scripts and bounds the parser's stack usage.
const MAX_DEPTH: u32 = 150;

impl Lexer {
    pub(super) fn new(source: &str, line: u32, dialect: Dialect, depth: u32) -> Self {
        Self {
            source: source.chars().collect(),
            at: 0,
            line,
            dialect,
            depth,
            pending: Vec::new(),
        }
    }

    pub(super) fn error<T>(&self, message: impl Into<String>) -> Result<T, SyntaxError> {
        let message = message.into();
        let line = self.line;
        Err(SyntaxError { line, message })
    }

    pub(super) fn peek(&self) -> Option<char> {
        self.source.get(self.at).copied()
    }

    pub(super) fn peek_at(&self, offset: usize) -> Option<char> {
        self.source.get(self.at + offset).copied()
    }

    pub(super) fn looking_at(&self, text: &str) -> bool {
        text.chars()
            .enumerate()
            .all(|(offset, char)| self.peek_at(offset) == Some(char))
    }

    pub(super) fn next(&mut self) -> Option<char> {
        let char = self.peek()?;
        self.at += 1;
        if char == '\n' {
            self.line += 1;
        }
        Some(char)
    }

    pub(super) fn eat(&mut self, text: &str) -> bool {
        let there = self.looking_at(text);
        if there {
            for _ in text.chars() {
                self.next();
            }
        }
        there
    }

    /// Returns the source text from `start` to the current position.
    pub(super) fn text_from(&self, start: usize) -> String {
        self.source[start..self.at].iter().collect()
    }

    /// Enters a nested construct. The caller must decrement `depth` when it leaves.
    pub(super) fn enter(&mut self) -> Result<(), SyntaxError> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return self.error("commands are nested too deeply");
        }
        Ok(())
    }

    pub(super) fn skip_continuations(&mut self) {
        while self.eat("\\\n") {}
    }

    fn skip_blanks(&mut self) {
        loop {
            self.skip_continuations();
            match self.peek() {
                Some(' ' | '\t') => {
                    self.next();
                }
                Some('#') => {
                    while self.peek().is_some_and(|char| char != '\n') {
                        self.next();
                    }
                }
                _ => return,
            }
        }
    }

    pub(super) fn next_token(&mut self) -> Result<ShellToken, SyntaxError> {
        self.skip_blanks();
        let Some(char) = self.peek() else {
            self.read_documents()?;
            return Ok(ShellToken::End);
        };
        if char == '\n' {
            self.next();
            self.read_documents()?;
            return Ok(ShellToken::Newline);
        }
        if let Some(operator) = self.eat_operator() {
            return Ok(ShellToken::Operator(operator));
        }
        let start = self.at;
        if char.is_ascii_digit() {
            let mut end = 0;
            while self.peek_at(end).is_some_and(|char| char.is_ascii_digit()) {
                end += 1;
            }
            if matches!(self.peek_at(end), Some('<' | '>')) {
                self.at += end;
                let digits = self.text_from(start);
                if let Ok(descriptor) = digits.parse() {
                    return Ok(ShellToken::Descriptor(descriptor));
                }
                self.at = start;
            }
        }
        self.read_word().map(ShellToken::Word)
    }

    fn eat_operator(&mut self) -> Option<&'static str> {
        let (posix, bash) = OPERATORS.split_at(BASH_OPERATORS);
        let bash = match self.dialect {
            Dialect::Bash => bash,
            Dialect::Posix => &[],
        };
        let operator = bash
            .iter()
            .chain(posix)
            .find(|text| self.looking_at(text))?;
        self.eat(operator);
        Some(operator)
    }

    /// Registers a here-document whose body follows the current line.
    pub(super) fn expect_document(
        &mut self,
        delimiter: &ShellWord,
        strip_tabs: bool,
    ) -> Rc<OnceCell<ShellWord>> {
        let mut text = String::new();
        let quoted = flatten_delimiter(&delimiter.0, &mut text);
        let body = Rc::new(OnceCell::new());
        self.pending.push(PendingHereDocument {
            delimiter: text,
            quoted,
            strip_tabs,
            body: Rc::clone(&body),
        });
        body
    }

    fn read_documents(&mut self) -> Result<(), SyntaxError> {
        for document in std::mem::take(&mut self.pending) {
            let line = self.line;
            let text = self.document_text(&document);
            let word = if document.quoted {
                ShellWord(vec![WordPart::Quoted(text)])
            } else {
                let mut inner = Self::new(&text, line, self.dialect, self.depth);
                ShellWord(vec![WordPart::Double(inner.read_document_parts()?)])
            };
            document.body.set(word).ok();
        }
        Ok(())
    }

    /// Reads a here-document's lines up to its delimiter.
    fn document_text(&mut self, document: &PendingHereDocument) -> String {
        let mut text = String::new();
        while self.peek().is_some() {
            let mut line = String::new();
            while let Some(char) = self.next() {
                line.push(char);
                if char == '\n' {
                    // In an unquoted here-document, continuation lines are joined before checking
                    // for the delimiter.
                    let slashes = line
                        .trim_end_matches('\n')
                        .chars()
                        .rev()
                        .take_while(|char| *char == '\\')
                        .count();
                    if document.quoted || slashes % 2 == 0 {
                        break;
                    }
                    line.truncate(line.len() - 2);
                }
            }
            let content = if document.strip_tabs {
                line.trim_start_matches('\t')
            } else {
                &line
            };
            if content.trim_suffix('\n') == document.delimiter {
                break;
            }
            text.push_str(content);
        }
        text
    }
}

/// Appends a here-document's delimiter to `text`. Returns whether any part of it is quoted.
fn flatten_delimiter(parts: &[WordPart], text: &mut String) -> bool {
    let mut quoted = false;
    for part in parts {
        match part {
            WordPart::Literal(literal) => text.push_str(literal),
            WordPart::Quoted(literal) => {
                text.push_str(literal);
                quoted = true;
            }
            WordPart::Double(parts) => {
                flatten_delimiter(parts, text);
                quoted = true;
            }
            WordPart::Tilde(user) => {
                text.push('~');
                text.push_str(user);
            }
            WordPart::Parameter(parameter) => {
                text.push('$');
                text.push_str(&parameter.name);
            }
            WordPart::Substitution(_) | WordPart::Arithmetic(_) => text.push('$'),
        }
    }
    quoted
}
