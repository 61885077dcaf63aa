//! Makes the operators that build larger values count against a template's budget.
//!
//! minijinja has no hook for `~`, `+` and `*`, so a template that doubles a string forty times would
//! exhaust the memory within its limit of steps. A filter binds more tightly than these operators:
//! inserting one after their left operand measures the value without changing the expression.

use std::ops::Range;

/// The name of the filter, which returns its input.
pub(super) const FILTER: &str = "__measured";

/// A template with the filter inserted.
pub(super) struct Measured {
    pub(super) text: String,
    /// The inserted parts of `text`, in order.
    insertions: Vec<Range<usize>>,
}

impl Measured {
    pub(super) fn new(source: &str) -> Self {
        let (mut text, mut insertions, mut copied) = (String::new(), Vec::new(), 0);
        for at in operators(source) {
            text.push_str(&source[copied..at]);
            let start = text.len();
            text.extend(["|", FILTER]);
            insertions.push(start..text.len());
            copied = at;
        }
        text.push_str(&source[copied..]);
        Self { text, insertions }
    }

    /// Converts a range in `text` to one in the original template.
    pub(super) fn original(&self, range: Range<usize>) -> Range<usize> {
        let offset = |at: usize| {
            let before = self.insertions.iter().filter(|part| part.start < at);
            at - before
                .map(|part| part.end.min(at) - part.start)
                .sum::<usize>()
        };
        offset(range.start)..offset(range.end)
    }
}

/// Returns the offsets of the binary operators in a template's tags.
fn operators(source: &str) -> Vec<usize> {
    let (mut found, mut at) = (Vec::new(), 0);
    while let Some(brace) = source[at..].find('{') {
        let start = at + brace;
        let rest = &source[start..];
        at = start
            + if rest.starts_with("{#") {
                rest.find("#}").unwrap_or(rest.len())
            } else if let Some(length) = keyword_tag(rest, "raw") {
                let mut tags = rest.match_indices("{%").map(|(at, _)| at);
                let end =
                    tags.find(|&at| at >= length && keyword_tag(&rest[at..], "endraw").is_some());
                end.unwrap_or(rest.len())
            } else if rest.starts_with("{{") || rest.starts_with("{%") {
                scan_tag(rest.as_bytes(), |operator| found.push(start + operator))
            } else {
                1
            };
    }
    found
}

/// Returns the length of the tag that `text` starts with, if it contains only `keyword`.
fn keyword_tag(text: &str, keyword: &str) -> Option<usize> {
    let is_padding = |c: char| c.is_whitespace() || matches!(c, '-' | '+');
    let rest = text.strip_prefix("{%")?.trim_start_matches(is_padding);
    let rest = rest.strip_prefix(keyword)?.trim_start_matches(is_padding);
    Some(text.len() - rest.strip_prefix("%}")?.len())
}

/// Reports the operators in the tag that `tag` starts with, and returns its length.
fn scan_tag(tag: &[u8], mut report: impl FnMut(usize)) -> usize {
    let end: &[u8] = if tag.starts_with(b"{{") { b"}}" } else { b"%}" };
    let (mut quote, mut depth, mut after_operand) = (None, 0_usize, false);
    let mut bytes = tag.iter().copied().enumerate().skip(2);
    while let Some((at, byte)) = bytes.next() {
        match (quote, byte) {
            (Some(_), b'\\') => drop(bytes.next()),
            (Some(open), _) if byte == open => quote = None,
            (Some(_), _) => {}
            (None, _) if depth == 0 && tag[at..].starts_with(end) => return at + end.len(),
            (None, b'"' | b'\'') => quote = Some(byte),
            (None, b'{') => depth += 1,
            (None, b'}') => depth = depth.saturating_sub(1),
            (None, b'~' | b'+' | b'*') => {
                let is_exponent = matches!(tag[..=at], [.., b'0'..=b'9', b'e' | b'E', b'+']);
                if after_operand && !is_exponent && !tag[at + 1..].starts_with(end) {
                    report(at);
                }
            }
            (None, _) => {}
        }
        if !byte.is_ascii_whitespace() {
            after_operand = byte.is_ascii_alphanumeric() || b"_)]}\"'".contains(&byte);
        }
    }
    tag.len()
}
