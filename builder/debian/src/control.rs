//! Control files: stanzas of `Name: value` fields (Debian Policy 5.1).
//!
//! [`stanzas`] iterates over a multi-stanza file (an index has about 70,000) without copying. A
//! [`StanzaRef`] borrows its text and a [`Stanza`] owns it.

use imgbuild_base::counted;
use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ControlError {
    #[error("line {line} of the control file is not UTF-8")]
    NotUtf8 {
        /// 1-based line number.
        line: usize,
    },
    #[error("line {line} of the control file is {text:?}: expected \"Name: value\"")]
    Line {
        /// 1-based line number.
        line: usize,
        text: String,
    },
    #[error("line {line} of the control file is a continuation line without a field")]
    Continuation {
        /// 1-based line number.
        line: usize,
    },
    #[error("the control file has {}: expected exactly one", counted(*.0, "stanza"))]
    Stanzas(usize),
}

/// Decodes a control file, which must be UTF-8.
pub fn text(bytes: &[u8]) -> Result<&str, ControlError> {
    std::str::from_utf8(bytes).map_err(|error| {
        let before = &bytes[..error.valid_up_to()];
        ControlError::NotUtf8 {
            line: before.split(|&byte| byte == b'\n').count(),
        }
    })
}

/// A validated stanza, borrowed from its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StanzaRef<'a> {
    text: &'a str,
    line: usize,
}

impl<'a> StanzaRef<'a> {
    /// Returns the 1-based line number at which the stanza starts.
    pub const fn line(&self) -> usize {
        self.line
    }

    /// Returns the raw text, without the trailing blank line.
    pub const fn as_str(&self) -> &'a str {
        self.text
    }

    /// Iterates over the fields in order, yielding the name as written and the trimmed value.
    /// Multi-line values keep their line breaks and indentation.
    pub fn fields(&self) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        ControlFields(self.text)
    }

    /// Returns the value of a field. Names are case-insensitive (Policy 5.1).
    pub fn get(&self, name: &str) -> Option<&'a str> {
        self.fields()
            .find(|(field, _)| field.eq_ignore_ascii_case(name))
            .map(|(_, value)| value)
    }
}

/// Iterator over the fields of an already validated stanza.
struct ControlFields<'a>(&'a str);

impl<'a> Iterator for ControlFields<'a> {
    type Item = (&'a str, &'a str);

    fn next(&mut self) -> Option<Self::Item> {
        let text = self.0;
        let mut from = 0;
        // A field ends at the first line that does not start with whitespace.
        let end = loop {
            match text[from..].find('\n') {
                None => break text.len(),
                Some(at) => {
                    from += at + 1;
                    if !text[from..].starts_with([' ', '\t']) {
                        break from;
                    }
                }
            }
        };
        let (field, rest) = text.split_at(end);
        self.0 = rest;
        let (name, value) = field.split_once(':')?;
        Some((name, value.trim()))
    }
}

/// Iterates over the stanzas of a control file. A malformed stanza yields one error, and iteration
/// continues with the next.
pub fn stanzas(text: &str) -> impl Iterator<Item = Result<StanzaRef<'_>, ControlError>> {
    Stanzas {
        rest: text,
        line: 1,
    }
}

struct Stanzas<'a> {
    rest: &'a str,
    line: usize,
}

impl<'a> Stanzas<'a> {
    fn read_stanza(&mut self) -> Result<Option<StanzaRef<'a>>, ControlError> {
        let mut begin: Option<usize> = None;
        let mut first_line = self.line;
        let mut error = None;
        let text = self.rest;
        let mut at = 0;
        while at < text.len() {
            let end = text[at..].find('\n').map_or(text.len(), |len| at + len);
            let line = &text[at..end];
            let number = self.line;
            let next = (end + 1).min(text.len());
            self.line += 1;
            if line
                .bytes()
                .all(|byte| matches!(byte, b' ' | b'\t' | b'\r'))
            {
                // Per Policy, stanzas are separated by whitespace-only lines.
                if let Some(error) = error {
                    self.rest = &text[next..];
                    return Err(error);
                }
                if let Some(begin) = begin {
                    self.rest = &text[next..];
                    return Ok(Some(StanzaRef {
                        text: &text[begin..at],
                        line: first_line,
                    }));
                }
            } else if line.starts_with([' ', '\t']) {
                if begin.is_none() {
                    error.get_or_insert(ControlError::Continuation { line: number });
                }
            } else if is_field(line) {
                if begin.is_none() {
                    begin = Some(at);
                    first_line = number;
                }
            } else {
                error.get_or_insert_with(|| ControlError::Line {
                    line: number,
                    text: line.chars().take(80).collect(),
                });
            }
            at = next;
        }
        self.rest = "";
        if let Some(error) = error {
            return Err(error);
        }
        Ok(begin.map(|begin| StanzaRef {
            text: &text[begin..],
            line: first_line,
        }))
    }
}

