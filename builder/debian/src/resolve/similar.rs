//! Suggestions for unknown package names.

use crate::index::Index;
use imgbuild_base::edit_distance;
use std::collections::BTreeSet;

/// Maximum number of suggestions.
const MAX_SUGGESTIONS: usize = 3;

/// Returns package names similar to `wanted`, best match first.
pub(super) fn find_similar_names(indexes: &[Index<'_>], wanted: &str) -> Vec<String> {
    let names: BTreeSet<&str> = indexes
        .iter()
        .flat_map(|index| &index.records)
        .map(|record| record.name)
        .collect();
    let mut likely: Vec<(usize, usize, &str)> = names
        .into_iter()
        .filter_map(|name| Some((name_distance(name, wanted)?, name.len(), name)))
        .collect();
    likely.sort_unstable();
    likely
        .into_iter()
        .take(MAX_SUGGESTIONS)
        .map(|(.., name)| name.to_owned())
        .collect()
}

/// Returns the distance between `name` and `wanted`, or `None` if they are too different.
fn name_distance(name: &str, wanted: &str) -> Option<usize> {
    let typos = 1 + wanted.len() / 8;
    if name.len().abs_diff(wanted.len()) <= typos {
        let distance = edit_distance(name, wanted);
        if distance <= typos {
            return Some(distance);
        }
    }
    // Debian often adds a prefix or suffix to the upstream name: default-mysql-server, postgresql.
    let at = name.find(wanted).filter(|_| wanted.len() >= 4)?;
    let before = name[..at].is_empty() || name[..at].ends_with('-');
    before.then_some(typos + 1)
}
