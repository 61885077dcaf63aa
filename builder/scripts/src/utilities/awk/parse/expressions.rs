//! Expression parsing, from lowest to highest precedence.

use super::AwkParser;
use crate::utilities::awk::lexer::AwkToken;
use crate::utilities::awk::program::Expression;

impl AwkParser {
    /// Parses comma-separated expressions up to `close`.
    pub(super) fn parse_list(&mut self, close: &str) -> Result<Vec<Expression>, String> {
        let outer = std::mem::replace(&mut self.in_print, false);
        let mut values = Vec::new();
        while !self.eat(close) {
            self.skip_newlines();
            values.push(self.parse_expression()?);
            if !self.at_operator(close) {
                self.expect(",")?;
            }
        }
        self.in_print = outer;
        Ok(values)
    }

    pub(super) fn parse_expression(&mut self) -> Result<Expression, String> {
        self.increase_depth()?;
        let left = self.parse_ternary()?;
        let operator = match *self.peek() {
            AwkToken::Operator(own @ ("=" | "+=" | "-=" | "*=" | "/=" | "%=" | "^=")) => Some(own),
            _ => None,
        };
        let is_place = matches!(
            left,
            Expression::Variable(_) | Expression::Field(_) | Expression::Element(..)
        );
        let result = match operator {
            Some(operator) if is_place => {
                self.at += 1;
                self.skip_newlines();
                let right = self.parse_expression()?;
                Expression::Assign(Box::new(left), operator, Box::new(right))
            }
            _ => left,
        };
        self.depth -= 1;
        Ok(result)
    }

    fn parse_ternary(&mut self) -> Result<Expression, String> {
        let condition = self.parse_binary(0)?;
        if !self.eat("?") {
            return Ok(condition);
        }
        self.skip_newlines();
        let yes = self.parse_expression()?;
        self.skip_newlines();
        self.expect(":")?;
        self.skip_newlines();
        let no = self.parse_expression()?;
        Ok(Expression::Ternary(
            Box::new(condition),
            Box::new(yes),
            Box::new(no),
        ))
    }

    /// Parses binary operators at precedence `level` and above.
    fn parse_binary(&mut self, level: usize) -> Result<Expression, String> {
        const LEVELS: [&[&str]; 7] = [
            &["||"],
            &["&&"],
            &["in"],
            &["~", "!~"],
            &["<", "<=", "==", "!=", ">", ">="],
            &[" "],
            &["+", "-"],
        ];
        let Some(operators) = LEVELS.get(level) else {
            return self.parse_product();
        };
        let mut left = self.parse_binary(level + 1)?;
        loop {
            if *operators == ["in"] {
                if !self.eat_keyword("in") {
                    return Ok(left);
                }
                left = Expression::In(vec![left], self.parse_name()?);
                continue;
            }
            if *operators == [" "] {
                if !self.value_begins() {
                    return Ok(left);
                }
                let right = self.parse_binary(level + 1)?;
                left = Expression::Binary(" ", Box::new(left), Box::new(right));
                continue;
            }
            let AwkToken::Operator(operator) = *self.peek() else {
                return Ok(left);
            };
            if !operators.contains(&operator) || (operator == ">" && self.in_print) {
                return Ok(left);
            }
            self.at += 1;
            self.skip_newlines();
            let right = self.parse_binary(level + 1)?;
            left = Expression::Binary(operator, Box::new(left), Box::new(right));
        }
    }

    /// Whether the next token starts an operand for concatenation.
    fn value_begins(&self) -> bool {
        match self.peek() {
            AwkToken::Number(_)
            | AwkToken::Text(_)
            | AwkToken::Name(_)
            | AwkToken::Call(_)
            | AwkToken::Regex(_) => true,
            AwkToken::Operator(operator) => {
                matches!(*operator, "(" | "$" | "!" | "-" | "+" | "++" | "--")
            }
            _ => false,
        }
    }

