//! The awk lexer (POSIX awk, Lexical Conventions).

use crate::utilities::escapes::read_awk_escape;

/// These would be taken for ordinary variables.
const UNSUPPORTED: [&str; 5] = ["ARGC", "ARGV", "CONVFMT", "OFMT", "nextfile"];

#[derive(Clone, Debug, PartialEq)]
pub(super) enum AwkToken {
    Number(f64),
    Text(String),
    Regex(String),
    Name(String),
    /// A name immediately followed by `(`.
    Call(String),
    Keyword(&'static str),
    Operator(&'static str),
    Newline,
    End,
}

const KEYWORDS: [&str; 16] = [
    "BEGIN", "END", "break", "continue", "delete", "do", "else", "exit", "for", "function",
    "getline", "if", "in", "next", "print", "return",
];
const MORE_KEYWORDS: [&str; 3] = ["printf", "while", "func"];

/// Operators, longest first.
const OPERATORS: [&str; 39] = [
    "**=", "**", "&&", "||", "++", "--", "+=", "-=", "*=", "/=", "%=", "^=", "==", "<=", ">=",
    "!=", ">>", "!~", "{", "}", "(", ")", "[", "]", ";", ",", "+", "-", "*", "/", "%", "^", "!",
    ">", "<", "|", "?", ":", "~",
];

pub(super) fn tokenize_program(program: &str) -> Result<Vec<AwkToken>, String> {
    let chars: Vec<char> = program.chars().collect();
    let mut tokens: Vec<AwkToken> = Vec::new();
    let mut at = 0;
    while let Some(char) = chars.get(at).copied() {
        match char {
            ' ' | '\t' | '\r' => at += 1,
            '\n' => {
                tokens.push(AwkToken::Newline);
                at += 1;
            }
            '\\' if chars.get(at + 1) == Some(&'\n') => at += 2,
            '#' => {
                while chars.get(at).is_some_and(|char| *char != '\n') {
                    at += 1;
                }
            }
            '"' => {
                let (text, end) = read_string(&chars, at + 1)?;
                tokens.push(AwkToken::Text(text));
                at = end;
            }
            '/' if regex_may_stand_after(tokens.last()) => {
                let (text, end) = read_regex(&chars, at + 1)?;
                tokens.push(AwkToken::Regex(text));
                at = end;
            }
            '0'..='9' | '.' => {
                let start = at;
                let mut exponent = false;
                while let Some(next) = chars.get(at) {
                    let sign = matches!(next, '+' | '-')
                        && matches!(chars[at - 1], 'e' | 'E')
                        && at > start;
                    exponent |= matches!(next, 'e' | 'E');
                    if !(next.is_ascii_digit()
                        || *next == '.'
                        || matches!(next, 'e' | 'E')
                        || (sign && exponent))
                    {
                        break;
                    }
                    at += 1;
                }
                let text: String = chars[start..at].iter().collect();
                let number = text
                    .parse()
                    .map_err(|_| format!("syntax error at {text}"))?;
                tokens.push(AwkToken::Number(number));
            }
            _ if char.is_ascii_alphabetic() || char == '_' => {
                let start = at;
                while chars
                    .get(at)
                    .is_some_and(|it| it.is_ascii_alphanumeric() || *it == '_')
                {
                    at += 1;
                }
                let text: String = chars[start..at].iter().collect();
                if UNSUPPORTED.contains(&text.as_str()) {
                    return Err(text);
                }
                let keyword = KEYWORDS
                    .iter()
                    .chain(&MORE_KEYWORDS)
                    .find(|own| **own == text);
                tokens.push(match keyword {
                    Some(&"func") => AwkToken::Keyword("function"),
                    Some(keyword) => AwkToken::Keyword(keyword),
                    None if chars.get(at) == Some(&'(') => AwkToken::Call(text),
                    None => AwkToken::Name(text),
                });
            }
            '$' => {
                tokens.push(AwkToken::Operator("$"));
                at += 1;
            }
            '=' if chars.get(at + 1) != Some(&'=') => {
                tokens.push(AwkToken::Operator("="));
                at += 1;
            }
            _ => {
                let rest = &chars[at..chars.len().min(at + 3)];
                let rest: String = rest.iter().collect();
                let operator = OPERATORS
                    .into_iter()
                    .find(|own| rest.starts_with(own))
                    .ok_or_else(|| format!("syntax error at {char}"))?;
                at += operator.len();
                tokens.push(AwkToken::Operator(match operator {
                    "**" => "^",
                    "**=" => "^=",
                    other => other,
                }));
            }
        }
    }
    tokens.push(AwkToken::End);
    Ok(tokens)
}

/// Whether a slash after `token` starts a regex. After a value, it means division.
fn regex_may_stand_after(token: Option<&AwkToken>) -> bool {
    !matches!(
        token,
        Some(
            AwkToken::Number(_)
                | AwkToken::Text(_)
                | AwkToken::Name(_)
                | AwkToken::Operator(")" | "]" | "$" | "++" | "--")
        )
    )
}

fn read_string(chars: &[char], mut at: usize) -> Result<(String, usize), String> {
    let mut text = String::new();
    loop {
        let char = *chars.get(at).ok_or("unterminated string")?;
        at += 1;
        match char {
            '"' => return Ok((text, at)),
            '\n' => return Err("unterminated string".to_owned()),
            '\\' if chars.get(at) == Some(&'\n') => at += 1,
            '\\' => {
                let mut rest = &chars[at..];
                text.push(read_awk_escape(&mut rest).unwrap_or('\\'));
                at = chars.len() - rest.len();
            }
            char => text.push(char),
        }
    }
}

fn read_regex(chars: &[char], mut at: usize) -> Result<(String, usize), String> {
    let mut text = String::new();
    // Where the open bracket expression begins in `text`. A slash in it does not end the regex.
    let mut bracket = None;
    loop {
        let char = *chars.get(at).ok_or("unterminated regexp")?;
        at += 1;
        bracket = match (bracket, char) {
            (None, '[') => Some(text.len()),
            (Some(start), ']') => {
                let inner = &text[start..];
                let ends_class = inner.ends_with(':')
                    && inner.matches("[:").count() > inner.matches(":]").count();
                (ends_class && !inner.starts_with("[:") || matches!(inner, "[" | "[^"))
                    .then_some(start)
            }
            _ => bracket,
        };
        match char {
            '/' if bracket.is_none() => return Ok((text, at)),
            '\n' => return Err("unterminated regexp".to_owned()),
            '\\' if chars.get(at) == Some(&'/') => {
                text.push('/');
                at += 1;
            }
            '\\' => {
                text.push('\\');
                text.extend(chars.get(at));
                at += 1;
            }
            char => text.push(char),
        }
    }
}
