//! The parser for sed scripts.

use super::super::escapes::read_sed_escape;
use super::super::regexes::{Regex, RegexSyntax, SyntaxError, compile_regex};
use super::program::{
    LineAddress, ReplacementPiece, SedAction, SedCommand, SedScript, Substitution,
};
use std::collections::BTreeMap;

struct SedParser {
    chars: Vec<char>,
    at: usize,
    extended: bool,
}

pub(super) fn parse_script(script: &str, extended: bool) -> Result<SedScript, SyntaxError> {
    let mut parser = SedParser {
        chars: script.chars().collect(),
        at: 0,
        extended,
    };
    let mut commands: Vec<SedCommand> = Vec::new();
    let mut labels = BTreeMap::new();
    let mut blocks = Vec::new();
    loop {
        parser.skip_while(|char| char.is_whitespace() || char == ';');
        if parser.peek().is_none() {
            break;
        }
        let first = parser.parse_address()?;
        let mut second = None;
        parser.skip_while(|char| matches!(char, ' ' | '\t'));
        if first.is_some() && parser.eat(',') {
            parser.skip_while(|char| matches!(char, ' ' | '\t'));
            second = parser.parse_address()?;
            if second.is_none() {
                return Err("unexpected `,'".into());
            }
        }
        parser.skip_while(|char| matches!(char, ' ' | '\t'));
        let negated = parser.eat('!');
        parser.skip_while(|char| matches!(char, ' ' | '\t'));
        let letter = parser.next().ok_or("missing command")?;
        let is_misplaced = match (&first, &second) {
            (Some(LineAddress::Line(0)), Some(LineAddress::Regex(_))) => "qQ#:}".contains(letter),
            (Some(LineAddress::Line(0) | LineAddress::Plus(_) | LineAddress::Multiple(_)), _) => {
                true
            }
            _ => {
                first.is_some() && "#:}".contains(letter)
                    || second.is_some() && "qQ".contains(letter)
            }
        };
        if is_misplaced {
            return Err(SyntaxError::Unsupported(format!(
                "this address of `{letter}'"
            )));
        }
        let action = match letter {
            '{' => {
                blocks.push(commands.len());
                SedAction::Block(0)
            }
            '}' => {
                let open = blocks.pop().ok_or("unexpected `}'")?;
                let end = commands.len();
                commands[open].action = SedAction::Block(end);
                SedAction::BlockEnd
            }
            ':' => {
                labels.insert(
                    parser.parse_label().ok_or("\":\" lacks a label")?,
                    commands.len(),
                );
                SedAction::Nothing
            }
            letter => parser.parse_action(letter)?,
        };
        if !matches!(
            action,
            SedAction::Block(_)
                | SedAction::Append(_)
                | SedAction::Insert(_)
                | SedAction::Change(_)
                | SedAction::Nothing
        ) {
            parser.end_of_command()?;
        }
        commands.push(SedCommand {
            first,
            second,
            negated,
            action,
        });
    }
    let is_lost = |command: &SedCommand| match &command.action {
        SedAction::Branch(Some(label))
        | SedAction::BranchIf(Some(label))
        | SedAction::BranchUnless(Some(label)) => !labels.contains_key(label),
        _ => false,
    };
    if commands.iter().any(is_lost) {
        Err("can't find label for jump".into())
    } else if blocks.is_empty() {
        Ok(SedScript { commands, labels })
    } else {
        Err("unmatched `{'".into())
    }
}

impl SedParser {
    fn peek(&self) -> Option<char> {
        self.chars.get(self.at).copied()
    }

    fn next(&mut self) -> Option<char> {
        let char = self.peek()?;
        self.at += 1;
        Some(char)
    }

    fn eat(&mut self, char: char) -> bool {
        let there = self.peek() == Some(char);
        self.at += usize::from(there);
        there
    }

    fn skip_while(&mut self, what: impl Fn(char) -> bool) {
        while self.peek().is_some_and(&what) {
            self.at += 1;
        }
    }

