//! The replacement of the `s` command.

use super::program::ReplacementPiece;

pub(super) fn expand_replacement<'g>(
    pieces: &[ReplacementPiece],
    group: impl Fn(usize) -> &'g str,
    to: &mut String,
) {
    // The persistent case conversion, and the one for the next character only.
    let (mut lasting, mut once) = (None, None);
    for piece in pieces {
        let text = match piece {
            ReplacementPiece::Text(text) => text.as_str(),
            ReplacementPiece::Group(number) => group(*number),
            ReplacementPiece::Case('E') => {
                lasting = None;
                continue;
            }
            ReplacementPiece::Case(case @ ('U' | 'L')) => {
                lasting = Some(*case);
                continue;
            }
            ReplacementPiece::Case(case) => {
                once = Some(*case);
                continue;
            }
        };
        for char in text.chars() {
            let case = once
                .take()
                .map(|case: char| case.to_ascii_uppercase())
                .or(lasting);
            match case {
                Some('U') => to.extend(char.to_uppercase()),
                Some('L') => to.extend(char.to_lowercase()),
                _ => to.push(char),
            }
        }
    }
}
