//! seq(1), expr(1).

use super::regexes::{RegexSyntax, SyntaxError, compile_regex};
use crate::{CommandStatus, InterpretError, Invocation};

pub(super) fn seq(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut words = call.arguments;
    let mut separator = "\n".to_owned();
    let mut padded = false;
    loop {
        match words {
            [option, value, rest @ ..] if option == "-s" => {
                separator.clone_from(value);
                words = rest;
            }
            [option, rest @ ..] if option.len() > 2 && option.starts_with("-s") => {
                option[2..].clone_into(&mut separator);
                words = rest;
            }
            [option, rest @ ..] if option == "-w" => {
                padded = true;
                words = rest;
            }
            _ => break,
        }
    }
    let numbers: Option<Vec<i64>> = words.iter().map(|word| word.parse().ok()).collect();
    let (first, step, last) = match numbers.as_deref() {
        Some([last]) => (1, 1, *last),
        Some([first, last]) => (*first, 1, *last),
        Some([first, step, last]) if *step != 0 => (*first, *step, *last),
        _ => return Err(call.unknown_argument(&call.arguments.join(" "))),
    };
    let width = if padded {
        let ends = [words.first(), words.last()].into_iter().flatten();
        ends.map(|word| word.trim_start_matches('+').len())
            .max()
            .unwrap_or(0)
    } else {
        0
    };
    let mut text = String::new();
    let mut number = first;
    while (step > 0 && number <= last) || (step < 0 && number >= last) {
        call.step(1)?;
        if !text.is_empty() {
            text.push_str(&separator);
        }
        text.push_str(&format!("{number:0width$}"));
        let Some(next) = number.checked_add(step) else {
            break;
        };
        number = next;
    }
    if !text.is_empty() {
        text.push('\n');
    }
    call.print(&text)?;
    Ok(CommandStatus::SUCCESS)
}

/// Evaluates an expression. Fails if the result is 0 or empty.
pub(super) fn expr(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let words = match call.arguments {
        [first, rest @ ..] if first == "--" => rest,
        all => all,
    };
    let mut expression = ExprParser {
        words,
        at: 0,
        depth: 0,
        is_skipping: false,
    };
    let value = expression
        .parse_level(0)
        .and_then(|value| match words.get(expression.at) {
            None => Ok(value),
            Some(word) => Err(SyntaxError::Invalid(format!(
                "syntax error: unexpected argument '{word}'"
            ))),
        });
    match value {
        Ok(value) => {
            call.print(&format!("{value}\n"))?;
            Ok(CommandStatus::of(is_true(&value)))
        }
        Err(error) => error.report(call, CommandStatus::USAGE),
    }
}

struct ExprParser<'w> {
    words: &'w [String],
    at: usize,
    depth: u32,
    /// Whether the left side of `|` or `&` has already decided the result.
    is_skipping: bool,
}

fn is_true(value: &str) -> bool {
    let digits = value.trim_prefix('-');
    !(value.is_empty() || (!digits.is_empty() && digits.chars().all(|char| char == '0')))
}

/// Operators from lowest to highest precedence.
const LEVELS: [&[&str]; 6] = [
    &["|"],
    &["&"],
    &["<", "<=", "=", "==", "!=", ">=", ">"],
    &["+", "-"],
    &["*", "/", "%"],
    &[":"],
];