    fn parse_number(&mut self) -> Option<usize> {
        let start = self.at;
        self.skip_while(|char| char.is_ascii_digit());
        self.chars[start..self.at]
            .iter()
            .collect::<String>()
            .parse()
            .ok()
    }

    fn rest_of_line(&mut self) -> String {
        let start = self.at;
        self.skip_while(|char| char != '\n');
        self.chars[start..self.at].iter().collect()
    }

    fn parse_label(&mut self) -> Option<String> {
        self.skip_while(|char| matches!(char, ' ' | '\t'));
        let start = self.at;
        self.skip_while(|char| !char.is_whitespace() && !matches!(char, ';' | '}' | '#'));
        (self.at > start).then(|| self.chars[start..self.at].iter().collect())
    }

    /// Reads an escape such as `\t` or `\x27`, after its backslash.
    fn parse_escape(&mut self) -> Option<char> {
        let mut rest = &self.chars[self.at..];
        let char = read_sed_escape(&mut rest)?;
        self.at = self.chars.len() - rest.len();
        Some(char)
    }

    fn end_of_command(&mut self) -> Result<(), SyntaxError> {
        self.skip_while(|char| matches!(char, ' ' | '\t'));
        match self.peek() {
            None | Some('\n' | ';' | '}' | '#') => Ok(()),
            Some(_) => Err("extra characters after command".into()),
        }
    }

    fn parse_address(&mut self) -> Result<Option<LineAddress>, SyntaxError> {
        match self.peek() {
            Some('$') => {
                self.at += 1;
                Ok(Some(LineAddress::Last))
            }
            Some('/') => {
                self.at += 1;
                self.parse_regex_address('/').map(Some)
            }
            Some('\\') => {
                self.at += 1;
                let delimiter = self.next().ok_or("unexpected end")?;
                self.parse_regex_address(delimiter).map(Some)
            }
            Some('+') => {
                self.at += 1;
                Ok(Some(LineAddress::Plus(
                    self.parse_number().ok_or("expected a number")?,
                )))
            }
            Some('~') => {
                self.at += 1;
                Ok(Some(LineAddress::Multiple(
                    self.parse_number().ok_or("expected a number")?,
                )))
            }
            Some(char) if char.is_ascii_digit() => {
                let number = self.parse_number().ok_or("expected a number")?;
                Ok(Some(if self.eat('~') {
                    LineAddress::Step(number, self.parse_number().unwrap_or(0))
                } else {
                    LineAddress::Line(number)
                }))
            }
            _ => Ok(None),
        }
    }

    fn parse_regex_address(&mut self, delimiter: char) -> Result<LineAddress, SyntaxError> {
        let text = self.read_delimited(delimiter, true)?;
        let mut ignore_case = false;
        let mut many_lines = false;
        while let Some(flag @ ('I' | 'M')) = self.peek() {
            ignore_case |= flag == 'I';
            many_lines |= flag == 'M';
            self.at += 1;
        }
        Ok(LineAddress::Regex(self.build_regex(
            &text,
            ignore_case,
            many_lines,
        )?))
    }

    fn build_regex(
        &self,
        text: &str,
        ignore_case: bool,
        many_lines: bool,
    ) -> Result<Option<Regex>, SyntaxError> {
        if text.is_empty() {
            return Ok(None);
        }
        if many_lines {
            return Err(SyntaxError::Unsupported("the flag M".to_owned()));
        }
        let syntax = if self.extended {
            RegexSyntax::SedExtended
        } else {
            RegexSyntax::SedBasic
        };
        compile_regex(text, syntax, ignore_case).map(Some)
    }

