//! Octal and symbolic file modes (chmod(1), "The format of a symbolic mode").

/// A change to permission bits.
#[derive(Clone, Debug)]
pub(crate) enum ModeChange {
    Octal {
        bits: u16,
        digits: usize,
    },
    /// Symbolic clauses, applied in order.
    Symbolic(Vec<Clause>),
}

/// One clause of a symbolic mode, such as `u+x`.
#[derive(Clone, Debug)]
pub(crate) struct Clause {
    /// The affected bits, as a 12-bit mask. `None` means `a` minus the umask.
    who: Option<u16>,
    actions: Vec<ModeAction>,
}

#[derive(Clone, Debug)]
struct ModeAction {
    operator: char,
    letters: String,
}

impl ModeChange {
    /// Parses an octal or symbolic mode.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if !text.is_empty() && text.chars().all(|char| char.is_digit(8)) {
            let bits = u16::from_str_radix(text, 8)
                .ok()
                .filter(|bits| *bits <= 0o7777)?;
            let digits = text.len();
            return Some(Self::Octal { bits, digits });
        }
        text.split(',')
            .map(parse_clause)
            .collect::<Option<Vec<_>>>()
            .map(Self::Symbolic)
    }

    /// Applies the change to `bits` and returns the new mode.
    pub(crate) fn apply(&self, bits: u16, is_directory: bool, umask: u16) -> u16 {
        match self {
            // A short octal mode preserves a directory's setuid and setgid bits.
            Self::Octal { bits: new, digits } if is_directory && *digits < 5 => {
                new | (bits & 0o6000)
            }
            Self::Octal { bits: new, .. } => *new,
            Self::Symbolic(clauses) => clauses
                .iter()
                .fold(bits, |bits, clause| clause.apply(bits, is_directory, umask)),
        }
    }
}

impl Clause {
    fn apply(&self, mut bits: u16, is_directory: bool, umask: u16) -> u16 {
        let who = self.who.unwrap_or(0o7777);
        for action in &self.actions {
            let mut wanted = 0;
            for letter in action.letters.chars() {
                wanted |= match letter {
                    'r' => 0o444,
                    'w' => 0o222,
                    'x' => 0o111,
                    'X' if is_directory || bits & 0o111 != 0 => 0o111,
                    's' => 0o6000,
                    't' => 0o1000,
                    'u' => replicate_bits(bits >> 6),
                    'g' => replicate_bits(bits >> 3),
                    'o' => replicate_bits(bits),
                    _ => 0,
                };
            }
            wanted &= who;
            if self.who.is_none() {
                wanted &= !umask;
            }
            match action.operator {
                '+' => bits |= wanted,
                '-' => bits &= !wanted,
                _ => {
                    let kept = if is_directory { 0o6000 } else { 0 };
                    bits = (bits & (!who | kept)) | wanted;
                }
            }
        }
        bits
    }
}

/// Replicates the low three bits for user, group and others.
const fn replicate_bits(bits: u16) -> u16 {
    let bits = bits & 7;
    bits << 6 | bits << 3 | bits
}

fn parse_clause(text: &str) -> Option<Clause> {
    let start = text.find(['+', '-', '='])?;
    let mut who = None;
    for letter in text[..start].chars() {
        let bits = match letter {
            'u' => 0o4700,
            'g' => 0o2070,
            'o' => 0o1007,
            'a' => 0o7777,
            _ => return None,
        };
        who = Some(who.unwrap_or(0) | bits);
    }
    let mut actions: Vec<ModeAction> = Vec::new();
    for char in text[start..].chars() {
        match char {
            '+' | '-' | '=' => actions.push(ModeAction {
                operator: char,
                letters: String::new(),
            }),
            'r' | 'w' | 'x' | 'X' | 's' | 't' | 'u' | 'g' | 'o' => {
                actions.last_mut()?.letters.push(char);
            }
            _ => return None,
        }
    }
    Some(Clause { who, actions })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(text: &str, bits: u16, is_directory: bool) -> u16 {
        ModeChange::parse(text)
            .unwrap()
            .apply(bits, is_directory, 0o022)
    }

    #[test]
    fn mode_changes_match_chmod() {
        assert_eq!(after("755", 0, false), 0o755);
        assert_eq!(after("u+s", 0o755, false), 0o4755);
        assert_eq!(after("u=rwx,go=", 0o777, false), 0o700);
        assert_eq!(after("+x", 0o644, false), 0o755);
        assert_eq!(after("+w", 0o444, false), 0o644);
        assert_eq!(after("a+rX", 0o600, false), 0o644);
        assert_eq!(after("a+rX", 0o700, true), 0o755);
        assert_eq!(after("g=u", 0o640, false), 0o660);
        assert_eq!(after("755", 0o2700, true), 0o2755);
        assert_eq!(after("00755", 0o2700, true), 0o755);
        assert_eq!(after("+t", 0o755, true), 0o1755);
        assert_eq!(after("g+s", 0o755, true), 0o2755);
        assert!(ModeChange::parse("u+q").is_none());
        assert!(ModeChange::parse("999").is_none());
    }
}
