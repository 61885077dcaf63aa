//! Translates a POSIX regular expression to the syntax of the regex crate.

use super::bracket::{push_literal, translate_bracket};
use super::syntax::{RegexSyntax, SyntaxError};
use crate::utilities::escapes::read_awk_escape;

/// The item that a repetition would apply to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LastItem {
    /// The start of the pattern, a group or an alternative.
    Nothing,
    /// `^`, `$`, or a word boundary.
    Anchor,
    /// It begins at this position of the result.
    Atom(usize),
    Repetition(usize),
}

struct Translator<'a> {
    rest: &'a [char],
    syntax: RegexSyntax,
    result: String,
    last: LastItem,
    /// Where each unclosed group begins in the result.
    open: Vec<usize>,
    groups: u32,
    has_alternatives: bool,
    has_backreference: bool,
}

/// Also returns whether the pattern has a backreference.
pub(super) fn translate(text: &str, syntax: RegexSyntax) -> Result<(String, bool), SyntaxError> {
    let chars: Vec<char> = text.chars().collect();
    let mut translator = Translator {
        rest: &chars,
        syntax,
        result: String::new(),
        last: LastItem::Nothing,
        open: Vec::new(),
        groups: 0,
        has_alternatives: false,
        has_backreference: false,
    };
    while let Some(char) = translator.next() {
        translator.add(char).map_err(|error| match error {
            SyntaxError::Unsupported(_) => SyntaxError::Unsupported(text.to_owned()),
            invalid @ SyntaxError::Invalid(_) => invalid,
        })?;
    }
    if !translator.open.is_empty() {
        return Err("Unmatched ( or \\(".into());
    } else if translator.has_backreference && translator.has_alternatives {
        // The matcher for backreferences does not look for the longest alternative.
        return Err(SyntaxError::Unsupported(text.to_owned()));
    }
    Ok((translator.result, translator.has_backreference))
}

const UNSUPPORTED: SyntaxError = SyntaxError::Unsupported(String::new());

