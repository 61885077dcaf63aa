//! Arithmetic expansion (POSIX 2.6.4), with 64-bit integers, C operators and variable references.

use super::state::{Shell, Unwind};
use crate::syntax::ast::{ShellWord, is_name, is_name_char};

/// The maximum nesting depth of an expression.
const MAX_DEPTH: u32 = 100;

impl Shell<'_> {
    pub(super) fn evaluate_arithmetic(&mut self, word: &ShellWord) -> Result<i64, Unwind> {
        let text = self.expand_text(word)?;
        self.evaluate_arithmetic_text(&text)
    }

    pub(super) fn evaluate_arithmetic_text(&mut self, text: &str) -> Result<i64, Unwind> {
        let chars: Vec<char> = text.chars().filter(|char| *char != '"').collect();
        let mut expression = ArithmeticParser {
            shell: self,
            chars,
            at: 0,
            depth: 0,
            // Nonzero inside a short-circuited operand, such as `x` in `0 && x`, which is not
            // evaluated.
            skipping: 0,
        };
        expression.skip_blanks();
        let is_bash = expression.shell.dialect == crate::syntax::Dialect::Bash;
        if is_bash && expression.at == expression.chars.len() {
            return Ok(0);
        }
        let value = expression.parse_assignment()?;
        expression.skip_blanks();
        if expression.at == expression.chars.len() {
            Ok(value)
        } else {
            expression.error("expecting EOF")
        }
    }
}

struct ArithmeticParser<'s, 'a> {
    shell: &'s mut Shell<'a>,
    chars: Vec<char>,
    at: usize,
    depth: u32,
    skipping: u32,
}

/// Binary operators from lowest to highest precedence. `&&`, `||` and `?:` are handled separately.
const LEVELS: [&[&str]; 8] = [
    &["|"],
    &["^"],
    &["&"],
    &["==", "!="],
    &["<=", ">=", "<", ">"],
    &["<<", ">>"],
    &["+", "-"],
    &["*", "/", "%"],
];
const ASSIGNING: [&str; 10] = ["*", "/", "%", "+", "-", "<<", ">>", "&", "^", "|"];

impl ArithmeticParser<'_, '_> {
    fn error<T>(&mut self, what: &str) -> Result<T, Unwind> {
        let text: String = self.chars.iter().collect();
        self.shell
            .fail(&format!("arithmetic expression: {what}: \"{text}\""))
    }

    fn skip_blanks(&mut self) {
        while self
            .chars
            .get(self.at)
            .is_some_and(|char| char.is_whitespace())
        {
            self.at += 1;
        }
    }

    fn looking_at(&self, text: &str) -> bool {
        text.chars()
            .enumerate()
            .all(|(offset, char)| self.chars.get(self.at + offset) == Some(&char))
    }

    fn eat(&mut self, text: &str) -> bool {
        self.skip_blanks();
        let there = self.looking_at(text);
        if there {
            self.at += text.len();
        }
        there
    }

    /// Consumes a binary operator, unless it is the prefix of a longer one.
    fn eat_operator(&mut self, operator: &str) -> bool {
        self.skip_blanks();
        let next = self.chars.get(self.at + operator.len()).copied();
        let longer = match operator {
            "|" | "&" => next == operator.chars().next() || next == Some('='),
            "<" | ">" => next == operator.chars().next() || next == Some('='),
            "==" | "!=" | "<=" | ">=" => false,
            _ => next == Some('='),
        };
        self.looking_at(operator) && !longer && self.eat(operator)
    }

