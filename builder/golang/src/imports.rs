//! Reads the import declarations of Go source.

use crate::declarations::is_identifier;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Import<'a> {
    /// The name for the package in this file, or `.`, unless it is the package's own.
    pub(crate) name: Option<&'a str>,
    pub(crate) path: &'a str,
}

/// Stops at the first declaration of a different kind, since imports must precede those.
pub(crate) fn parse_imports(source: &str) -> Vec<Import<'_>> {
    let mut rest = source.trim_start_matches('\u{feff}');
    let (mut found, mut name) = (Vec::new(), None);
    while let Some(first) = rest.chars().next() {
        rest = if let Some(comment) = rest.strip_prefix("//") {
            comment.split_once('\n').unwrap_or_default().1
        } else if let Some(comment) = rest.strip_prefix("/*") {
            comment.split_once("*/").unwrap_or_default().1
        } else if matches!(first, '"' | '`') {
            let (path, after) = rest[1..].split_once(first).unwrap_or_default();
            let name = name.take();
            found.push(Import { name, path });
            after
        } else {
            let end = rest.find(|c| !is_identifier(c)).unwrap_or(rest.len());
            let (word, after) = rest.split_at(end.max(first.len_utf8()));
            match word {
                "const" | "func" | "type" | "var" => break,
                "import" => name = None,
                _ if word == "." || is_identifier(first) => name = Some(word),
                _ => {}
            }
            after
        };
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_all_forms_of_imports_but_no_other_strings() {
        let source = r#"// import "line"
package main; import "a"
/* import "block" */
import (
	b `x/b` // "why"
	. "c"; "d"
)
var text = "e"
"#;
        let found = parse_imports(source)
            .into_iter()
            .map(|one| (one.name, one.path));
        let expected = [
            (None, "a"),
            (Some("b"), "x/b"),
            (Some("."), "c"),
            (None, "d"),
        ];
        assert_eq!(found.collect::<Vec<_>>(), expected);
    }
}
