//! The awk parser (POSIX awk, Grammar).

mod expressions;

use super::lexer::{AwkToken, tokenize_program};
use super::program::{
    AwkProgram, AwkRule, AwkStatement, Expression, Function, PrintTarget, RulePattern,
};

/// The maximum nesting depth.
const MAX_DEPTH: u32 = 120;

struct AwkParser {
    tokens: Vec<AwkToken>,
    at: usize,
    depth: u32,
    /// Set within `print` arguments, where `>` is a redirection.
    in_print: bool,
}

pub(super) fn parse_program(text: &str) -> Result<AwkProgram, String> {
    let mut parser = AwkParser {
        tokens: tokenize_program(text)?,
        at: 0,
        depth: 0,
        in_print: false,
    };
    let mut program = AwkProgram::default();
    loop {
        parser.skip_ends();
        match parser.peek() {
            AwkToken::End => return Ok(program),
            AwkToken::Keyword("function") => {
                parser.at += 1;
                let name = parser.parse_name()?;
                parser.expect("(")?;
                let mut parameters = Vec::new();
                while !parser.eat(")") {
                    parameters.push(parser.parse_name()?);
                    parser.eat(",");
                }
                parser.skip_newlines();
                let body = parser.parse_block()?;
                program
                    .functions
                    .insert(name, Function { parameters, body });
            }
            _ => program.rules.push(parser.parse_rule()?),
        }
    }
}

impl AwkParser {
    fn peek(&self) -> &AwkToken {
        self.tokens.get(self.at).unwrap_or(&AwkToken::End)
    }

    fn next(&mut self) -> AwkToken {
        let token = self.peek().clone();
        self.at += 1;
        token
    }

    fn error<T>(&self) -> Result<T, String> {
        Err(format!("syntax error at or near {:?}", self.peek()))
    }

    fn at_operator(&self, operator: &str) -> bool {
        matches!(self.peek(), AwkToken::Operator(own) if *own == operator)
    }

    fn eat(&mut self, operator: &str) -> bool {
        let there = self.at_operator(operator);
        self.at += usize::from(there);
        there
    }

    fn eat_keyword(&mut self, keyword: &str) -> bool {
        let there = matches!(self.peek(), AwkToken::Keyword(own) if *own == keyword);
        self.at += usize::from(there);
        there
    }

    fn expect(&mut self, operator: &str) -> Result<(), String> {
        if self.eat(operator) {
            Ok(())
        } else {
            self.error()
        }
    }

    fn parse_name(&mut self) -> Result<String, String> {
        match self.next() {
            AwkToken::Name(name) | AwkToken::Call(name) => Ok(name),
            _ => {
                self.at -= 1;
                self.error()
            }
        }
    }

    fn skip_newlines(&mut self) {
        while *self.peek() == AwkToken::Newline {
            self.at += 1;
        }
    }

    fn skip_ends(&mut self) {
        while *self.peek() == AwkToken::Newline || self.at_operator(";") {
            self.at += 1;
        }
    }

    fn parse_rule(&mut self) -> Result<AwkRule, String> {
        let pattern = if self.eat_keyword("BEGIN") {
            RulePattern::Begin
        } else if self.eat_keyword("END") {
            RulePattern::End
        } else if self.at_operator("{") {
            RulePattern::Always
        } else {
            let first = self.parse_expression()?;
            if self.eat(",") {
                self.skip_newlines();
                RulePattern::Range(first, self.parse_expression()?)
            } else {
                RulePattern::When(first)
            }
        };
        let action = if self.at_operator("{") {
            self.parse_block()?
        } else {
            vec![AwkStatement::Print(Vec::new(), None)]
        };
        Ok(AwkRule { pattern, action })
    }

    fn parse_block(&mut self) -> Result<Vec<AwkStatement>, String> {
        self.expect("{")?;
        let mut statements = Vec::new();
        loop {
            self.skip_ends();
            if self.eat("}") {
                return Ok(statements);
            }
            statements.push(self.parse_statement()?);
        }
    }

