//! Shell pattern matching with `*`, `?` and `[...]` (POSIX 2.13). Used by `case`, parameter
//! expansion, globbing and find(1).

/// A compiled pattern. A backslash escapes the next character.
#[derive(Clone, Debug)]
pub(crate) struct Pattern {
    atoms: Vec<Atom>,
}

#[derive(Clone, Debug)]
enum Atom {
    Char(char),
    One,
    Any,
    Set {
        negated: bool,
        members: Vec<BracketItem>,
    },
}

#[derive(Clone, Debug)]
enum BracketItem {
    Range(char, char),
    Class(CharClass),
}

#[derive(Clone, Copy, Debug)]
enum CharClass {
    Alnum,
    Alpha,
    Blank,
    Cntrl,
    Digit,
    Graph,
    Lower,
    Print,
    Punct,
    Space,
    Upper,
    Xdigit,
}

impl CharClass {
    fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "alnum" => Self::Alnum,
            "alpha" => Self::Alpha,
            "blank" => Self::Blank,
            "cntrl" => Self::Cntrl,
            "digit" => Self::Digit,
            "graph" => Self::Graph,
            "lower" => Self::Lower,
            "print" => Self::Print,
            "punct" => Self::Punct,
            "space" => Self::Space,
            "upper" => Self::Upper,
            "xdigit" => Self::Xdigit,
            _ => return None,
        })
    }

    fn contains(self, char: char) -> bool {
        match self {
            Self::Alnum => char.is_ascii_alphanumeric(),
            Self::Alpha => char.is_ascii_alphabetic(),
            Self::Blank => matches!(char, ' ' | '\t'),
            Self::Cntrl => char.is_ascii_control(),
            Self::Digit => char.is_ascii_digit(),
            Self::Graph => char.is_ascii_graphic(),
            Self::Lower => char.is_ascii_lowercase(),
            Self::Print => char.is_ascii_graphic() || char == ' ',
            Self::Punct => char.is_ascii_punctuation(),
            Self::Space => char.is_ascii_whitespace() || char == '\u{b}',
            Self::Upper => char.is_ascii_uppercase(),
            Self::Xdigit => char.is_ascii_hexdigit(),
        }
    }
}

impl Atom {
    fn accepts(&self, char: char) -> bool {
        match self {
            Self::Char(own) => *own == char,
            Self::One | Self::Any => true,
            Self::Set { negated, members } => {
                let inside = members.iter().any(|member| match member {
                    BracketItem::Range(first, last) => (*first..=*last).contains(&char),
                    BracketItem::Class(class) => class.contains(char),
                });
                inside != *negated
            }
        }
    }
}

impl Pattern {
    /// Compiles a pattern. Any string is a valid pattern.
    pub(crate) fn new(text: &str) -> Self {
        let chars: Vec<char> = text.chars().collect();
        let mut atoms = Vec::with_capacity(chars.len());
        let mut at = 0;
        while let Some(char) = chars.get(at) {
            at += 1;
            atoms.push(match char {
                '*' => {
                    if matches!(atoms.last(), Some(Atom::Any)) {
                        continue;
                    }
                    Atom::Any
                }
                '?' => Atom::One,
                '\\' => match chars.get(at) {
                    Some(next) => {
                        at += 1;
                        Atom::Char(*next)
                    }
                    None => Atom::Char('\\'),
                },
                '[' => match parse_bracket(&chars[at..]) {
                    Some((atom, length)) => {
                        at += length;
                        atom
                    }
                    None => Atom::Char('['),
                },
                char => Atom::Char(*char),
            });
        }
        Self { atoms }
    }

    /// Whether the pattern matches all of `text`.
    pub(crate) fn matches(&self, text: &str) -> bool {
        let text: Vec<char> = text.chars().collect();
        self.matches_chars(&text)
    }

    fn matches_chars(&self, text: &[char]) -> bool {
        let (mut atom, mut at) = (0, 0);
        // Backtracking state: the last `*` and the position up to which it has matched.
        let mut star: Option<(usize, usize)> = None;
        loop {
            match self.atoms.get(atom) {
                Some(Atom::Any) => {
                    star = Some((atom, at));
                    atom += 1;
                    continue;
                }
                Some(own) if text.get(at).is_some_and(|char| own.accepts(*char)) => {
                    atom += 1;
                    at += 1;
                    continue;
                }
                None if at == text.len() => return true,
                _ => {}
            }
            match &mut star {
                Some((of, swallowed)) if *swallowed < text.len() => {
                    *swallowed += 1;
                    atom = *of + 1;
                    at = *swallowed;
                }
                _ => return false,
            }
        }
    }

    /// Returns the byte length of the shortest or longest matching prefix of `text`.
    pub(crate) fn match_prefix(&self, text: &str, longest: bool) -> Option<usize> {
        let chars: Vec<char> = text.chars().collect();
        let mut ends: Box<dyn Iterator<Item = usize>> = if longest {
            Box::new((0..=chars.len()).rev())
        } else {
            Box::new(0..=chars.len())
        };
        let end = ends.find(|end| self.matches_chars(&chars[..*end]))?;
        Some(chars[..end].iter().map(|char| char.len_utf8()).sum())
    }

