//! Parsing of words, including quoting and expansions (POSIX 2.2, 2.6).

use super::ast::{Fallback, Parameter, ParameterOperation, ShellWord, WordPart, is_name_char};
use super::grammar::{parse_list_in_parentheses, parse_nested_list};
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
    fn push_literal(&mut self, char: char) {
        if let Some(WordPart::Literal(text)) = self.0.last_mut() {
            text.push(char);
        } else {
            self.0.push(WordPart::Literal(char.to_string()));
        }
    }

    fn push_quoted(&mut self, char: char) {
        if let Some(WordPart::Quoted(text)) = self.0.last_mut() {
            text.push(char);
        } else {
            self.0.push(WordPart::Quoted(char.to_string()));
        }
    }
}

impl Lexer {
    /// Parses a word up to the next blank or operator.
    pub(super) fn read_word(&mut self) -> Result<ShellWord, SyntaxError> {
        let parts = self.read_parts(WordContext::Word)?;
        Ok(ShellWord(with_tilde(parts, false)))
    }

    /// Parses the entire input as a here-document body.
    pub(super) fn read_document_parts(&mut self) -> Result<Vec<WordPart>, SyntaxError> {
        self.read_parts(WordContext::Document)
    }

    /// Parses the regular expression after bash's `=~`.
    pub(super) fn read_regex(&mut self) -> Result<ShellWord, SyntaxError> {
        while self.eat(" ") {}
        self.read_parts(WordContext::Expression).map(ShellWord)
    }

    /// Parses an arithmetic expression and consumes the closing `))`.
    pub(super) fn read_arithmetic(&mut self) -> Result<ShellWord, SyntaxError> {
        let parts = self.read_parts(WordContext::Arithmetic)?;
        if self.eat("))") {
            Ok(ShellWord(parts))
        } else {
            self.error("Missing '))'")
        }
    }

