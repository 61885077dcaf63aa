//! Helpers for ranges on a disk.

use std::ops::Range;

/// Sorts ranges and merges those that touch or overlap.
pub(crate) fn merge_ranges(mut ranges: Vec<Range<u64>>) -> Vec<Range<u64>> {
    ranges.sort_by_key(|range| range.start);
    let mut joined: Vec<Range<u64>> = Vec::with_capacity(ranges.len());
    for range in ranges {
        match joined.last_mut() {
            Some(last) if last.end >= range.start => last.end = last.end.max(range.end),
            _ => joined.push(range),
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::merge_ranges;

    #[test]
    fn merges_adjacent_and_overlapping_ranges() {
        assert_eq!(
            merge_ranges(vec![5..6, 0..2, 1..3, 3..4, 8..9, 5..6]),
            [0..4, 5..6, 8..9]
        );
    }
}