    fn increase_depth(&mut self) -> Result<(), String> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            Err("nested too deeply".to_owned())
        } else {
            Ok(())
        }
    }

    /// Parses a statement body, which may start on the next line.
    fn parse_body(&mut self) -> Result<Vec<AwkStatement>, String> {
        self.skip_newlines();
        if self.eat(";") {
            return Ok(Vec::new());
        }
        Ok(vec![self.parse_statement()?])
    }

    fn parse_statement(&mut self) -> Result<AwkStatement, String> {
        self.increase_depth()?;
        let statement = self.dispatch_statement()?;
        self.depth -= 1;
        Ok(statement)
    }

    fn dispatch_statement(&mut self) -> Result<AwkStatement, String> {
        if self.at_operator("{") {
            return self.parse_block().map(AwkStatement::Block);
        }
        if self.eat_keyword("if") {
            let condition = self.parse_parenthesized()?;
            let yes = self.parse_body()?;
            let before = self.at;
            self.skip_ends();
            if self.eat_keyword("else") {
                return Ok(AwkStatement::If(condition, yes, self.parse_body()?));
            }
            self.at = before;
            return Ok(AwkStatement::If(condition, yes, Vec::new()));
        }
        if self.eat_keyword("while") {
            let condition = self.parse_parenthesized()?;
            return Ok(AwkStatement::While(condition, self.parse_body()?));
        }
        if self.eat_keyword("do") {
            let body = self.parse_body()?;
            self.skip_ends();
            if !self.eat_keyword("while") {
                return self.error();
            }
            return Ok(AwkStatement::Do(body, self.parse_parenthesized()?));
        }
        if self.eat_keyword("for") {
            return self.parse_for();
        }
        let statement = self.parse_simple_statement()?;
        if !(self.eat(";")
            || matches!(self.peek(), AwkToken::Newline | AwkToken::End)
            || self.at_operator("}"))
        {
            return self.error();
        }
        Ok(statement)
    }

    fn parse_parenthesized(&mut self) -> Result<Expression, String> {
        self.expect("(")?;
        let expression = self.parse_expression()?;
        self.expect(")")?;
        Ok(expression)
    }

    fn parse_for(&mut self) -> Result<AwkStatement, String> {
        self.expect("(")?;
        if let [
            AwkToken::Name(key),
            AwkToken::Keyword("in"),
            AwkToken::Name(array),
            AwkToken::Operator(")"),
        ] = &self.tokens[self.at..self.tokens.len().min(self.at + 4)]
        {
            let (key, array) = (key.clone(), array.clone());
            self.at += 4;
            return Ok(AwkStatement::ForIn(key, array, self.parse_body()?));
        }
        let first = if self.at_operator(";") {
            Vec::new()
        } else {
            vec![self.parse_simple_statement()?]
        };
        self.expect(";")?;
        let condition = if self.at_operator(";") {
            None
        } else {
            Some(self.parse_expression()?)
        };
        self.expect(";")?;
        let step = if self.at_operator(")") {
            Vec::new()
        } else {
            vec![self.parse_simple_statement()?]
        };
        self.expect(")")?;
        Ok(AwkStatement::For(
            first,
            condition,
            step,
            self.parse_body()?,
        ))
    }

    fn parse_simple_statement(&mut self) -> Result<AwkStatement, String> {
        let AwkToken::Keyword(keyword) = *self.peek() else {
            return self.parse_expression().map(AwkStatement::Expression);
        };
        if keyword == "getline" {
            return self.parse_expression().map(AwkStatement::Expression);
        }
        self.at += 1;
        Ok(match keyword {
            "print" | "printf" => {
                let values = self.parse_print_arguments()?;
                let target = match self.peek() {
                    AwkToken::Operator(">" | ">>") => {
                        let append = self.at_operator(">>");
                        self.at += 1;
                        Some(PrintTarget {
                            append,
                            file: self.concatenation_free()?,
                        })
                    }
                    AwkToken::Operator("|") => return Err("output to a command".to_owned()),
                    _ => None,
                };
                match keyword {
                    "print" => AwkStatement::Print(values, target),
                    _ => AwkStatement::Printf(values, target),
                }
            }
            "delete" => {
                let array = self.parse_name()?;
                let index = if self.eat("[") {
                    Some(self.parse_list("]")?)
                } else {
                    None
                };
                AwkStatement::Delete(array, index)
            }
            "break" => AwkStatement::Break,
            "continue" => AwkStatement::Continue,
            "next" => AwkStatement::Next,
            "exit" | "return" => {
                let ends = matches!(self.peek(), AwkToken::Newline | AwkToken::End)
                    || self.at_operator(";")
                    || self.at_operator("}");
                let value = if ends {
                    None
                } else {
                    Some(self.parse_expression()?)
                };
                if keyword == "exit" {
                    AwkStatement::Exit(value)
                } else {
                    AwkStatement::Return(value)
                }
            }
            _ => {
                self.at -= 1;
                return self.error();
            }
        })
    }

    fn parse_print_arguments(&mut self) -> Result<Vec<Expression>, String> {
        let mut values = Vec::new();
        let ends = |parser: &Self| {
            matches!(parser.peek(), AwkToken::Newline | AwkToken::End)
                || [";", "}", ">", ">>", "|"]
                    .iter()
                    .any(|operator| parser.at_operator(operator))
        };
        if ends(self) {
            return Ok(values);
        }
        // `print (a, b)` takes a list, whereas `print (a) b` takes an expression.
        let start = self.at;
        if self.eat("(")
            && let Ok(list) = self.parse_list(")")
            && ends(self)
        {
            return Ok(list);
        }
        self.at = start;
        let outer = std::mem::replace(&mut self.in_print, true);
        loop {
            values.push(self.parse_expression()?);
            if !self.eat(",") {
                break;
            }
            self.skip_newlines();
        }
        self.in_print = outer;
        Ok(values)
    }
}
