//! bash's `[[ ]]` (bash(1), Compound Commands).

use super::ast::{Condition, ShellWord, WordPart};
use super::grammar::ConstructParser;
use super::lexer::{ShellToken, SyntaxError};

impl ConstructParser<'_> {
    /// Parses a condition and the closing `]]`. The opening `[[` has already been consumed.
    pub(super) fn condition(&mut self) -> Result<Condition, SyntaxError> {
        let condition = self.alternatives()?;
        if self.eat_keyword("]]")? {
            Ok(condition)
        } else {
            self.lexer.error("\"]]\" expected")
        }
    }

    fn alternatives(&mut self) -> Result<Condition, SyntaxError> {
        let mut condition = self.conjunction()?;
        while self.eat_operator("||")? {
            self.skip_newlines()?;
            condition = Condition::Or(Box::new(condition), Box::new(self.conjunction()?));
        }
        Ok(condition)
    }

    fn conjunction(&mut self) -> Result<Condition, SyntaxError> {
        let mut condition = self.primary()?;
        while self.eat_operator("&&")? {
            self.skip_newlines()?;
            condition = Condition::And(Box::new(condition), Box::new(self.primary()?));
        }
        Ok(condition)
    }

    fn primary(&mut self) -> Result<Condition, SyntaxError> {
        self.lexer.enter()?;
        self.skip_newlines()?;
        let condition = if self.eat_keyword("!")? {
            Condition::Not(Box::new(self.primary()?))
        } else if self.eat_operator("(")? {
            let condition = self.alternatives()?;
            self.expect_operator(")")?;
            condition
        } else {
            self.comparison()?
        };
        self.lexer.depth -= 1;
        Ok(condition)
    }

    fn comparison(&mut self) -> Result<Condition, SyntaxError> {
        let mut words = Vec::new();
        loop {
            let is_end = match self.peek()? {
                ShellToken::Word(word) => word.literal() == Some("]]"),
                ShellToken::Operator(text) => !matches!(*text, "<" | ">"),
                _ => true,
            };
            if is_end || words.len() == 3 {
                break;
            }
            let is_regex = words.len() == 1;
            match self.take()? {
                ShellToken::Word(word) if is_regex && word.literal() == Some("=~") => {
                    let expression = self.lexer.expression()?;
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
        let operator = words.get(1).and_then(ShellWord::literal);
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