    /// Reads text up to `delimiter`. An escaped delimiter loses its backslash, and may then be an operator.
    fn read_delimited(&mut self, delimiter: char, is_regex: bool) -> Result<String, SyntaxError> {
        let mut text = String::new();
        let mut in_bracket = false;
        loop {
            match self.next() {
                None => return Err("unterminated command".into()),
                Some(char) if char == delimiter && !in_bracket => return Ok(text),
                Some('\n') => return Err("unterminated command".into()),
                Some('\\') if !in_bracket && self.eat(delimiter) => text.push(delimiter),
                Some('\\') => match self.parse_escape() {
                    Some(char) if is_regex && r"$()*+-.?[\]^{|}".contains(char) || char == '\\' => {
                        return Err(SyntaxError::Unsupported(format!("an escape for {char}")));
                    }
                    Some(char) => text.push(char),
                    None => {
                        text.push('\\');
                        if !in_bracket || self.peek() == Some('\\') {
                            text.extend(self.next());
                        }
                    }
                },
                Some(char) => {
                    text.push(char);
                    if is_regex {
                        in_bracket = self.bracket_after(char, in_bracket, &mut text);
                    }
                }
            }
        }
    }

    /// Returns whether the parser is inside a bracket expression after `char`.
    fn bracket_after(&mut self, char: char, inside: bool, text: &mut String) -> bool {
        match (inside, char) {
            (false, '[') => {
                if self.eat('^') {
                    text.push('^');
                }
                if self.eat(']') {
                    text.push(']');
                }
                true
            }
            (true, '[') if matches!(self.peek(), Some(':' | '.' | '=')) => {
                let kind = self.peek().unwrap_or(':');
                while let Some(next) = self.next() {
                    text.push(next);
                    if next == kind && self.peek() == Some(']') && !text.ends_with("[:") {
                        text.push(']');
                        self.at += 1;
                        break;
                    }
                }
                true
            }
            (true, ']') => false,
            (inside, _) => inside,
        }
    }

    fn parse_action(&mut self, letter: char) -> Result<SedAction, SyntaxError> {
        let blanks = |char: char| matches!(char, ' ' | '\t');
        Ok(match letter {
            '#' => {
                self.rest_of_line();
                SedAction::Nothing
            }
            'a' => SedAction::Append(self.parse_text()?),
            'i' => SedAction::Insert(self.parse_text()?),
            'c' => SedAction::Change(self.parse_text()?),
            'b' | 't' | 'T' => {
                let label = self.parse_label();
                match letter {
                    'b' => SedAction::Branch(label),
                    't' => SedAction::BranchIf(label),
                    _ => SedAction::BranchUnless(label),
                }
            }
            'd' => SedAction::Delete,
            'D' => SedAction::DeleteFirst,
            'g' => SedAction::GetHold,
            'G' => SedAction::AddHold,
            'h' => SedAction::Hold,
            'H' => SedAction::HoldMore,
            'x' => SedAction::Exchange,
            'n' => SedAction::Next,
            'N' => SedAction::NextMore,
            'p' => SedAction::Print,
            'P' => SedAction::PrintFirst,
            '=' => SedAction::LineNumber,
            'q' | 'Q' => {
                self.skip_while(blanks);
                let code = self.parse_number().unwrap_or(0);
                let code = u8::try_from(code & 0xff).unwrap_or(0);
                if letter == 'q' {
                    SedAction::Quit(code)
                } else {
                    SedAction::QuitSilently(code)
                }
            }
            'r' | 'w' => {
                self.skip_while(blanks);
                let file = self.rest_of_line();
                if letter == 'r' {
                    SedAction::Read(file)
                } else {
                    SedAction::Write(file)
                }
            }
            's' => self.parse_substitution()?,
            'y' => {
                let delimiter = self.next().ok_or("unterminated `y' command")?;
                let from = unescape_operand(&self.read_delimited(delimiter, false)?);
                let to = unescape_operand(&self.read_delimited(delimiter, false)?);
                if from.len() != to.len() {
                    return Err("strings for `y' command are different lengths".into());
                }
                SedAction::Transliterate(from.into_iter().zip(to).collect())
            }
            'e' | 'F' | 'l' | 'R' | 'v' | 'W' | 'z' => {
                return Err(SyntaxError::Unsupported(format!("the command `{letter}'")));
            }
            other => return Err(SyntaxError::Invalid(format!("unknown command: `{other}'"))),
        })
    }

