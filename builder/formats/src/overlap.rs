//! Detection of overlapping partitions, which no table allows.

/// Returns the 1-based indices of two inclusive ranges that overlap, if any.
pub(crate) fn find_overlap(ranges: &[(u64, u64)]) -> Option<(usize, usize)> {
    let mut order: Vec<usize> = (0..ranges.len()).collect();
    order.sort_by_key(|&at| ranges[at]);
    order
        .array_windows()
        .find(|&&[first, second]| ranges[first].1 >= ranges[second].0)
        .map(|&[first, second]| (first.min(second) + 1, first.max(second) + 1))
}

#[cfg(test)]
mod tests {
    use super::find_overlap;

    #[test]
    fn range_ends_are_inclusive() {
        assert_eq!(find_overlap(&[(10, 19), (0, 9), (20, 30)]), None);
        assert_eq!(find_overlap(&[(10, 20), (0, 9), (20, 30)]), Some((1, 3)));
        assert_eq!(find_overlap(&[(10, 20), (0, 10)]), Some((1, 2)));
    }
}