    /// Returns the byte length of the shortest or longest matching suffix of `text`.
    pub(crate) fn match_suffix(&self, text: &str, longest: bool) -> Option<usize> {
        let chars: Vec<char> = text.chars().collect();
        let mut starts: Box<dyn Iterator<Item = usize>> = if longest {
            Box::new(0..=chars.len())
        } else {
            Box::new((0..=chars.len()).rev())
        };
        let start = starts.find(|start| self.matches_chars(&chars[*start..]))?;
        Some(chars[start..].iter().map(|char| char.len_utf8()).sum())
    }

    /// Returns the byte range of the leftmost-longest match in `text`.
    pub(crate) fn find(&self, text: &str) -> Option<(usize, usize)> {
        text.char_indices()
            .map(|(at, _)| at)
            .chain([text.len()])
            .find_map(|start| {
                let length = self.match_prefix(&text[start..], true)?;
                (length > 0).then_some((start, start + length))
            })
    }
}

/// Parses a bracket expression, starting after the `[`. Also returns the number of characters
/// consumed.
fn parse_bracket(chars: &[char]) -> Option<(Atom, usize)> {
    let mut at = 0;
    let negated = matches!(chars.first(), Some('!' | '^'));
    if negated {
        at += 1;
    }
    let mut members = Vec::new();
    let start = at;
    loop {
        match chars.get(at)? {
            ']' if at > start => return Some((Atom::Set { negated, members }, at + 1)),
            '/' => return None,
            '[' if chars.get(at + 1) == Some(&':') => {
                let length = chars[at + 2..]
                    .windows(2)
                    .position(|pair| pair == [':', ']'])?;
                let name: String = chars[at + 2..at + 2 + length].iter().collect();
                members.push(BracketItem::Class(CharClass::from_name(&name)?));
                at += length + 4;
            }
            _ => {
                let (first, next) = parse_bracket_char(chars, at)?;
                at = next;
                let is_range = chars.get(at) == Some(&'-')
                    && chars.get(at + 1).is_some_and(|char| *char != ']');
                if is_range {
                    let (last, next) = parse_bracket_char(chars, at + 1)?;
                    at = next;
                    members.push(BracketItem::Range(first, last));
                } else {
                    members.push(BracketItem::Range(first, first));
                }
            }
        }
    }
}

fn parse_bracket_char(chars: &[char], at: usize) -> Option<(char, usize)> {
    match chars.get(at)? {
        '\\' => Some((*chars.get(at + 1)?, at + 2)),
        char => Some((*char, at + 1)),
    }
}

/// Appends `text` to `pattern`, escaped so that it matches literally.
pub(crate) fn push_escaped(text: &str, pattern: &mut String) {
    for char in text.chars() {
        if "*?[]\\-!^".contains(char) {
            pattern.push('\\');
        }
        pattern.push(char);
    }
}

/// Whether unquoted `text` contains glob metacharacters.
pub(crate) fn is_glob(text: &str) -> bool {
    text.contains(['*', '?', '['])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn matching_follows_posix() {
        for (pattern, text, fits) in [
            ("*", "", true),
            ("a*b*c", "aXbYbZc", true),
            ("a*b*c", "aXbYbZ", false),
            ("?", "é", true),
            ("[a-c]x", "bx", true),
            ("[!a-c]x", "bx", false),
            ("[]a]", "]", true),
            ("[[:digit:]_]*", "7up", true),
            ("[a", "[a", true),
            ("\\*", "*", true),
            ("\\*", "a", false),
            ("[a\\-z]", "-", true),
            ("[a\\-z]", "m", false),
        ] {
            assert_eq!(
                Pattern::new(pattern).matches(text),
                fits,
                "{pattern} {text}"
            );
        }
    }

    #[test]
    fn finds_shortest_and_longest_prefix_and_suffix() {
        let pattern = Pattern::new("*/");
        assert_eq!(pattern.match_prefix("a/b/c", false), Some(2));
        assert_eq!(pattern.match_prefix("a/b/c", true), Some(4));
        let pattern = Pattern::new(".*");
        assert_eq!(pattern.match_suffix("a.b.c", false), Some(2));
        assert_eq!(pattern.match_suffix("a.b.c", true), Some(4));
        assert_eq!(pattern.match_suffix("abc", true), None);
    }

    proptest! {
        #[test]
        fn escaped_text_matches_only_itself(text in "[ab*?\\[\\]!^\\\\-]{0,8}", other in "[ab*?\\[\\]-]{0,8}") {
            let mut pattern = String::new();
            push_escaped(&text, &mut pattern);
            let pattern = Pattern::new(&pattern);
            prop_assert!(pattern.matches(&text));
            prop_assert_eq!(pattern.matches(&other), text == other);
        }
    }
}
