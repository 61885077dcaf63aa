//! bash's `[[ ]]` (bash(1), Compound Commands).

use super::ast::{Condition, ShellWord, WordPart};
use super::grammar::ConstructParser;
use super::lexer::{ShellToken, SyntaxError};

impl ConstructParser<'_> {
    /// Parses a condition and the closing `]]`. The opening `[[` has already been consumed.
    pub(super) fn parse_condition(&mut self) -> Result<Condition, SyntaxError> {
        let condition = self.parse_disjunction()?;
        if self.eat_keyword("]]")? {
            Ok(condition)
        } else {
            self.lexer.error("\"]]\" expected")
        }
    }

    fn parse_disjunction(&mut self) -> Result<Condition, SyntaxError> {
        let mut condition = self.parse_conjunction()?;
        while self.eat_operator("||")? {
            self.skip_newlines()?;
            condition = Condition::Or(Box::new(condition), Box::new(self.parse_conjunction()?));
        }
        Ok(condition)
    }

    fn parse_conjunction(&mut self) -> Result<Condition, SyntaxError> {
        let mut condition = self.parse_primary()?;
        while self.eat_operator("&&")? {
            self.skip_newlines()?;
            condition = Condition::And(Box::new(condition), Box::new(self.parse_primary()?));
        }
        Ok(condition)
    }

    fn parse_primary(&mut self) -> Result<Condition, SyntaxError> {
        self.lexer.enter()?;
        self.skip_newlines()?;
        let condition = if self.eat_keyword("!")? {
            Condition::Not(Box::new(self.parse_primary()?))
        } else if self.eat_operator("(")? {
            let condition = self.parse_disjunction()?;
            self.expect_operator(")")?;
            condition
        } else {
            self.parse_comparison()?
        };
        self.lexer.depth -= 1;
        Ok(condition)
    }

    fn parse_comparison(&mut self) -> Result<Condition, SyntaxError> {
        let mut words = Vec::new();
        loop {
            let is_end = match self.peek()? {
                ShellToken::Word(word) => word.as_literal() == Some("]]"),
                ShellToken::Operator(text) => !matches!(*text, "<" | ">"),
                _ => true,
            };
            if is_end || words.len() == 3 {
                break;
            }
            let is_regex = words.len() == 1;
            match self.take()? {
                ShellToken::Word(word) if is_regex && word.as_literal() == Some("=~") => {
                    let expression = self.lexer.read_regex()?;
                    let word = words.remove(0);
                    return Ok(Condition::Regex { word, expression });
                }
                ShellToken::Word(word) => words.push(word),
                ShellToken::Operator(text) => {
                    words.push(ShellWord(vec![WordPart::Literal(text.to_owned())]))
                }
                token => return self.unexpected(&token, None),
            }
        }
        let operator = words.get(1).and_then(ShellWord::as_literal);
        match operator {
            Some(operator @ ("=" | "==" | "!=")) if words.len() == 3 => {
                let negated = operator == "!=";
                let pattern = words.remove(2);
                let word = words.remove(0);
                Ok(Condition::Matches {
                    word,
                    pattern,
                    negated,
                })
            }
            _ if words.is_empty() => {
                let token = self.take()?;
                self.unexpected(&token, None)
            }
            _ => Ok(Condition::Test(words)),
        }
    }
}
