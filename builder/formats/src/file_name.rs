use std::str::FromStr;

/// A plain file name, such as an image's backing file or an archive member.
///
/// It consists of 1 to 100 characters from `A-Z a-z 0-9 . _ + -` and starts with a letter or digit.
/// Such a name needs no escaping in XML, quoted strings or the shell, fits in a tar header's name
/// field, and cannot be mistaken for an option, a path or QEMU's `protocol:file`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
pub struct FileName(String);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FileNameError {
    #[error("a file name cannot be empty")]
    Empty,
    #[error("the file name {0:?} is {1} characters long: shorten it to at most 100")]
    TooLong(String, usize),
    #[error(
        "the file name {0:?} contains {1:?}: expected A-Z, a-z, 0-9, '.', '_', '+' and '-', starting \
         with a letter or digit"
    )]
    Character(String, char),
}

impl FileName {
    const LONGEST: usize = 100;

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns this name with `suffix` appended.
    ///
    /// # Errors
    /// Returns [`FileNameError`] if the result is not a valid name.
    pub fn with_suffix(&self, suffix: &str) -> Result<Self, FileNameError> {
        format!("{}{suffix}", self.0).parse()
    }
}

impl FromStr for FileName {
    type Err = FileNameError;

    fn from_str(text: &str) -> Result<Self, FileNameError> {
        let Some(first) = text.chars().next() else {
            return Err(FileNameError::Empty);
        };
        let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '+' | '-');
        let stray = text.chars().find(|&c| !allowed(c));
        if let Some(found) = stray.or((!first.is_ascii_alphanumeric()).then_some(first)) {
            return Err(FileNameError::Character(text.to_owned(), found));
        }
        if text.len() > Self::LONGEST {
            return Err(FileNameError::TooLong(text.to_owned(), text.len()));
        }
        Ok(Self(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validates_characters_and_length() {
        let name: FileName = "pi-3node.base_1+2.qcow2".parse().unwrap();
        assert_eq!(name.to_string(), "pi-3node.base_1+2.qcow2");
        assert_eq!(name.with_suffix(".mf").unwrap().as_str().len(), 26);
        assert_eq!("".parse::<FileName>(), Err(FileNameError::Empty));
        for (text, stray) in [
            ("nbd:x", ':'),
            ("a/b", '/'),
            ("a\"b", '"'),
            ("a&b", '&'),
            ("\u{e4}", '\u{e4}'),
            ("-x", '-'),
            (".x", '.'),
            ("a b", ' '),
        ] {
            let error = FileNameError::Character(text.to_owned(), stray);
            assert_eq!(text.parse::<FileName>(), Err(error));
        }
        let long = "x".repeat(100);
        let name: FileName = long.parse().unwrap();
        let error = FileNameError::TooLong(format!("{long}y"), 101);
        assert_eq!(name.with_suffix("y"), Err(error));
    }
}
