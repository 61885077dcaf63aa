//! Finds what a misspelt word was meant to be.

/// Counts the characters to insert, delete, replace or swap with a neighbour to turn `one` into `other`.
pub fn edit_distance(one: &str, other: &str) -> usize {
    strsim::osa_distance(one, other)
}

/// Returns the first of the candidates that are closest to `word`, ignoring case, unless more than
/// `max_distance` edits separate them.
///
/// The limit is the caller's, because it depends on how similar the valid words are to each other.
pub fn find_closest<'a>(
    word: &str,
    candidates: impl IntoIterator<Item = &'a str>,
    max_distance: usize,
) -> Option<&'a str> {
    let word = word.to_lowercase();
    candidates
        .into_iter()
        .map(|candidate| (edit_distance(&word, &candidate.to_lowercase()), candidate))
        .filter(|(distance, _)| *distance <= max_distance)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_first_closest_word_within_the_limit() {
        let words = ["Wants", "ports", "Parts"];
        assert_eq!(find_closest("PATRS", words, 2), Some("Parts"));
        assert_eq!(find_closest("perts", words, 1), Some("ports"));
        assert_eq!(find_closest("pets", words, 1), None);
    }
}