impl Translator<'_> {
    fn next(&mut self) -> Option<char> {
        self.rest.split_off_first().copied()
    }

    const fn is_extended(&self) -> bool {
        !matches!(self.syntax, RegexSyntax::Basic | RegexSyntax::SedBasic)
    }

    fn add(&mut self, char: char) -> Result<(), SyntaxError> {
        let is_escaped = char == '\\';
        if is_escaped && self.syntax == RegexSyntax::Awk {
            let literal = read_awk_escape(&mut self.rest).or_else(|| self.next());
            self.add_literal(literal.unwrap_or('\\'));
            return Ok(());
        }
        let token = if is_escaped {
            self.next().ok_or("Trailing backslash")?
        } else {
            char
        };
        let is_operator = is_escaped != self.is_extended();
        match token {
            '(' if is_operator => {
                self.open.push(self.result.len());
                self.groups += 1;
                self.push("(", LastItem::Nothing);
            }
            ')' if is_operator => match self.open.pop() {
                Some(start) => self.push(")", LastItem::Atom(start)),
                None if self.syntax == RegexSyntax::SedExtended || !self.is_extended() => {
                    return Err("Unmatched ) or \\)".into());
                }
                None => self.add_literal(')'),
            },
            '|' if self.syntax == RegexSyntax::Awk
                && (self.last == LastItem::Nothing || matches!(self.rest, [] | [')', ..])) =>
            {
                return Err(UNSUPPORTED);
            }
            '|' if is_operator => {
                self.has_alternatives = true;
                self.push("|", LastItem::Nothing);
            }
            '+' | '?' if is_operator => self.repeat(token, &token.to_string())?,
            '*' if !is_escaped => self.repeat(token, "*")?,
            '{' if is_operator => self.add_interval()?,
            '.' if !is_escaped => self.push(".", LastItem::Atom(self.result.len())),
            '[' if !is_escaped => {
                let set = translate_bracket(&mut self.rest, self.syntax)?;
                self.push(&set, LastItem::Atom(self.result.len()));
            }
            '^' if !is_escaped && (self.is_extended() || self.last == LastItem::Nothing) => {
                self.push("^", LastItem::Anchor);
            }
            '$' if !is_escaped
                && (self.is_extended() || matches!(self.rest, [] | ['\\', ')' | '|', ..])) =>
            {
                self.push("$", LastItem::Anchor);
            }
            // GNU's two matchers disagree about these.
            '$' if !is_escaped
                && self.syntax == RegexSyntax::Basic
                && matches!(self.rest, [')' | '|', _, ..]) =>
            {
                return Err(UNSUPPORTED);
            }
            '`' if is_escaped => self.push(r"\A", LastItem::Anchor),
            '\'' if is_escaped => self.push(r"\z", LastItem::Anchor),
            '<' | '>' | 'b' | 'B' if is_escaped => {
                self.push(&format!("\\{token}"), LastItem::Anchor)
            }
            'w' | 'W' | 's' | 'S' if is_escaped => {
                self.push(&format!("\\{token}"), LastItem::Atom(self.result.len()));
            }
            '1'..='9' if is_escaped => {
                if token.to_digit(10) > Some(self.groups) {
                    return Err("Invalid back reference".into());
                }
                self.has_backreference = true;
                self.push(&format!("(?:\\{token})"), LastItem::Atom(self.result.len()));
            }
            token => self.add_literal(token),
        }
        Ok(())
    }

    fn push(&mut self, text: &str, last: LastItem) {
        self.result.push_str(text);
        self.last = last;
    }

    fn add_literal(&mut self, char: char) {
        self.last = LastItem::Atom(self.result.len());
        push_literal(char, &mut self.result);
    }

    /// `token` is the operator's first character.
    fn repeat(&mut self, token: char, operator: &str) -> Result<(), SyntaxError> {
        match self.last {
            LastItem::Atom(start) => self.push(operator, LastItem::Repetition(start)),
            // Otherwise `*?` would be lazy, and `*+` possessive.
            LastItem::Repetition(start) => {
                if self.syntax == RegexSyntax::SedBasic && matches!(token, '*' | '{') {
                    return Err("Invalid preceding regular expression".into());
                }
                self.result.insert_str(start, "(?:");
                self.push(&format!("){operator}"), self.last);
            }
            LastItem::Nothing | LastItem::Anchor => {
                let is_first = self.last == LastItem::Nothing || self.result.ends_with('^');
                match self.syntax {
                    RegexSyntax::SedExtended => {
                        return Err("Invalid preceding regular expression".into());
                    }
                    RegexSyntax::Basic | RegexSyntax::SedBasic if is_first && token != '{' => {
                        self.add_literal(token)
                    }
                    // grep warns, and repeats nothing.
                    RegexSyntax::Extended if self.result.is_empty() && token != '{' => {}
                    _ => return Err(UNSUPPORTED),
                }
            }
        }
        Ok(())
    }

    fn add_interval(&mut self) -> Result<(), SyntaxError> {
        let close: &[char] = if self.is_extended() {
            &['}']
        } else {
            &['\\', '}']
        };
        let length = self
            .rest
            .iter()
            .take_while(|c| matches!(c, '0'..='9' | ','))
            .count();
        let (inner, after) = self.rest.split_at(length);
        let Some(after) = after.strip_prefix(close) else {
            return match self.syntax {
                // At the start, grep finds it, but leaves it out of the match.
                RegexSyntax::Extended if self.last == LastItem::Nothing => Err(UNSUPPORTED),
                RegexSyntax::Extended | RegexSyntax::Awk if length == 0 => {
                    self.add_literal('{');
                    Ok(())
                }
                RegexSyntax::SedBasic | RegexSyntax::SedExtended => {
                    Err("Invalid content of \\{\\}".into())
                }
                _ => Err(UNSUPPORTED),
            };
        };
        let inner: String = inner.iter().collect();
        let number = |text: &str| text.parse::<u16>().map_err(|_| UNSUPPORTED);
        let (from, to) = match inner.split_once(',') {
            None => (number(&inner)?, Some(number(&inner)?)),
            Some((from, "")) => (number(from)?, None),
            Some(("", to)) => (0, Some(number(to)?)),
            Some((from, to)) => (number(from)?, Some(number(to)?)),
        };
        if to.is_some_and(|to| to < from) {
            return Err("Invalid content of \\{\\}".into());
        }
        self.rest = after;
        self.repeat(
            '{',
            &format!(
                "{{{from},{}}}",
                to.map_or_default(|number| number.to_string())
            ),
        )
    }
}
