//! Lists, pipelines and compound commands (POSIX 2.9, 2.10).

use super::ast::{
    CaseArm, CommandKind, CommandList, Connector, ListItem, Pipeline, Redirection, RedirectionKind,
    ShellCommand, ShellWord, is_name,
};
use super::lexer::{Dialect, Lexer, ShellToken, SyntaxError};
use std::rc::Rc;

/// Parses a script one command at a time.
pub(crate) struct ScriptParser {
    lexer: Lexer,
}

impl ScriptParser {
    /// Creates a parser for `source`, numbering lines from `line`.
    pub(crate) fn new(source: &str, line: u32, dialect: Dialect) -> Self {
        Self {
            lexer: Lexer::new(source, line, dialect, 0),
        }
    }

    /// Parses the next complete command, which may span several lines. Returns `None` at the end of
    /// input.
    pub(crate) fn next_command(&mut self) -> Result<Option<CommandList>, SyntaxError> {
        let mut grammar = ConstructParser::new(&mut self.lexer);
        grammar.skip_newlines()?;
        if matches!(grammar.peek()?, ShellToken::End) {
            return Ok(None);
        }
        let list = grammar.parse_list(false)?;
        match grammar.take()? {
            ShellToken::Newline | ShellToken::End => Ok(Some(list)),
            token => grammar.unexpected(&token, None),
        }
    }
}

/// Parses a parenthesized list and its closing `)`. The opening `(` has already been consumed.
pub(super) fn parse_list_in_parentheses(lexer: &mut Lexer) -> Result<CommandList, SyntaxError> {
    let mut grammar = ConstructParser::new(lexer);
    let list = grammar.parse_list(true)?;
    grammar.expect_operator(")")?;
    Ok(list)
}

/// Parses source embedded in a script, such as a backquote substitution.
pub(super) fn parse_nested_list(
    source: &str,
    line: u32,
    dialect: Dialect,
    depth: u32,
) -> Result<CommandList, SyntaxError> {
    let mut lexer = Lexer::new(source, line, dialect, depth);
    let mut grammar = ConstructParser::new(&mut lexer);
    let list = grammar.parse_list(true)?;
    match grammar.take()? {
        ShellToken::End => Ok(list),
        token => grammar.unexpected(&token, None),
    }
}

/// A parser for a single construct, with one token of lookahead.
pub(super) struct ConstructParser<'l> {
    pub(super) lexer: &'l mut Lexer,
    peeked: Option<ShellToken>,
}

const KEYWORDS: [&str; 15] = [
    "!", "case", "do", "done", "elif", "else", "esac", "fi", "for", "if", "then", "until", "while",
    "{", "}",
];
/// Keywords that end a list.
const CLOSING: [&str; 8] = ["do", "done", "elif", "else", "esac", "fi", "then", "}"];

impl<'l> ConstructParser<'l> {
    fn new(lexer: &'l mut Lexer) -> Self {
        Self {
            lexer,
            peeked: None,
        }
    }

    pub(super) fn peek(&mut self) -> Result<&ShellToken, SyntaxError> {
        let token = match self.peeked.take() {
            Some(token) => token,
            None => self.lexer.next_token()?,
        };
        Ok(self.peeked.insert(token))
    }

    pub(super) fn take(&mut self) -> Result<ShellToken, SyntaxError> {
        match self.peeked.take() {
            Some(token) => Ok(token),
            None => self.lexer.next_token(),
        }
    }

    pub(super) fn unexpected<T>(
        &self,
        token: &ShellToken,
        expected: Option<&str>,
    ) -> Result<T, SyntaxError> {
        let token = match token {
            ShellToken::Word(word) => match word.as_literal() {
                Some(text) if KEYWORDS.contains(&text) => format!("\"{text}\""),
                _ => "word".to_owned(),
            },
            ShellToken::Descriptor(_) => "redirection".to_owned(),
            ShellToken::Operator(text) if text.starts_with(['<', '>']) => "redirection".to_owned(),
            ShellToken::Operator(text) => format!("\"{text}\""),
            ShellToken::Newline => "newline".to_owned(),
            ShellToken::End => "end of file".to_owned(),
        };
        match expected {
            Some(expected) => self
                .lexer
                .error(format!("{token} unexpected (expecting \"{expected}\")")),
            None => self.lexer.error(format!("{token} unexpected")),
        }
    }