/// Whether a line starts a field: a name followed by a colon. The name is printable ASCII without
/// spaces or colons, and does not start with `#` or `-`.
fn is_field(line: &str) -> bool {
    let bytes = line.as_bytes();
    let Some(colon) = bytes.iter().position(|&byte| byte == b':') else {
        return false;
    };
    colon > 0 && !matches!(bytes[0], b'#' | b'-') && bytes[..colon].iter().all(u8::is_ascii_graphic)
}

impl<'a> Iterator for Stanzas<'a> {
    type Item = Result<StanzaRef<'a>, ControlError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read_stanza().transpose()
    }
}

/// A validated stanza that owns its text.
#[derive(Clone, PartialEq, Eq)]
pub struct Stanza(String);

impl Stanza {
    /// Parses a file with exactly one stanza, such as a package's `control`.
    ///
    /// # Errors
    /// Returns [`ControlError`] if the syntax is invalid or there is not exactly one stanza.
    pub fn parse(bytes: &[u8]) -> Result<Self, ControlError> {
        let all = stanzas(text(bytes)?).collect::<Result<Vec<_>, _>>()?;
        match all.as_slice() {
            [one] => Ok(Self(one.as_str().to_owned())),
            more => Err(ControlError::Stanzas(more.len())),
        }
    }

    /// Borrows the stanza as a [`StanzaRef`].
    pub fn view(&self) -> StanzaRef<'_> {
        StanzaRef {
            text: &self.0,
            line: 1,
        }
    }

    /// Returns the value of a field. Names are case-insensitive.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.view().get(name)
    }

    /// Returns the raw text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<StanzaRef<'_>> for Stanza {
    fn from(stanza: StanzaRef<'_>) -> Self {
        Self(stanza.text.to_owned())
    }
}

impl fmt::Debug for Stanza {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.view().fields()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn parses_fields_and_continuation_lines() {
        let text = "\n\nPackage: a\nDescription: short\n long\n .\n more\n\n \nPackage:b\n";
        let all: Vec<StanzaRef<'_>> = stanzas(text).map(Result::unwrap).collect();
        assert_eq!(all.len(), 2);
        assert_eq!((all[0].line(), all[1].line()), (3, 10));
        assert_eq!(all[0].get("description"), Some("short\n long\n .\n more"));
        assert_eq!(all[1].get("Package"), Some("b"));
        assert_eq!(all[1].get("Version"), None);
    }

    #[test]
    fn errors_include_the_line_number() {
        let error = |text: &str| stanzas(text).find_map(Result::err);
        assert_eq!(
            error("A: b\nnonsense\nC: d\n"),
            Some(ControlError::Line {
                line: 2,
                text: "nonsense".into()
            })
        );
        assert_eq!(
            error("A: b\n\n x\n"),
            Some(ControlError::Continuation { line: 3 })
        );
        assert_eq!(
            Stanza::parse(b"A: b\n\xff"),
            Err(ControlError::NotUtf8 { line: 2 })
        );
        assert_eq!(Stanza::parse(b"\n"), Err(ControlError::Stanzas(0)));
        assert_eq!(
            Stanza::parse(b"A: b\n\nA: c"),
            Err(ControlError::Stanzas(2))
        );
    }

    proptest! {
        #[test]
        fn never_panics(text in "([A-Za-z:# \t\r\n-]|\\PC){0,200}") {
            for stanza in stanzas(&text).map_while(Result::ok) {
                for (name, value) in stanza.fields() {
                    prop_assert!(!name.is_empty());
                    prop_assert_eq!(value, value.trim());
                }
            }
        }

        #[test]
        fn fields_round_trip(fields in prop::collection::vec(
            ("[A-Za-z][A-Za-z-]{0,8}", "[a-z0-9]([a-z :]{0,8}[a-z0-9])?"), 1..8))
        {
            let text: String = fields.iter().map(|(n, v)| format!("{n}: {v}\n")).collect();
            let stanza = Stanza::parse(text.as_bytes()).unwrap();
            let read: Vec<(String, String)> =
                stanza.view().fields().map(|(n, v)| (n.into(), v.into())).collect();
            prop_assert_eq!(read, fields);
        }
    }
}
