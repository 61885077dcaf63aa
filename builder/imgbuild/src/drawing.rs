//! Pictures of a build: its [`steps`], and how long they took ([`timings`]).
//!
//! Each is one file that loads nothing, and is to be read on light and dark pages alike: it brings its own
//! ground. Colours tell steps apart by where their results go.

mod rows;
pub(crate) mod steps;
pub(crate) mod timings;

use imgbuild_engine::graph::ResultStorage;

/// Where results go, in the order of a legend.
const ALL_KEPT: [ResultStorage; 3] = [
    ResultStorage::Store,
    ResultStorage::Memory,
    ResultStorage::Output,
];

/// How a place where results go is called in a style sheet.
const fn class(kept: ResultStorage) -> &'static str {
    match kept {
        ResultStorage::Store => "store",
        ResultStorage::Memory => "memory",
        ResultStorage::Output => "output",
    }
}

/// What a legend says of a place where results go.
const fn legend(kept: ResultStorage) -> &'static str {
    match kept {
        ResultStorage::Store => "kept in the store",
        ResultStorage::Memory => "built in memory, never stored",
        ResultStorage::Output => "written to the output directory",
    }
}

/// A text as XML and HTML have it. What XML cannot hold becomes a question mark in a diamond.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            char if char.is_control() || matches!(char, '\u{fffe}' | '\u{ffff}') => {
                escaped.push(char::REPLACEMENT_CHARACTER);
            }
            char => escaped.push(char),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::escaped;

    #[test]
    fn no_text_ends_an_element() {
        assert_eq!(
            escaped("a \"b\" <c> & d\u{1}"),
            "a &quot;b&quot; &lt;c&gt; &amp; d\u{fffd}"
        );
    }
}
