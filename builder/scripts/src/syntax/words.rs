//! Parsing of words, including quoting and expansions (POSIX 2.2, 2.6).

use super::ast::{Fallback, Operation, Parameter, ShellWord, WordPart, is_name_char};
use super::grammar::{list_in_parentheses, nested_list};
use super::lexer::{Dialect, Lexer, SyntaxError};
use super::tilde::with_tilde;
use std::rc::Rc;

/// The lexing context, which determines the terminator and the special characters.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WordContext {
    /// A plain word, terminated by a blank or an operator.
    Word,
    /// The `word` in `${x-word}`, terminated by `}`.
    Braces,
    /// The `pattern` in `${x/pattern/text}`, terminated by `/` or `}`.
    Slash,
    /// An operand of `${x:offset:length}`, terminated by `:` or `}`.
    Colon,
    /// bash's `[index]`, terminated by `]`.
    Index,
    /// A double-quoted string, terminated by `"`.
    Double,
    /// The `word` in a double-quoted `${x-word}`, terminated by `}`.
    DoubleBraces,
    /// The right operand of bash's `=~`, terminated by a blank.
    Expression,
    /// `$((...))`, terminated by `))`.
    Arithmetic,
    /// A here-document body, which runs to the end of the input.
    Document,
}

impl WordContext {
    const fn is_double(self) -> bool {
        matches!(
            self,
            Self::Double | Self::DoubleBraces | Self::Arithmetic | Self::Document
        )
    }
}

/// Collects word parts, merging adjacent literals.
#[derive(Default)]
struct WordBuilder(Vec<WordPart>);

impl WordBuilder {
    fn literal(&mut self, char: char) {
        if let Some(WordPart::Literal(text)) = self.0.last_mut() {
            text.push(char);
        } else {
            self.0.push(WordPart::Literal(char.to_string()));
        }
    }

    fn quoted(&mut self, char: char) {
        if let Some(WordPart::Quoted(text)) = self.0.last_mut() {
            text.push(char);
        } else {
            self.0.push(WordPart::Quoted(char.to_string()));
        }
    }
}

impl Lexer {
    /// Parses a word up to the next blank or operator.
    pub(super) fn word(&mut self) -> Result<ShellWord, SyntaxError> {
        let parts = self.parts(WordContext::Word)?;
        Ok(ShellWord(with_tilde(parts, false)))
    }

    /// Parses the entire input as a here-document body.
    pub(super) fn document_parts(&mut self) -> Result<Vec<WordPart>, SyntaxError> {
        self.parts(WordContext::Document)
    }

    /// Parses the regular expression after bash's `=~`.
    pub(super) fn expression(&mut self) -> Result<ShellWord, SyntaxError> {
        while self.eat(" ") {}
        self.parts(WordContext::Expression).map(ShellWord)
    }

    /// Parses an arithmetic expression and consumes the closing `))`.
    pub(super) fn arithmetic(&mut self) -> Result<ShellWord, SyntaxError> {
        let parts = self.parts(WordContext::Arithmetic)?;
        if self.eat("))") {
            Ok(ShellWord(parts))
        } else {
            self.error("Missing '))'")
        }
    }

    fn parts(&mut self, context: WordContext) -> Result<Vec<WordPart>, SyntaxError> {
        self.enter()?;
        let mut parts = WordBuilder::default();
        let mut parentheses = 0_u32;
        loop {
            self.skip_continuations();
            let Some(char) = self.peek() else {
                match context {
                    WordContext::Word | WordContext::Expression | WordContext::Document => break,
                    WordContext::Double => return self.error("Unterminated quoted string"),
                    WordContext::Arithmetic => return self.error("Missing '))'"),
                    _ => return self.error("Missing '}'"),
                }
            };
            if parentheses == 0 && self.ends(context, char) {
                break;
            }
            match char {
                '\\' => self.backslash(context, &mut parts),
                '\'' if !context.is_double() => self.single_quotes(&mut parts)?,
                '"' if !matches!(context, WordContext::Document | WordContext::Arithmetic) => {
                    self.double_quotes(&mut parts)?;
                }
                '$' => self.dollar(context, &mut parts)?,
                '`' => {
                    let part = self.backquotes(context)?;
                    parts.0.push(part);
                }
                _ => {
                    if context == WordContext::Arithmetic {
                        match char {
                            '(' => parentheses += 1,
                            ')' => parentheses = parentheses.saturating_sub(1),
                            _ => {}
                        }
                    }
                    self.next();
                    parts.literal(char);
                }
            }
        }
        self.depth -= 1;
        Ok(parts.0)
    }