    fn parse_assignment(&mut self) -> Result<i64, Unwind> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return self.error("nested too deeply");
        }
        self.skip_blanks();
        let start = self.at;
        let name = self.read_name();
        let value = match self.eat_assignment_operator(&name) {
            Some(operator) => {
                let right = self.parse_assignment()?;
                let value = match operator {
                    Some(operator) => {
                        let left = self.evaluate_variable(&name)?;
                        self.apply_operator(operator, left, right)?
                    }
                    None => right,
                };
                if self.skipping == 0 {
                    self.shell.assign(&name, value.to_string())?;
                }
                value
            }
            None => {
                self.at = start;
                self.parse_ternary()?
            }
        };
        self.depth -= 1;
        Ok(value)
    }

    /// Consumes the assignment operator that follows `name`, if any.
    fn eat_assignment_operator(&mut self, name: &str) -> Option<Option<&'static str>> {
        if name.is_empty() {
            return None;
        }
        self.skip_blanks();
        if self.looking_at("=") && !self.looking_at("==") {
            self.at += 1;
            return Some(None);
        }
        let operator = ASSIGNING
            .into_iter()
            .find(|operator| self.looking_at(&format!("{operator}=")))?;
        self.at += operator.len() + 1;
        Some(Some(operator))
    }

    fn read_name(&mut self) -> String {
        let start = self.at;
        if self.chars.get(start).is_some_and(char::is_ascii_digit) {
            return String::new();
        }
        while self.chars.get(self.at).copied().is_some_and(is_name_char) {
            self.at += 1;
        }
        self.chars[start..self.at].iter().collect()
    }

    fn parse_ternary(&mut self) -> Result<i64, Unwind> {
        let condition = self.parse_or()?;
        if !self.eat("?") {
            return Ok(condition);
        }
        let yes = self.evaluate_if(condition != 0, Self::parse_assignment)?;
        if !self.eat(":") {
            return self.error("expecting ':'");
        }
        let no = self.evaluate_if(condition == 0, Self::parse_assignment)?;
        Ok(if condition != 0 { yes } else { no })
    }

    fn evaluate_if(
        &mut self,
        wanted: bool,
        inner: fn(&mut Self) -> Result<i64, Unwind>,
    ) -> Result<i64, Unwind> {
        let skip = u32::from(!wanted);
        self.skipping += skip;
        let value = inner(self);
        self.skipping -= skip;
        value
    }

    fn parse_or(&mut self) -> Result<i64, Unwind> {
        let mut value = self.parse_and()?;
        while self.eat("||") {
            let right = self.evaluate_if(value == 0, Self::parse_and)?;
            value = i64::from(value != 0 || right != 0);
        }
        Ok(value)
    }

    fn parse_and(&mut self) -> Result<i64, Unwind> {
        let mut value = self.parse_binary(0)?;
        while self.eat("&&") {
            let right = self.evaluate_if(value != 0, |inner| inner.parse_binary(0))?;
            value = i64::from(value != 0 && right != 0);
        }
        Ok(value)
    }

    fn parse_binary(&mut self, level: usize) -> Result<i64, Unwind> {
        let Some(operators) = LEVELS.get(level) else {
            return self.parse_unary();
        };
        let mut value = self.parse_binary(level + 1)?;
        while let Some(operator) = operators
            .iter()
            .find(|operator| self.eat_operator(operator))
        {
            let right = self.parse_binary(level + 1)?;
            value = self.apply_operator(operator, value, right)?;
        }
        Ok(value)
    }

    fn apply_operator(&mut self, operator: &str, left: i64, right: i64) -> Result<i64, Unwind> {
        let shift = u32::try_from(right & 63).unwrap_or(0);
        Ok(match operator {
            "|" => left | right,
            "^" => left ^ right,
            "&" => left & right,
            "==" => i64::from(left == right),
            "!=" => i64::from(left != right),
            "<=" => i64::from(left <= right),
            ">=" => i64::from(left >= right),
            "<" => i64::from(left < right),
            ">" => i64::from(left > right),
            "<<" => left.wrapping_shl(shift),
            ">>" => left.wrapping_shr(shift),
            "+" => left.wrapping_add(right),
            "-" => left.wrapping_sub(right),
            "*" => left.wrapping_mul(right),
            _ if right == 0 && self.skipping > 0 => 0,
            _ if right == 0 => return self.error("division by zero"),
            "/" => left.wrapping_div(right),
            _ => left.wrapping_rem(right),
        })
    }

    fn parse_unary(&mut self) -> Result<i64, Unwind> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return self.error("nested too deeply");
        }
        let value = if self.eat("!") {
            i64::from(self.parse_unary()? == 0)
        } else if self.eat("~") {
            !self.parse_unary()?
        } else if self.eat("-") {
            self.parse_unary()?.wrapping_neg()
        } else if self.eat("+") {
            self.parse_unary()?
        } else if self.eat("(") {
            let value = self.parse_assignment()?;
            if !self.eat(")") {
                return self.error("expecting ')'");
            }
            value
        } else {
            self.parse_primary()?
        };
        self.depth -= 1;
        Ok(value)
    }

    fn parse_primary(&mut self) -> Result<i64, Unwind> {
        self.skip_blanks();
        let name = self.read_name();
        if !name.is_empty() {
            let value = self.evaluate_variable(&name)?;
            // bash's x++ and x--.
            for (operator, step) in [("++", 1), ("--", -1)] {
                if self.shell.dialect == crate::syntax::Dialect::Bash && self.eat(operator) {
                    self.shell
                        .assign(&name, value.wrapping_add(step).to_string())?;
                }
            }
            return Ok(value);
        }
        let start = self.at;
        while self
            .chars
            .get(self.at)
            .is_some_and(char::is_ascii_alphanumeric)
        {
            self.at += 1;
        }
        let text: String = self.chars[start..self.at].iter().collect();
        match parse_integer(&text) {
            Some(value) => Ok(value),
            None => self.error("expecting primary"),
        }
    }

    fn evaluate_variable(&mut self, name: &str) -> Result<i64, Unwind> {
        if self.skipping == 0 {
            self.shell.check_not_random(name)?;
        }
        let Some(text) = self.shell.parameter_text(name) else {
            if self.shell.options.nounset && self.skipping == 0 {
                return self.shell.fail(&format!("{name}: parameter not set"));
            }
            return Ok(0);
        };
        let text = text.trim();
        let (negative, digits) = match text.strip_prefix('-') {
            Some(digits) => (true, digits),
            None => (false, text.trim_prefix('+')),
        };
        match parse_integer(digits) {
            _ if text.is_empty() => Ok(0),
            Some(value) if negative => Ok(value.wrapping_neg()),
            Some(value) => Ok(value),
            None if self.shell.dialect == crate::syntax::Dialect::Bash && is_name(text) => Ok(0),
            None => self.shell.fail(&format!("Illegal number: {text}")),
        }
    }
}

/// Parses a C integer literal: decimal, octal with a leading `0`, or hexadecimal with `0x`.
fn parse_integer(text: &str) -> Option<i64> {
    let (digits, radix) = match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        Some(digits) => (digits, 16),
        None if text.len() > 1 && text.starts_with('0') => (&text[1..], 8),
        None => (text, 10),
    };
    if digits.is_empty() || !digits.chars().all(|char| char.is_digit(radix)) {
        return None;
    }
    // Saturate on overflow, like strtoimax(3).
    Some(i64::from_str_radix(digits, radix).unwrap_or(i64::MAX))
}
