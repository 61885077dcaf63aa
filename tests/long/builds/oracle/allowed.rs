//! Expected differences, as listed in `allowed.txt`.

use globset::{GlobBuilder, GlobMatcher};
use std::cell::Cell;

/// Paths that may differ.
pub(super) struct Allowed {
    patterns: Vec<(GlobMatcher, Cell<bool>)>,
}

impl Allowed {
    /// Loads the checked-in list of path patterns. Each group must be preceded by a `#` comment
    /// that gives the reason.
    pub(super) fn committed() -> Self {
        let mut patterns = Vec::new();
        let mut reason = false;
        for line in include_str!("allowed.txt").lines() {
            match line {
                "" => reason = false,
                line if line.starts_with('#') => reason = true,
                line => {
                    assert!(reason, "{line} is allowed to differ without a reason");
                    let glob = GlobBuilder::new(line.trim_start_matches('/'));
                    let glob = glob.clone().literal_separator(true).build().unwrap();
                    patterns.push((glob.compile_matcher(), Cell::new(false)));
                }
            }
        }
        Self { patterns }
    }

    /// Whether the path may differ.
    pub(super) fn holds(&self, path: &str) -> bool {
        let mut found = false;
        for (pattern, used) in &self.patterns {
            if pattern.is_match(path) {
                used.set(true);
                found = true;
            }
        }
        found
    }
}