    fn ends(&self, context: WordContext, char: char) -> bool {
        match context {
            WordContext::Word => matches!(
                char,
                ' ' | '\t' | '\n' | ';' | '&' | '|' | '(' | ')' | '<' | '>'
            ),
            WordContext::Expression => matches!(char, ' ' | '\t' | '\n'),
            WordContext::Braces | WordContext::DoubleBraces => char == '}',
            WordContext::Slash => char == '/' || char == '}',
            WordContext::Colon => char == ':' || char == '}',
            WordContext::Index => char == ']',
            WordContext::Double => char == '"',
            WordContext::Arithmetic => char == ')' && self.peek_at(1) == Some(')'),
            WordContext::Document => false,
        }
    }

    fn backslash(&mut self, context: WordContext, parts: &mut WordBuilder) {
        self.next();
        let Some(char) = self.peek() else {
            parts.quoted('\\');
            return;
        };
        let escapes = match context {
            WordContext::Document | WordContext::Arithmetic => matches!(char, '$' | '`' | '\\'),
            WordContext::DoubleBraces => matches!(char, '$' | '`' | '\\' | '"' | '}'),
            WordContext::Double => matches!(char, '$' | '`' | '\\' | '"'),
            _ => true,
        };
        if !escapes {
            parts.quoted('\\');
            return;
        }
        self.next();
        parts.quoted(char);
    }

    fn single_quotes(&mut self, parts: &mut WordBuilder) -> Result<(), SyntaxError> {
        self.next();
        let start = self.at;
        while self.peek().is_some_and(|char| char != '\'') {
            self.next();
        }
        parts.0.push(WordPart::Quoted(self.text_from(start)));
        match self.next() {
            Some(_) => Ok(()),
            None => self.error("Unterminated quoted string"),
        }
    }

    fn double_quotes(&mut self, parts: &mut WordBuilder) -> Result<(), SyntaxError> {
        self.next();
        let inner = self.parts(WordContext::Double)?;
        parts.0.push(WordPart::Double(inner));
        self.next();
        Ok(())
    }

    fn dollar(&mut self, context: WordContext, parts: &mut WordBuilder) -> Result<(), SyntaxError> {
        if self.dialect == Dialect::Bash && !context.is_double() && self.looking_at("$'") {
            self.eat("$'");
            parts.0.push(WordPart::Quoted(self.ansi_quotes()?));
            return Ok(());
        }
        self.next();
        self.skip_continuations();
        let part = match self.peek() {
            Some('(') if self.peek_at(1) == Some('(') => self.arithmetic_or_subshell()?,
            Some('(') => self.substitution()?,
            Some('{') => self.braces(context)?,
            Some(char) if is_name_char(char) && !char.is_ascii_digit() => {
                let name = self.name();
                plain(name)
            }
            Some(char) if char.is_ascii_digit() || "@*#?-$!".contains(char) => {
                self.next();
                plain(char.to_string())
            }
            _ => {
                parts.literal('$');
                return Ok(());
            }
        };
        parts.0.push(part);
        Ok(())
    }

    fn name(&mut self) -> String {
        let start = self.at;
        while self.peek().is_some_and(is_name_char) {
            self.next();
        }
        self.text_from(start)
    }

    /// Parses `$((` as arithmetic. If there is no matching `))`, falls back to a command
    /// substitution that starts with a subshell.
    fn arithmetic_or_subshell(&mut self) -> Result<WordPart, SyntaxError> {
        let (at, line, depth) = (self.at, self.line, self.depth);
        self.eat("((");
        match self.arithmetic() {
            Ok(word) => Ok(WordPart::Arithmetic(word)),
            Err(error) => {
                (self.at, self.line, self.depth) = (at, line, depth);
                self.substitution().map_err(|_| error)
            }
        }
    }

    /// Parses the `(commands)` of a command substitution.
    fn substitution(&mut self) -> Result<WordPart, SyntaxError> {
        self.next();
        self.enter()?;
        let list = list_in_parentheses(self)?;
        self.depth -= 1;
        Ok(WordPart::Substitution(Rc::new(list)))
    }

    fn backquotes(&mut self, context: WordContext) -> Result<WordPart, SyntaxError> {
        self.next();
        let line = self.line;
        let mut text = String::new();
        loop {
            match self.next() {
                None => return self.error("EOF in backquote substitution"),
                Some('`') => break,
                Some('\\') => match self.peek() {
                    Some('\n') => {
                        self.next();
                    }
                    Some(char @ ('\\' | '$' | '`')) => {
                        self.next();
                        text.push(char);
                    }
                    Some('"') if context.is_double() => {
                        self.next();
                        text.push('"');
                    }
                    _ => text.push('\\'),
                },
                Some(char) => text.push(char),
            }
        }
        self.enter()?;
        let list = nested_list(&text, line, self.dialect, self.depth)?;
        self.depth -= 1;
        Ok(WordPart::Substitution(Rc::new(list)))
    }