    fn parse_product(&mut self) -> Result<Expression, String> {
        let mut left = self.parse_unary()?;
        while let AwkToken::Operator(operator @ ("*" | "/" | "%")) = *self.peek() {
            self.at += 1;
            let right = self.parse_unary()?;
            left = Expression::Binary(operator, Box::new(left), Box::new(right));
        }
        Ok(left)
    }

    fn parse_unary(&mut self) -> Result<Expression, String> {
        self.increase_depth()?;
        let result = match *self.peek() {
            AwkToken::Operator(operator @ ("!" | "-" | "+")) => {
                self.at += 1;
                Expression::Unary(operator, Box::new(self.parse_unary()?))
            }
            _ => {
                let base = self.parse_postfix()?;
                if self.eat("^") {
                    let power = self.parse_unary()?;
                    Expression::Binary("^", Box::new(base), Box::new(power))
                } else {
                    base
                }
            }
        };
        self.depth -= 1;
        Ok(result)
    }

    fn parse_postfix(&mut self) -> Result<Expression, String> {
        for (operator, step) in [("++", 1.0), ("--", -1.0)] {
            if self.eat(operator) {
                let place = self.parse_primary()?;
                return Ok(Expression::Step(Box::new(place), step, false));
            }
        }
        let place = self.parse_primary()?;
        let is_place = matches!(
            place,
            Expression::Variable(_) | Expression::Field(_) | Expression::Element(..)
        );
        for (operator, step) in [("++", 1.0), ("--", -1.0)] {
            if is_place && self.eat(operator) {
                return Ok(Expression::Step(Box::new(place), step, true));
            }
        }
        Ok(place)
    }

    /// Parses a primary expression without operators, as used for a redirection target.
    pub(super) fn concatenation_free(&mut self) -> Result<Expression, String> {
        self.parse_primary()
    }

    fn parse_primary(&mut self) -> Result<Expression, String> {
        match self.next() {
            AwkToken::Number(number) => Ok(Expression::Number(number)),
            AwkToken::Text(text) => Ok(Expression::Text(text)),
            AwkToken::Regex(text) => Ok(Expression::Regex(text)),
            AwkToken::Name(name) => {
                if self.eat("[") {
                    Ok(Expression::Element(name, self.parse_list("]")?))
                } else if name == "length" {
                    Ok(Expression::Call(name, Vec::new()))
                } else {
                    Ok(Expression::Variable(name))
                }
            }
            AwkToken::Call(name) => {
                self.expect("(")?;
                Ok(Expression::Call(name, self.parse_list(")")?))
            }
            AwkToken::Operator("$") => {
                self.increase_depth()?;
                let index = match *self.peek() {
                    AwkToken::Operator("++" | "--") => self.parse_postfix()?,
                    AwkToken::Operator("-") => self.parse_unary()?,
                    _ => self.parse_primary()?,
                };
                self.depth -= 1;
                Ok(Expression::Field(Box::new(index)))
            }
            AwkToken::Operator("(") => {
                let mut values = self.parse_list(")")?;
                if values.len() == 1 {
                    // Keep the grouping so that a comparison is not mistaken for a redirection.
                    return Ok(match values.pop() {
                        Some(value) => Expression::Unary("(", Box::new(value)),
                        None => return self.error(),
                    });
                }
                if self.eat_keyword("in") {
                    Ok(Expression::In(values, self.parse_name()?))
                } else {
                    self.error()
                }
            }
            AwkToken::Keyword("getline") => {
                if self.at_operator("<") {
                    return Err("getline from a file".to_owned());
                }
                let place = match self.peek() {
                    AwkToken::Name(_) | AwkToken::Operator("$") => {
                        Some(Box::new(self.parse_primary()?))
                    }
                    _ => None,
                };
                Ok(Expression::Getline(place))
            }
            _ => {
                self.at -= 1;
                self.error()
            }
        }
    }
}
