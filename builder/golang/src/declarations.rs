//! Finds package-level variables and constants in Go source.

use std::collections::BTreeMap;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Declaration {
    Variable {
        /// The names in its initial value, such as `name` or `package.Name`.
        uses: Vec<String>,
    },
    /// A variable that is initialized by a function call or an index, so never by a constant.
    Computed,
    Constant,
}

pub(crate) fn parse_declarations(source: &str) -> BTreeMap<String, Declaration> {
    let code = without_literals(source);
    let mut found = BTreeMap::new();
    for statement in split_statements(&code) {
        let end = statement.find(|c| !is_identifier(c));
        let (keyword, rest) = statement.split_at(end.unwrap_or(0));
        if keyword != "var" && keyword != "const" {
            continue;
        }
        let rest = rest.trim();
        let group = rest.strip_circumfix('(', ')');
        for spec in split_statements(group.unwrap_or(rest)) {
            let (names, values) = spec.split_once('=').unwrap_or((spec, ""));
            let values = split_outside_brackets(values, |c, _| c == ',');
            let names = split_outside_brackets(names, |c, _| c == ',');
            for (index, name) in names.into_iter().enumerate() {
                // A single expression may give the values of all names.
                let declaration = match values.get(index).or(values.first()) {
                    _ if keyword == "const" => Declaration::Constant,
                    Some(value) if has_call(value) || value.contains('[') => Declaration::Computed,
                    value => Declaration::Variable {
                        uses: names_in(value.unwrap_or(&"")),
                    },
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

fn names_in(expression: &str) -> Vec<String> {
    let words = expression.split(|c| !is_identifier(c) && c != '.');
    let names =
        words.filter(|word| word.starts_with(|c: char| is_identifier(c) && !c.is_numeric()));
    names.map(str::to_owned).collect()
}

fn has_call(expression: &str) -> bool {
    expression.match_indices('(').any(|(at, _)| {
        let callee = expression[..at].rsplit(|c| !is_identifier(c)).next();
        !matches!(callee, None | Some("" | "string"))
    })
}

/// Splits code where Go inserts semicolons (Go specification, "Semicolons").
fn split_statements(code: &str) -> Vec<&str> {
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
var table = lib.Table{
	"g": 1,
}
"#;
        let uses = |names: &[&str]| Variable {
            uses: names.iter().map(|&name| name.to_owned()).collect(),
        };
        let expected = [
            ("fixed", Constant),
            ("a", uses(&[])),
            ("b", uses(&[])),
            ("c", uses(&[])),
            ("d", uses(&[])),
            ("e", Computed),
            ("ü", uses(&["string"])),
            ("table", uses(&["lib.Table"])),
        ];
        let expected = expected.map(|(name, kind)| (name.to_owned(), kind));
        assert_eq!(parse_declarations(source), expected.into());
    }
}