    /// Parses the text of `a`, `i` or `c`, which is either on the same line or after a
    /// backslash-newline.
    fn parse_text(&mut self) -> Result<String, SyntaxError> {
        self.skip_while(|char| matches!(char, ' ' | '\t'));
        // `a\text` on one line keeps its leading blanks.
        let continued = self.eat('\\');
        if continued {
            self.eat('\n');
        }
        if self.peek().is_none() {
            // A bare `$a\` adds a missing newline to the last line.
            return if continued {
                Ok(String::new())
            } else {
                Err("expected \\ after `a', `c' or `i'".into())
            };
        }
        let mut text = String::new();
        while let Some(char) = self.next() {
            match char {
                '\n' => break,
                '\\' => text.extend(self.parse_escape().or_else(|| self.next())),
                char => text.push(char),
            }
        }
        text.push('\n');
        Ok(text)
    }

    fn parse_substitution(&mut self) -> Result<SedAction, SyntaxError> {
        let delimiter = self.next().ok_or("unterminated `s' command")?;
        let text = self.read_delimited(delimiter, true)?;
        let replacement = self.parse_replacement(delimiter)?;
        let mut substitution = Substitution {
            regex: None,
            replacement,
            global: false,
            number: 1,
            print: false,
            write: None,
        };
        let (mut ignore_case, mut many_lines) = (false, false);
        loop {
            match self.peek() {
                Some('g') if !substitution.global => substitution.global = true,
                Some('p') if !substitution.print => substitution.print = true,
                Some('i' | 'I') => ignore_case = true,
                Some('m' | 'M') => many_lines = true,
                Some('w') => {
                    self.at += 1;
                    self.skip_while(|char| matches!(char, ' ' | '\t'));
                    substitution.write = Some(self.rest_of_line());
                    break;
                }
                Some(char) if char.is_ascii_digit() => {
                    substitution.number = self
                        .parse_number()
                        .filter(|number| *number > 0)
                        .ok_or("invalid number")?;
                    continue;
                }
                Some('e') => return Err(SyntaxError::Unsupported("the flag e".to_owned())),
                _ => break,
            }
            self.at += 1;
        }
        substitution.regex = self.build_regex(&text, ignore_case, many_lines)?;
        let groups = substitution.regex.as_ref().map_or(9, Regex::group_count);
        let is_missing = |piece: &ReplacementPiece| matches!(piece, ReplacementPiece::Group(number) if *number > groups);
        if substitution.replacement.iter().any(is_missing) {
            return Err("invalid reference on `s' command's RHS".into());
        }
        Ok(SedAction::Substitute(Box::new(substitution)))
    }

    fn parse_replacement(&mut self, delimiter: char) -> Result<Vec<ReplacementPiece>, SyntaxError> {
        let mut pieces = Vec::new();
        let mut text = String::new();
        loop {
            let char = self.next().ok_or("unterminated `s' command")?;
            if char == delimiter {
                break;
            }
            let piece = match char {
                '&' => ReplacementPiece::Group(0),
                '\n' => return Err("unterminated `s' command".into()),
                '\\' => {
                    let literal = self
                        .eat(delimiter)
                        .then_some(delimiter)
                        .or_else(|| self.parse_escape());
                    match (literal, literal.or_else(|| self.next())) {
                        (None, Some(digit @ '0'..='9')) => {
                            ReplacementPiece::Group(digit as usize - '0' as usize)
                        }
                        (None, Some(case @ ('U' | 'L' | 'u' | 'l' | 'E'))) => {
                            ReplacementPiece::Case(case)
                        }
                        (_, other) => {
                            text.extend(other);
                            continue;
                        }
                    }
                }
                char => {
                    text.push(char);
                    continue;
                }
            };
            if !text.is_empty() {
                pieces.push(ReplacementPiece::Text(std::mem::take(&mut text)));
            }
            pieces.push(piece);
        }
        if !text.is_empty() {
            pieces.push(ReplacementPiece::Text(text));
        }
        Ok(pieces)
    }
}

/// Unescapes one operand of the `y` command.
fn unescape_operand(text: &str) -> Vec<char> {
    text.replace("\\\\", "\\").chars().collect()
}