impl ExprParser<'_> {
    fn parse_level(&mut self, level: usize) -> Result<String, SyntaxError> {
        let Some(operators) = LEVELS.get(level) else {
            return self.parse_primary();
        };
        let mut left = self.parse_level(level + 1)?;
        while let Some(operator) = self
            .words
            .get(self.at)
            .filter(|it| operators.contains(&it.as_str()))
        {
            self.at += 1;
            let was_skipping = self.is_skipping;
            self.is_skipping |= operator == if is_true(&left) { "|" } else { "&" };
            let right = self.parse_level(level + 1)?;
            self.is_skipping = was_skipping;
            if !was_skipping {
                left = apply_operator(&left, operator, &right)?;
            }
        }
        Ok(left)
    }

    fn parse_primary(&mut self) -> Result<String, SyntaxError> {
        self.depth += 1;
        if self.depth > 200 {
            return Err("syntax error: nested too deeply".into());
        }
        let word = self
            .words
            .get(self.at)
            .ok_or("syntax error: missing argument")?;
        self.at += 1;
        let value = match word.as_str() {
            "(" => {
                let value = self.parse_level(0)?;
                match self.words.get(self.at) {
                    Some(close) if close == ")" => self.at += 1,
                    _ => return Err("syntax error: expecting ')'".into()),
                }
                value
            }
            "length" => self.parse_primary()?.chars().count().to_string(),
            "match" => {
                let (text, pattern) = (self.parse_primary()?, self.parse_primary()?);
                match_anchored(&text, &pattern)?
            }
            "index" => {
                let (text, chars) = (self.parse_primary()?, self.parse_primary()?);
                let at = text.chars().position(|char| chars.contains(char));
                at.map_or(0, |at| at + 1).to_string()
            }
            "substr" => {
                let text = self.parse_primary()?;
                let (from, length) = (self.parse_primary()?, self.parse_primary()?);
                match (from.parse::<usize>(), length.parse::<usize>()) {
                    (Ok(from), Ok(length)) if from > 0 => {
                        text.chars().skip(from - 1).take(length).collect()
                    }
                    _ => String::new(),
                }
            }
            "+" => {
                self.at += 1;
                self.words
                    .get(self.at - 1)
                    .ok_or("syntax error: missing argument")?
                    .clone()
            }
            ")" => return Err("syntax error: unexpected ')'".into()),
            word => word.to_owned(),
        };
        self.depth -= 1;
        Ok(value)
    }
}

fn apply_operator(left: &str, operator: &str, right: &str) -> Result<String, SyntaxError> {
    let too_large = || SyntaxError::Unsupported("such a large number".to_owned());
    let parse = |text: &str| {
        let digits = text.trim_prefix('-');
        let is_integer = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        is_integer.then(|| text.parse::<i128>().map_err(|_| too_large()))
    };
    let numbers = match (parse(left), parse(right)) {
        (Some(left), Some(right)) if !"|&:".contains(operator) => Some((left?, right?)),
        _ => None,
    };
    Ok(match operator {
        "|" if is_true(left) => left.to_owned(),
        "|" if is_true(right) => right.to_owned(),
        "|" => "0".to_owned(),
        "&" if is_true(left) && is_true(right) => left.to_owned(),
        "&" => "0".to_owned(),
        ":" => match_anchored(left, right)?,
        "+" | "-" | "*" | "/" | "%" => {
            let Some((left, right)) = numbers else {
                return Err("non-integer argument".into());
            };
            let value = match operator {
                "+" => left.checked_add(right),
                "-" => left.checked_sub(right),
                "*" => left.checked_mul(right),
                _ if right == 0 => return Err("division by zero".into()),
                "/" => left.checked_div(right),
                _ => left.checked_rem(right),
            };
            value.ok_or_else(too_large)?.to_string()
        }
        _ => {
            let order = match numbers {
                Some((left, right)) => left.cmp(&right),
                None => left.cmp(right),
            };
            let holds = match operator {
                "<" => order.is_lt(),
                "<=" => order.is_le(),
                ">" => order.is_gt(),
                ">=" => order.is_ge(),
                "!=" => order.is_ne(),
                _ => order.is_eq(),
            };
            u8::from(holds).to_string()
        }
    })
}

/// Performs an anchored match. Returns the first capture group, or the match length if the pattern
/// has no group.
fn match_anchored(text: &str, pattern: &str) -> Result<String, SyntaxError> {
    let regex = compile_regex(pattern, RegexSyntax::Basic, false)?;
    let found = regex
        .find_at(text, 0)
        .filter(|found| found.range().start == 0);
    let group = |index| found.as_ref().map_or("", |found| found.group(index, text));
    Ok(match regex.group_count() {
        0 => group(0).chars().count().to_string(),
        _ => group(1).to_owned(),
    })
}
