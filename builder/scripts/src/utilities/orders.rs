//! The orders of `sort -n`, `-h` and `-V`.

use std::cmp::Ordering;

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(
        text.find(|c: char| !c.is_ascii_digit())
            .unwrap_or(text.len()),
    )
}

/// Compares the numbers at the start of two texts, of any length. With `has_units`, K, M and so on count first.
pub(super) fn compare_numbers(one: &str, two: &str, has_units: bool) -> Ordering {
    let [(sign, one), (other_sign, two)] = [one, two].map(|text| {
        let text = text.trim_start_matches([' ', '\t']);
        let (whole, rest) = split_digits(text.trim_prefix('-').trim_start_matches('0'));
        let (fraction, rest) = rest.strip_prefix('.').map_or(("", rest), split_digits);
        let fraction = fraction.trim_end_matches('0');
        let letter = rest.chars().next().filter(|_| has_units);
        let unit = letter.and_then(|c| "KMGTPEZY".find(if c == 'k' { 'K' } else { c }));
        match (whole, fraction) {
            ("", "") => (0, (None, 0, "", "")),
            _ => (
                if text.starts_with('-') { -1 } else { 1 },
                (unit, whole.len(), whole, fraction),
            ),
        }
    });
    sign.cmp(&other_sign).then(if sign < 0 {
        two.cmp(&one)
    } else {
        one.cmp(&two)
    })
}

/// Follows "Version sort ordering" in the manual of coreutils.
pub(super) fn compare_versions(one: &str, two: &str) -> Ordering {
    let rank = |text: &str| {
        ["", ".", ".."]
            .iter()
            .position(|name| *name == text)
            .unwrap_or(4 - usize::from(text.starts_with('.')))
    };
    rank(one)
        .cmp(&rank(two))
        .then_with(|| compare_runs(strip_extensions(one), strip_extensions(two)))
        .then_with(|| compare_runs(one, two))
}

/// Removes suffixes such as `.tar.gz`.
fn strip_extensions(mut text: &str) -> &str {
    let is_extension = |ending: &str| {
        ending.starts_with(|c: char| c.is_ascii_alphabetic() || c == '~')
            && ending
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || c == '~')
    };
    while let Some((stem, _)) = text
        .rsplit_once('.')
        .filter(|(stem, last)| !stem.is_empty() && is_extension(last))
    {
        text = stem;
    }
    text
}

/// Compares runs of other characters and runs of digits in turn, as dpkg does.
fn compare_runs<'a>(mut one: &'a str, mut two: &'a str) -> Ordering {
    let take = |text: &mut &'a str| {
        let (letters, rest) = text.split_at(
            text.find(|c: char| c.is_ascii_digit())
                .unwrap_or(text.len()),
        );
        let (digits, rest) = split_digits(rest.trim_start_matches('0'));
        *text = rest;
        let weigh = |char: char| match char {
            '~' => (0, char),
            _ if char.is_ascii_alphabetic() => (2, char),
            _ => (3, char),
        };
        let weights: Vec<_> = letters.chars().map(weigh).chain([(1, '\0')]).collect();
        (weights, digits.len(), digits)
    };
    while !one.is_empty() || !two.is_empty() {
        let order = take(&mut one).cmp(&take(&mut two));
        if order.is_ne() {
            return order;
        }
    }
    Ordering::Equal
}
