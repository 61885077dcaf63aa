//! Finds package-level variables and constants in Go source. The linker silently ignores `-X` for
//! anything but a variable with a constant initial value, so names are checked beforehand.

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Declaration {
    Variable,
    /// A variable that is initialized by a function call, which overwrites the linker's value.
    Computed,
    Constant,
}

pub(crate) fn declarations(source: &str) -> BTreeMap<String, Declaration> {
    let code = without_literals(source);
    let mut found = BTreeMap::new();
    for statement in statements(&code) {
        let end = statement.find(|c| !is_identifier(c));
        let (keyword, rest) = statement.split_at(end.unwrap_or(0));
        if keyword != "var" && keyword != "const" {
            continue;
        }
        let rest = rest.trim();
        let group = rest
            .strip_prefix('(')
            .and_then(|rest| rest.strip_suffix(')'));
        for spec in statements(group.unwrap_or(rest)) {
            let (names, values) = spec.split_once('=').unwrap_or((spec, ""));
            let mut values = split_outside_brackets(values, |c, _| c == ',').into_iter();
            for name in split_outside_brackets(names, |c, _| c == ',') {
                let declaration = match values.next() {
                    _ if keyword == "const" => Declaration::Constant,
                    Some(value) if has_call(value) => Declaration::Computed,
                    _ => Declaration::Variable,
                };
                let name = name.chars().take_while(|&c| is_identifier(c));
                found.insert(name.collect(), declaration);
            }
        }
    }
    found
}

pub(crate) fn is_identifier(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

fn has_call(expression: &str) -> bool {
    expression.match_indices('(').any(|(at, _)| {
        let callee = expression[..at].rsplit(|c| !is_identifier(c)).next();
        !matches!(callee, None | Some("" | "string"))
    })
}

/// Splits code where Go inserts semicolons (Go specification, "Semicolons").
fn statements(code: &str) -> Vec<&str> {
    let can_end = |last: char| is_identifier(last) || "\")]}".contains(last);
    split_outside_brackets(code, |c, last| c == ';' || (c == '\n' && can_end(last)))
}

/// Splits code at each character for which `is_separator` holds. Its second argument is the last
/// visible character.
fn split_outside_brackets(code: &str, is_separator: impl Fn(char, char) -> bool) -> Vec<&str> {
    let (mut parts, mut start, mut depth, mut last) = (Vec::new(), 0, 0_usize, ' ');
    for (at, c) in code.char_indices() {
        match c {
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            _ if depth == 0 && is_separator(c, last) => {
                parts.push(code[start..at].trim());
                start = at + c.len_utf8();
            }
            _ => {}
        }
        if !c.is_whitespace() {
            last = c;
        }
    }
    parts.push(code[start..].trim());
    parts.retain(|part| !part.is_empty());
    parts
}

/// Removes comments, and replaces each string and rune literal with `""`.
fn without_literals(source: &str) -> String {
    let mut code = String::with_capacity(source.len());
    let mut rest = source;
    while let Some(c) = rest.chars().next() {
        if rest.starts_with("//") {
            rest = &rest[rest.find('\n').unwrap_or(rest.len())..];
        } else if let Some(comment) = rest.strip_prefix("/*") {
            let (comment, after) = comment.split_once("*/").unwrap_or_default();
            code.push(if comment.contains('\n') { '\n' } else { ' ' });
            rest = after;
        } else if matches!(c, '"' | '\'' | '`') {
            let mut inside = rest[1..].chars();
            while let Some(next) = inside.next().filter(|&next| next != c) {
                if next == '\\' && c != '`' {
                    inside.next();
                }
            }
            code.push_str("\"\"");
            rest = inside.as_str();
        } else {
            code.push(c);
            rest = &rest[c.len_utf8()..];
        }
    }
    code
}

#[cfg(test)]
mod tests {
    use super::Declaration::{Computed, Constant, Variable};
    use super::*;

    #[test]
    fn finds_only_package_level_names() {
        let source = r#"package main
// var commented string
const fixed = "a"
var a, b string
var (
	c string = "x(\"" + // why
		"y"
	d, e = `\`, now(1, 2)
	/* f = "" */
	ü = string('(')
)
func f() { var local string }
var table = map[string]int{
	"g": 1,
}
"#;
        let expected = [
            ("fixed", Constant),
            ("a", Variable),
            ("b", Variable),
            ("c", Variable),
            ("d", Variable),
            ("e", Computed),
            ("ü", Variable),
            ("table", Variable),
        ];
        let expected = expected.map(|(name, kind)| (name.to_owned(), kind));
        assert_eq!(declarations(source), expected.into());
    }
}
