//! The diagram of a build's [`timings`].
//!
//! It is a self-contained file with its own background, so it is readable on both light and dark
//! pages. Steps are coloured by where their results are stored.

pub(crate) mod timings;

use imgbuild_engine::graph::ResultStorage;

/// All kinds of result storage, in legend order.
const ALL_KEPT: [ResultStorage; 3] = [
    ResultStorage::Store,
    ResultStorage::Memory,
    ResultStorage::Output,
];

/// Returns the CSS class for a kind of result storage.
const fn css_class(kept: ResultStorage) -> &'static str {
    match kept {
        ResultStorage::Store => "store",
        ResultStorage::Memory => "memory",
        ResultStorage::Output => "output",
    }
}

/// Returns the legend text for a kind of result storage.
const fn legend_text(kept: ResultStorage) -> &'static str {
    match kept {
        ResultStorage::Store => "kept in the store",
        ResultStorage::Memory => "built in memory, never stored",
        ResultStorage::Output => "written to the output directory",
    }
}

/// Escapes text for XML and HTML. Characters that XML does not allow become U+FFFD.
fn escape_xml(text: &str) -> String {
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
    use super::escape_xml;

    #[test]
    fn escapes_markup_and_control_characters() {
        assert_eq!(
            escape_xml("a \"b\" <c> & d\u{1}"),
            "a &quot;b&quot; &lt;c&gt; &amp; d\u{fffd}"
        );
    }
}