    pub(super) fn skip_newlines(&mut self) -> Result<(), SyntaxError> {
        while matches!(self.peek()?, ShellToken::Newline) {
            self.take()?;
        }
        Ok(())
    }

    pub(super) fn eat_operator(&mut self, operator: &str) -> Result<bool, SyntaxError> {
        let there = matches!(self.peek()?, ShellToken::Operator(text) if *text == operator);
        if there {
            self.take()?;
        }
        Ok(there)
    }

    pub(super) fn expect_operator(&mut self, operator: &str) -> Result<(), SyntaxError> {
        match self.take()? {
            ShellToken::Operator(text) if text == operator => Ok(()),
            token => self.unexpected(&token, Some(operator)),
        }
    }

    pub(super) fn eat_keyword(&mut self, keyword: &str) -> Result<bool, SyntaxError> {
        let there =
            matches!(self.peek()?, ShellToken::Word(word) if word.as_literal() == Some(keyword));
        if there {
            self.take()?;
        }
        Ok(there)
    }

    fn expect_keyword(&mut self, keyword: &str) -> Result<(), SyntaxError> {
        match self.take()? {
            ShellToken::Word(word) if word.as_literal() == Some(keyword) => Ok(()),
            token => self.unexpected(&token, Some(keyword)),
        }
    }

    /// Whether the next token cannot begin a command.
    fn at_end_of_list(&mut self) -> Result<bool, SyntaxError> {
        Ok(match self.peek()? {
            ShellToken::End | ShellToken::Newline => true,
            ShellToken::Operator(text) => matches!(*text, ")" | ";;"),
            ShellToken::Word(word) => word
                .as_literal()
                .is_some_and(|text| CLOSING.contains(&text)),
            ShellToken::Descriptor(_) => false,
        })
    }

    /// Parses commands separated by `;` or `&`, and also by newlines if `many_lines` is set.
    fn parse_list(&mut self, many_lines: bool) -> Result<CommandList, SyntaxError> {
        self.lexer.enter()?;
        let mut items = Vec::new();
        loop {
            if many_lines {
                self.skip_newlines()?;
            }
            if (many_lines || !items.is_empty()) && self.at_end_of_list()? {
                break;
            }
            let mut item = self.parse_and_or()?;
            item.background = self.eat_operator("&")?;
            let separated = item.background || self.eat_operator(";")?;
            items.push(item);
            let newline = matches!(self.peek()?, ShellToken::Newline);
            if !(separated || many_lines && newline) {
                break;
            }
        }
        self.lexer.depth -= 1;
        Ok(CommandList(items))
    }

    /// Parses a non-empty list terminated by `keyword`.
    fn parse_list_until(&mut self, keyword: &str) -> Result<CommandList, SyntaxError> {
        let list = self.parse_body()?;
        self.expect_keyword(keyword)?;
        Ok(list)
    }

    fn parse_body(&mut self) -> Result<CommandList, SyntaxError> {
        let list = self.parse_list(true)?;
        if list.0.is_empty() {
            let token = self.take()?;
            return self.unexpected(&token, None);
        }
        Ok(list)
    }

    fn parse_and_or(&mut self) -> Result<ListItem, SyntaxError> {
        let first = self.parse_pipeline()?;
        let mut rest = Vec::new();
        loop {
            let connector = if self.eat_operator("&&")? {
                Connector::And
            } else if self.eat_operator("||")? {
                Connector::Or
            } else {
                break;
            };
            self.skip_newlines()?;
            rest.push((connector, self.parse_pipeline()?));
        }
        let background = false;
        Ok(ListItem {
            first,
            rest,
            background,
        })
    }