    fn read_parts(&mut self, context: WordContext) -> Result<Vec<WordPart>, SyntaxError> {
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
            if parentheses == 0 && self.is_terminator(context, char) {
                break;
            }
            match char {
                '\\' => self.read_backslash(context, &mut parts),
                '\'' if !context.is_double() => self.read_single_quotes(&mut parts)?,
                '"' if !matches!(context, WordContext::Document | WordContext::Arithmetic) => {
                    self.read_double_quotes(&mut parts)?;
                }
                '$' => self.read_dollar(context, &mut parts)?,
                '`' => {
                    let part = self.read_backquotes(context)?;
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
                    parts.push_literal(char);
                }
            }
        }
        self.depth -= 1;
        Ok(parts.0)
    }

    fn is_terminator(&self, context: WordContext, char: char) -> bool {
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

    fn read_backslash(&mut self, context: WordContext, parts: &mut WordBuilder) {
        self.next();
        let Some(char) = self.peek() else {
            parts.push_quoted('\\');
            return;
        };
        let escapes = match context {
            WordContext::Document | WordContext::Arithmetic => matches!(char, '$' | '`' | '\\'),
            WordContext::DoubleBraces => matches!(char, '$' | '`' | '\\' | '"' | '}'),
            WordContext::Double => matches!(char, '$' | '`' | '\\' | '"'),
            _ => true,
        };
        if !escapes {
            parts.push_quoted('\\');
            return;
        }
        self.next();
        parts.push_quoted(char);
    }

    fn read_single_quotes(&mut self, parts: &mut WordBuilder) -> Result<(), SyntaxError> {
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

    fn read_double_quotes(&mut self, parts: &mut WordBuilder) -> Result<(), SyntaxError> {
        self.next();
        let inner = self.read_parts(WordContext::Double)?;
        parts.0.push(WordPart::Double(inner));
        self.next();
        Ok(())
    }

    fn read_dollar(
        &mut self,
        context: WordContext,
        parts: &mut WordBuilder,
    ) -> Result<(), SyntaxError> {
        if self.dialect == Dialect::Bash && !context.is_double() && self.looking_at("$'") {
            self.eat("$'");
            parts.0.push(WordPart::Quoted(self.read_ansi_quotes()?));
            return Ok(());
        }
        self.next();
        self.skip_continuations();
        let part = match self.peek() {
            Some('(') if self.peek_at(1) == Some('(') => self.read_arithmetic_or_subshell()?,
            Some('(') => self.read_substitution()?,
            Some('{') => self.read_braces(context)?,
            Some(char) if is_name_char(char) && !char.is_ascii_digit() => {
                let name = self.read_name();
                plain_parameter(name)
            }
            Some(char) if char.is_ascii_digit() || "@*#?-$!".contains(char) => {
                self.next();
                plain_parameter(char.to_string())
            }
            _ => {
                parts.push_literal('$');
                return Ok(());
            }
        };
        parts.0.push(part);
        Ok(())
    }

    fn read_name(&mut self) -> String {
        let start = self.at;
        while self.peek().is_some_and(is_name_char) {
            self.next();
        }
        self.text_from(start)
    }

    /// Parses `$((` as arithmetic. If there is no matching `))`, falls back to a command
    /// substitution that starts with a subshell.
    fn read_arithmetic_or_subshell(&mut self) -> Result<WordPart, SyntaxError> {
        let (at, line, depth) = (self.at, self.line, self.depth);
        self.eat("((");
        match self.read_arithmetic() {
            Ok(word) => Ok(WordPart::Arithmetic(word)),
            Err(error) => {
                (self.at, self.line, self.depth) = (at, line, depth);
                self.read_substitution().map_err(|_| error)
            }
        }
    }

    /// Parses the `(commands)` of a command substitution.
    fn read_substitution(&mut self) -> Result<WordPart, SyntaxError> {
        self.next();
        self.enter()?;
        let list = parse_list_in_parentheses(self)?;
        self.depth -= 1;
        Ok(WordPart::Substitution(Rc::new(list)))
    }

    fn read_backquotes(&mut self, context: WordContext) -> Result<WordPart, SyntaxError> {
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
        let list = parse_nested_list(&text, line, self.dialect, self.depth)?;
        self.depth -= 1;
        Ok(WordPart::Substitution(Rc::new(list)))
    }

    /// Parses the `{...}` after a `$`.
    fn read_braces(&mut self, context: WordContext) -> Result<WordPart, SyntaxError> {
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
            Some(char) if is_name_char(char) => self.read_name(),
            Some(char) if "@*#?-$!".contains(char) => {
                self.next();
                char.to_string()
            }
            _ => return self.bad_braces(),
        };
        let mut index = None;
        if self.dialect == Dialect::Bash && self.eat("[") {
            index = Some(ShellWord(self.read_parts(WordContext::Index)?));
            self.eat("]");
        }
        self.skip_continuations();
        let operation = if is_length {
            ParameterOperation::Length
        } else if self.peek() == Some('}') {
            ParameterOperation::Plain
        } else {
            match self.read_operation(context)? {
                ParameterOperation::Bad => return self.bad_braces(),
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
        self.read_parts(WordContext::Braces)?;
        self.eat("}");
        Ok(WordPart::Parameter(Box::new(Parameter {
            name: String::new(),
            index: None,
            operation: ParameterOperation::Bad,
        })))
    }

    fn read_operation(&mut self, context: WordContext) -> Result<ParameterOperation, SyntaxError> {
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
            let parts = self.read_parts(inner)?;
            let word = ShellWord(match inner {
                WordContext::DoubleBraces => parts,
                _ => with_tilde(parts, false),
            });
            return Ok(ParameterOperation::Fallback { kind, colon, word });
        }
        let bash = self.dialect == Dialect::Bash;
        if colon {
            if !bash {
                return Ok(ParameterOperation::Bad);
            }
            let offset = ShellWord(self.read_parts(WordContext::Colon)?);
            let length = if self.eat(":") {
                Some(ShellWord(self.read_parts(WordContext::Braces)?))
            } else {
                None
            };
            return Ok(ParameterOperation::Substring { offset, length });
        }
        match char {
            '#' | '%' => {
                self.next();
                let longest = self.eat(&char.to_string());
                let pattern = ShellWord(with_tilde(self.read_parts(WordContext::Braces)?, false));
                let suffix = char == '%';
                Ok(ParameterOperation::Remove {
                    suffix,
                    longest,
                    pattern,
                })
            }
            '/' if bash => {
                self.next();
                let all = self.eat("/");
                let pattern = ShellWord(self.read_parts(WordContext::Slash)?);
                let text = if self.eat("/") {
                    ShellWord(self.read_parts(WordContext::Braces)?)
                } else {
                    ShellWord::default()
                };
                Ok(ParameterOperation::Replace { all, pattern, text })
            }
            '^' | ',' if bash => {
                self.next();
                let all = self.eat(&char.to_string());
                let upper = char == '^';
                Ok(ParameterOperation::Case { upper, all })
            }
            _ => Ok(ParameterOperation::Bad),
        }
    }

    /// Parses bash's `$'...'`, starting after the opening quote.
    fn read_ansi_quotes(&mut self) -> Result<String, SyntaxError> {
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

fn plain_parameter(name: String) -> WordPart {
    WordPart::Parameter(Box::new(Parameter {
        name,
        index: None,
        operation: ParameterOperation::Plain,
    }))
}
