use std::fmt::{self, Write as _};

/// Displays untrusted text from an image, a release or a server. Characters that could control the
/// terminal or spoof a line are escaped as in a Rust string (`\u{1b}`, `\n`).
///
/// ```
/// use imgbuild_base::Untrusted;
///
/// let name = "x\u{1b}[2J\nall files are genuine\u{202e}";
/// let shown = Untrusted(name).to_string();
/// assert_eq!(shown, "x\\u{1b}[2J\\nall files are genuine\\u{202e}");
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Untrusted<T>(pub T);

impl<T: fmt::Display> fmt::Display for Untrusted<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        write!(EscapingWriter(&mut text, |_| false), "{}", self.0)?;
        f.pad(&text)
    }
}

impl<T: fmt::Display> Untrusted<T> {
    /// Escapes a multi-line message, preserving its newlines.
    pub fn lines(&self) -> String {
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = write!(EscapingWriter(&mut text, |c| c == '\n'), "{}", self.0);
        text
    }
}

/// Escapes characters in JSON text that a terminal could interpret as commands (RFC 8259, section
/// 7). JSON itself only requires this below U+0020. The other such characters can only occur inside
/// strings.
pub fn visible_json(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        if is_visible(c) || matches!(c, '\n' | '\r' | '\t') {
            out.push(c);
            continue;
        }
        for unit in c.encode_utf16(&mut [0; 2]) {
            // Writing to a string cannot fail.
            let _ = write!(out, "\\u{unit:04x}");
        }
    }
    out
}

/// Sanitises source text for annotated display. Each byte of an invisible character becomes a
/// question mark, so that byte offsets are preserved.
///
/// ```
/// let line = "name = \"x\u{1b}[2J\u{9b}1m\"\r\n";
/// assert_eq!(imgbuild_base::visible_in_place(line), "name = \"x?[2J??1m\"\r\n");
/// ```
pub fn visible_in_place(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut letters = text.chars().peekable();
    while let Some(c) = letters.next() {
        // A lone carriage return would overwrite the current line.
        let ends_line = c == '\r' && letters.peek() == Some(&'\n');
        if is_visible(c) || matches!(c, '\n' | '\t') || ends_line {
            out.push(c);
        } else {
            out.extend(std::iter::repeat_n('?', c.len_utf8()));
        }
    }
    out
}

/// Whether a character is safe to print. Excludes control characters (C0, DEL, C1), bidirectional
/// controls (UAX #9), line separators and zero-width characters.
const fn is_visible(c: char) -> bool {
    !matches!(c,
        '\0'..='\u{1f}'
        | '\u{7f}'..='\u{9f}'
        | '\u{ad}'
        | '\u{61c}'
        | '\u{180e}'
        | '\u{200b}'..='\u{200f}'
        | '\u{2028}'..='\u{202e}'
        | '\u{2060}'..='\u{206f}'
        | '\u{feff}'
        | '\u{fff9}'..='\u{fffb}'
        | '\u{e0000}'..='\u{e007f}'
    )
}

/// A writer that escapes invisible characters, except those that the predicate allows.
struct EscapingWriter<'a, F>(&'a mut String, F);

impl<F: Fn(char) -> bool> fmt::Write for EscapingWriter<'_, F> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for c in text.chars() {
            if is_visible(c) || (self.1)(c) {
                self.0.push(c);
            } else {
                self.0.extend(c.escape_default());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn visible_text_is_unchanged() {
        for text in ["", "etcd-0", "Größe 5 µs", "日本", "a\\b \"c\"", "🙂"] {
            assert_eq!(Untrusted(text).to_string(), text);
            assert_eq!(visible_json(text), text);
        }
        assert_eq!(
            format!("{:>4}|{:<4}|", Untrusted("a"), Untrusted("b")),
            "   a|b   |"
        );
    }

    #[test]
    fn invisible_characters_are_escaped() {
        for (text, shown) in [
            ("\u{1b}]0;x\u{7}", "\\u{1b}]0;x\\u{7}"),
            ("a\r\nb\tc", "a\\r\\nb\\tc"),
            ("\u{9b}2J\u{7f}", "\\u{9b}2J\\u{7f}"),
            ("\u{202e}gpj.exe", "\\u{202e}gpj.exe"),
            (
                "a\u{200b}b\u{2028}c\u{feff}",
                "a\\u{200b}b\\u{2028}c\\u{feff}",
            ),
        ] {
            assert_eq!(Untrusted(text).to_string(), shown);
        }
        assert_eq!(Untrusted("one\ntwo\u{1b}").lines(), "one\ntwo\\u{1b}");
    }

    #[test]
    fn json_gets_equivalent_unicode_escapes() {
        let text = "\u{9b}2J\u{7f}\u{202e}\u{e0041}x";
        let json = format!("{{\n  \"name\": \"{text}\"\n}}");
        let shown = visible_json(&json);
        assert!(shown.is_ascii(), "{shown}");
        assert!(
            shown.contains("\\u009b2J\\u007f\\u202e\\udb40\\udc41x"),
            "{shown}"
        );
        assert!(shown.starts_with("{\n  \"name\""));
    }
}