    fn parse_pipeline(&mut self) -> Result<Pipeline, SyntaxError> {
        let negated = self.eat_keyword("!")?;
        let mut commands = vec![self.parse_command()?];
        while self.eat_operator("|")? {
            self.skip_newlines()?;
            commands.push(self.parse_command()?);
        }
        Ok(Pipeline { negated, commands })
    }

    fn parse_command(&mut self) -> Result<ShellCommand, SyntaxError> {
        self.lexer.enter()?;
        self.peek()?;
        let line = self.lexer.line;
        let (kind, mut redirections) = match self.parse_compound()? {
            Some(kind) => (kind, Vec::new()),
            None => self.parse_simple_command()?,
        };
        if !matches!(
            kind,
            CommandKind::Simple { .. } | CommandKind::Function { .. }
        ) {
            while let Some(redirection) = self.parse_redirection()? {
                redirections.push(redirection);
            }
        }
        self.lexer.depth -= 1;
        Ok(ShellCommand {
            line,
            kind,
            redirections,
        })
    }

    fn parse_compound(&mut self) -> Result<Option<CommandKind>, SyntaxError> {
        let bash = self.lexer.dialect == Dialect::Bash;
        if bash
            && matches!(self.peek()?, ShellToken::Operator("("))
            && self.lexer.peek() == Some('(')
        {
            self.take()?;
            self.lexer.next();
            return Ok(Some(CommandKind::Arithmetic(self.lexer.read_arithmetic()?)));
        }
        if self.eat_operator("(")? {
            let list = self.parse_body()?;
            self.expect_operator(")")?;
            return Ok(Some(CommandKind::Subshell(list)));
        }
        let keyword = match self.peek()? {
            ShellToken::Word(word) => match word.as_literal() {
                Some(text) => text.to_owned(),
                None => return Ok(None),
            },
            _ => return Ok(None),
        };
        Ok(Some(match keyword.as_str() {
            "{" => {
                self.take()?;
                CommandKind::Group(self.parse_list_until("}")?)
            }
            "if" => self.parse_if()?,
            "while" | "until" => {
                self.take()?;
                let condition = self.parse_list_until("do")?;
                let body = self.parse_list_until("done")?;
                let until = keyword == "until";
                CommandKind::Loop {
                    until,
                    condition,
                    body,
                }
            }
            "for" => self.parse_for()?,
            "case" => self.parse_case()?,
            "[[" if bash => {
                self.take()?;
                CommandKind::Condition(self.parse_condition()?)
            }
            "function" if bash => {
                self.take()?;
                let name = self.parse_plain_word()?;
                if self.eat_operator("(")? {
                    self.expect_operator(")")?;
                }
                self.parse_function(name)?
            }
            text if CLOSING.contains(&text) => {
                let token = self.take()?;
                return self.unexpected(&token, None);
            }
            _ => return Ok(None),
        }))
    }

    pub(super) fn parse_function(&mut self, name: String) -> Result<CommandKind, SyntaxError> {
        self.skip_newlines()?;
        let body = Rc::new(self.parse_command()?);
        Ok(CommandKind::Function { name, body })
    }

    fn parse_if(&mut self) -> Result<CommandKind, SyntaxError> {
        self.take()?;
        let mut branches = Vec::new();
        let mut otherwise = None;
        loop {
            let condition = self.parse_list_until("then")?;
            let body = self.parse_body()?;
            branches.push((condition, body));
            if self.eat_keyword("elif")? {
                continue;
            }
            if self.eat_keyword("else")? {
                otherwise = Some(self.parse_body()?);
            }
            self.expect_keyword("fi")?;
            return Ok(CommandKind::If {
                branches,
                otherwise,
            });
        }
    }

    fn parse_plain_word(&mut self) -> Result<String, SyntaxError> {
        match self.take()? {
            ShellToken::Word(word) => match word.as_literal() {
                Some(text) => Ok(text.to_owned()),
                None => self.lexer.error("Bad function name"),
            },
            token => self.unexpected(&token, None),
        }
    }

