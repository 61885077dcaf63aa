use std::fmt::Display;

/// Formats a count with its noun: `1 node`, `3 nodes`. The noun must form its plural with `s`.
///
/// ```
/// use imgbuild_base::counted;
/// assert_eq!(counted(1_usize, "node"), "1 node");
/// assert_eq!(counted(0_u64, "stray file"), "0 stray files");
/// ```
pub fn counted<N: Display + PartialEq + From<u8>>(count: N, noun: &str) -> String {
    let ending = if count == N::from(1) { "" } else { "s" };
    format!("{count} {noun}{ending}")
}