    /// Parses the `{...}` after a `$`.
    fn braces(&mut self, context: WordContext) -> Result<WordPart, SyntaxError> {
        self.next();
        self.skip_continuations();
        // ${#x} is a length, whereas ${#}, ${#-word} and similar forms refer to the parameter `#`.
        let is_length = self.peek() == Some('#')
            && match self.peek_at(1) {
                Some(next) if is_name_char(next) || "@*".contains(next) => true,
                Some('?' | '-' | '$' | '!' | '#') => self.peek_at(2) == Some('}'),
                _ => false,
            };
        if is_length {
            self.next();
        }
        let name = match self.peek() {
            Some(char) if char.is_ascii_digit() => {
                let start = self.at;
                while self.peek().is_some_and(|char| char.is_ascii_digit()) {
                    self.next();
                }
                self.text_from(start)
            }
            Some(char) if is_name_char(char) => self.name(),
            Some(char) if "@*#?-$!".contains(char) => {
                self.next();
                char.to_string()
            }
            _ => return self.bad_braces(),
        };
        let mut index = None;
        if self.dialect == Dialect::Bash && self.eat("[") {
            index = Some(ShellWord(self.parts(WordContext::Index)?));
            self.eat("]");
        }
        self.skip_continuations();
        let operation = if is_length {
            Operation::Length
        } else if self.peek() == Some('}') {
            Operation::Plain
        } else {
            match self.operation(context)? {
                Operation::Bad => return self.bad_braces(),
                operation => operation,
            }
        };
        if !self.eat("}") {
            return self.bad_braces();
        }
        Ok(WordPart::Parameter(Box::new(Parameter {
            name,
            index,
            operation,
        })))
    }

    /// Skips an unrecognized `${...}`. The error is deferred until the word is expanded.
    fn bad_braces(&mut self) -> Result<WordPart, SyntaxError> {
        self.parts(WordContext::Braces)?;
        self.eat("}");
        Ok(WordPart::Parameter(Box::new(Parameter {
            name: String::new(),
            index: None,
            operation: Operation::Bad,
        })))
    }

    fn operation(&mut self, context: WordContext) -> Result<Operation, SyntaxError> {
        let colon = self.eat(":");
        let Some(char) = self.peek() else {
            return self.error("Missing '}'");
        };
        let fallback = match char {
            '-' => Some(Fallback::Use),
            '=' => Some(Fallback::Assign),
            '?' => Some(Fallback::Fail),
            '+' => Some(Fallback::Alternative),
            _ => None,
        };
        if let Some(kind) = fallback {
            self.next();
            let inner = if context.is_double() {
                WordContext::DoubleBraces
            } else {
                WordContext::Braces
            };
            let parts = self.parts(inner)?;
            let word = ShellWord(match inner {
                WordContext::DoubleBraces => parts,
                _ => with_tilde(parts, false),
            });
            return Ok(Operation::Fallback { kind, colon, word });
        }
        let bash = self.dialect == Dialect::Bash;
        if colon {
            if !bash {
                return Ok(Operation::Bad);
            }
            let offset = ShellWord(self.parts(WordContext::Colon)?);
            let length = if self.eat(":") {
                Some(ShellWord(self.parts(WordContext::Braces)?))
            } else {
                None
            };
            return Ok(Operation::Substring { offset, length });
        }
        match char {
            '#' | '%' => {
                self.next();
                let longest = self.eat(&char.to_string());
                let pattern = ShellWord(with_tilde(self.parts(WordContext::Braces)?, false));
                let suffix = char == '%';
                Ok(Operation::Remove {
                    suffix,
                    longest,
                    pattern,
                })
            }
            '/' if bash => {
                self.next();
                let all = self.eat("/");
                let pattern = ShellWord(self.parts(WordContext::Slash)?);
                let text = if self.eat("/") {
                    ShellWord(self.parts(WordContext::Braces)?)
                } else {
                    ShellWord::default()
                };
                Ok(Operation::Replace { all, pattern, text })
            }
            '^' | ',' if bash => {
                self.next();
                let all = self.eat(&char.to_string());
                let upper = char == '^';
                Ok(Operation::Case { upper, all })
            }
            _ => Ok(Operation::Bad),
        }
    }

    /// Parses bash's `$'...'`, starting after the opening quote.
    fn ansi_quotes(&mut self) -> Result<String, SyntaxError> {
        let mut text = String::new();
        loop {
            match self.next() {
                None => return self.error("Unterminated quoted string"),
                Some('\'') => return Ok(text),
                Some('\\') => match self.next() {
                    Some('n') => text.push('\n'),
                    Some('t') => text.push('\t'),
                    Some('r') => text.push('\r'),
                    Some('e') => text.push('\u{1b}'),
                    Some('a') => text.push('\u{7}'),
                    Some('0') => {}
                    Some(char) => text.push(char),
                    None => return self.error("Unterminated quoted string"),
                },
                Some(char) => text.push(char),
            }
        }
    }
}

fn plain(name: String) -> WordPart {
    WordPart::Parameter(Box::new(Parameter {
        name,
        index: None,
        operation: Operation::Plain,
    }))
}