    fn parse_for(&mut self) -> Result<CommandKind, SyntaxError> {
        self.take()?;
        let variable = match self.take()? {
            ShellToken::Word(word) if word.as_literal().is_some_and(is_name) => {
                word.as_literal().unwrap_or_default().to_owned()
            }
            _ => return self.lexer.error("Bad for loop variable"),
        };
        let had_newline = matches!(self.peek()?, ShellToken::Newline);
        self.skip_newlines()?;
        let words = if self.eat_keyword("in")? {
            let mut words = Vec::new();
            while let ShellToken::Word(_) = self.peek()? {
                if let ShellToken::Word(word) = self.take()? {
                    words.push(word);
                }
            }
            match self.take()? {
                ShellToken::Newline | ShellToken::Operator(";") => {}
                token => return self.unexpected(&token, None),
            }
            Some(words)
        } else {
            if !had_newline {
                self.eat_operator(";")?;
            }
            None
        };
        self.skip_newlines()?;
        self.expect_keyword("do")?;
        let body = self.parse_list_until("done")?;
        Ok(CommandKind::For {
            variable,
            words,
            body,
        })
    }

    fn parse_case(&mut self) -> Result<CommandKind, SyntaxError> {
        self.take()?;
        let word = match self.take()? {
            ShellToken::Word(word) => word,
            token => return self.unexpected(&token, None),
        };
        self.skip_newlines()?;
        self.expect_keyword("in")?;
        let mut arms = Vec::new();
        loop {
            self.skip_newlines()?;
            if self.eat_keyword("esac")? {
                return Ok(CommandKind::Case { word, arms });
            }
            self.eat_operator("(")?;
            let mut patterns = Vec::new();
            loop {
                match self.take()? {
                    ShellToken::Word(pattern) => patterns.push(pattern),
                    token => return self.unexpected(&token, None),
                }
                if !self.eat_operator("|")? {
                    break;
                }
            }
            self.expect_operator(")")?;
            let body = self.parse_list(true)?;
            arms.push(CaseArm { patterns, body });
            self.skip_newlines()?;
            if !self.eat_operator(";;")? {
                self.expect_keyword("esac")?;
                return Ok(CommandKind::Case { word, arms });
            }
        }
    }

    /// Parses a redirection, if one is next.
    pub(super) fn parse_redirection(&mut self) -> Result<Option<Redirection>, SyntaxError> {
        let descriptor = match self.peek()? {
            ShellToken::Descriptor(descriptor) => {
                let descriptor = *descriptor;
                self.take()?;
                Some(descriptor)
            }
            _ => None,
        };
        let operator = match self.peek()? {
            ShellToken::Operator(text) if text.contains(['<', '>']) => *text,
            _ => return Ok(None),
        };
        self.take()?;
        let word = match self.take()? {
            ShellToken::Word(word) => word,
            token => return self.unexpected(&token, None),
        };
        let kind = self.parse_redirection_kind(operator, word);
        Ok(Some(Redirection { descriptor, kind }))
    }

    fn parse_redirection_kind(&mut self, operator: &str, word: ShellWord) -> RedirectionKind {
        match operator {
            "<" => RedirectionKind::Read(word),
            ">>" => RedirectionKind::Append(word),
            "<>" => RedirectionKind::ReadWrite(word),
            "<&" | ">&" => RedirectionKind::Duplicate {
                from: word,
                output: operator == ">&",
            },
            "<<" | "<<-" => {
                let body = self.lexer.expect_document(&word, operator == "<<-");
                RedirectionKind::Document(body)
            }
            "<<<" => RedirectionKind::Text(word),
            "&>" | "&>>" => RedirectionKind::WriteBoth {
                to: word,
                append: operator == "&>>",
            },
            _ => RedirectionKind::Write {
                to: word,
                clobber: operator == ">|",
            },
        }
    }
}
