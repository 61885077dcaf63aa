//! Arithmetic expansion (POSIX 2.6.4), with 64-bit integers, C operators and variable references.

use super::state::{Shell, Unwind};
use crate::syntax::ast::{ShellWord, is_name, is_name_char};

/// The maximum nesting depth of an expression.
const MAX_DEPTH: u32 = 100;

impl Shell<'_> {
    /// Evaluates an arithmetic expression.
    pub(super) fn arithmetic(&mut self, word: &ShellWord) -> Result<i64, Unwind> {
        let text = self.expand_text(word)?;
        self.arithmetic_text(&text)
    }

    pub(super) fn arithmetic_text(&mut self, text: &str) -> Result<i64, Unwind> {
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
        expression.blanks();
        let is_bash = expression.shell.dialect == crate::syntax::Dialect::Bash;
        if is_bash && expression.at == expression.chars.len() {
            return Ok(0);
        }
        let value = expression.assignment()?;
        expression.blanks();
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

    fn blanks(&mut self) {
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
        self.blanks();
        let there = self.looking_at(text);
        if there {
            self.at += text.len();
        }
        there
    }

    /// Consumes a binary operator, unless it is the prefix of a longer one.
    fn eat_operator(&mut self, operator: &str) -> bool {
        self.blanks();
        let next = self.chars.get(self.at + operator.len()).copied();
        let longer = match operator {
            "|" | "&" => next == operator.chars().next() || next == Some('='),
            "<" | ">" => next == operator.chars().next() || next == Some('='),
            "==" | "!=" | "<=" | ">=" => false,
            _ => next == Some('='),
        };
        self.looking_at(operator) && !longer && self.eat(operator)
    }

    fn assignment(&mut self) -> Result<i64, Unwind> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return self.error("nested too deeply");
        }
        self.blanks();
        let start = self.at;
        let name = self.name();
        let value = match self.assigning(&name) {
            Some(operator) => {
                let right = self.assignment()?;
                let value = match operator {
                    Some(operator) => {
                        let left = self.variable(&name)?;
                        self.apply(operator, left, right)?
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
                self.ternary()?
            }
        };
        self.depth -= 1;
        Ok(value)
    }

    /// Consumes the assignment operator that follows `name`, if any.
    fn assigning(&mut self, name: &str) -> Option<Option<&'static str>> {
        if name.is_empty() {
            return None;
        }
        self.blanks();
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

    fn name(&mut self) -> String {
        let start = self.at;
        if self.chars.get(start).is_some_and(char::is_ascii_digit) {
            return String::new();
        }
        while self.chars.get(self.at).copied().is_some_and(is_name_char) {
            self.at += 1;
        }
        self.chars[start..self.at].iter().collect()
    }

    fn ternary(&mut self) -> Result<i64, Unwind> {
        let condition = self.or()?;
        if !self.eat("?") {
            return Ok(condition);
        }
        let yes = self.maybe(condition != 0, Self::assignment)?;
        if !self.eat(":") {
            return self.error("expecting ':'");
        }
        let no = self.maybe(condition == 0, Self::assignment)?;
        Ok(if condition != 0 { yes } else { no })
    }

    fn maybe(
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

    fn or(&mut self) -> Result<i64, Unwind> {
        let mut value = self.and()?;
        while self.eat("||") {
            let right = self.maybe(value == 0, Self::and)?;
            value = i64::from(value != 0 || right != 0);
        }
        Ok(value)
    }

    fn and(&mut self) -> Result<i64, Unwind> {
        let mut value = self.binary(0)?;
        while self.eat("&&") {
            let right = self.maybe(value != 0, |inner| inner.binary(0))?;
            value = i64::from(value != 0 && right != 0);
        }
        Ok(value)
    }

    fn binary(&mut self, level: usize) -> Result<i64, Unwind> {
        let Some(operators) = LEVELS.get(level) else {
            return self.unary();
        };
        let mut value = self.binary(level + 1)?;
        while let Some(operator) = operators
            .iter()
            .find(|operator| self.eat_operator(operator))
        {
            let right = self.binary(level + 1)?;
            value = self.apply(operator, value, right)?;
        }
        Ok(value)
    }

    fn apply(&mut self, operator: &str, left: i64, right: i64) -> Result<i64, Unwind> {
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

    fn unary(&mut self) -> Result<i64, Unwind> {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return self.error("nested too deeply");
        }
        let value = if self.eat("!") {
            i64::from(self.unary()? == 0)
        } else if self.eat("~") {
            !self.unary()?
        } else if self.eat("-") {
            self.unary()?.wrapping_neg()
        } else if self.eat("+") {
            self.unary()?
        } else if self.eat("(") {
            let value = self.assignment()?;
            if !self.eat(")") {
                return self.error("expecting ')'");
            }
            value
        } else {
            self.primary()?
        };
        self.depth -= 1;
        Ok(value)
    }

    fn primary(&mut self) -> Result<i64, Unwind> {
        self.blanks();
        let name = self.name();
        if !name.is_empty() {
            let value = self.variable(&name)?;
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
        match number(&text) {
            Some(value) => Ok(value),
            None => self.error("expecting primary"),
        }
    }

    fn variable(&mut self, name: &str) -> Result<i64, Unwind> {
        let Some(text) = self.shell.text(name) else {
            if self.shell.options.nounset && self.skipping == 0 {
                return self.shell.fail(&format!("{name}: parameter not set"));
            }
            return Ok(0);
        };
        let text = text.trim();
        let (negative, digits) = match text.strip_prefix('-') {
            Some(digits) => (true, digits),
            None => (false, text.strip_prefix('+').unwrap_or(text)),
        };
        match number(digits) {
            _ if text.is_empty() => Ok(0),
            Some(value) if negative => Ok(value.wrapping_neg()),
            Some(value) => Ok(value),
            None if self.shell.dialect == crate::syntax::Dialect::Bash && is_name(text) => Ok(0),
            None => self.shell.fail(&format!("Illegal number: {text}")),
        }
    }
}

/// Parses a C integer literal: decimal, octal with a leading `0`, or hexadecimal with `0x`.
fn number(text: &str) -> Option<i64> {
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
