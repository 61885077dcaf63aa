//! Compares two texts, and only then masks the changed lines, so that a change in a hidden part still shows.

use imgbuild_engine::preview::HIDDEN;
use similar::{Algorithm, DiffTag, capture_diff_slices};

#[derive(Clone, Debug, Default)]
pub(super) struct MaskedText<'a> {
    pub(super) real: &'a str,
    /// It need not have the same number of lines.
    pub(super) masked: String,
}

impl MaskedText<'_> {
    /// Returns the real lines, and for each the one to show.
    fn split(&self) -> (Vec<&str>, Vec<&str>) {
        let [real, masked] =
            [self.real, &self.masked].map(|it| Vec::from_iter(it.split_inclusive('\n')));
        let mut shown = vec![HIDDEN; real.len()];
        for part in capture_diff_slices(Algorithm::Myers, &real, &masked) {
            let (from, to) = (part.old_range(), part.new_range());
            if from.len() == to.len() {
                shown[from].copy_from_slice(&masked[to]);
            }
        }
        (real, shown)
    }
}

/// Returns the removed and added lines, after `-` and `+`.
pub(super) fn list_changed_lines(old: &MaskedText<'_>, new: &MaskedText<'_>) -> Vec<String> {
    let ((old, old_shown), (new, new_shown)) = (old.split(), new.split());
    let mut lines = Vec::new();
    for part in capture_diff_slices(Algorithm::Myers, &old, &new) {
        if part.tag() != DiffTag::Equal {
            let mark = |sign, line: &&str| format!("{sign}{}", line.trim_end_matches('\n'));
            lines.extend(old_shown[part.old_range()].iter().map(|it| mark('-', it)));
            lines.extend(new_shown[part.new_range()].iter().map(|it| mark('+', it)));
        }
    }
    // Their number would tell something about the value.
    lines.dedup_by(|a, b| a == b && a[1..] == *HIDDEN);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compare([old, new]: [(&str, &str); 2]) -> Vec<String> {
        let text = |(real, masked): (_, &str)| MaskedText {
            real,
            masked: masked.to_owned(),
        };
        list_changed_lines(&text(old), &text(new))
    }

    #[test]
    fn hidden_change_is_a_marked_line() {
        assert_eq!(
            compare([
                ("a\nx\npw 1\n", "a\nx\npw ?\n"),
                ("b\nx\npw 2\n", "b\nx\npw ?\n")
            ]),
            ["-a", "+b", "-pw ?", "+pw ?"]
        );
        assert_eq!(
            compare([("a\n1\n2\n3\n", "a\n?\n"), ("a\n4\n5\n", "a\n?\n")]),
            ["-<hidden>", "+<hidden>"]
        );
        assert_eq!(
            compare([("a\n", "a\n"), ("a\r\n", "a\r\n")]),
            ["-a", "+a\r"]
        );
    }
}
