//! Expected differences, as listed in `allowed.txt`.

use globset::{GlobBuilder, GlobMatcher};

/// Paths and lines that may differ.
pub(super) struct Allowed {
    patterns: Vec<GlobMatcher>,
    /// Parts of lines, in any file.
    texts: Vec<&'static str>,
}

impl Allowed {
    /// Loads the checked-in list of path patterns, and `more`. A line that begins with `~` has a
    /// text instead. Each group must be preceded by a `#` comment that gives the reason.
    pub(super) fn committed_with(more: &'static str) -> Self {
        let (mut patterns, mut texts) = (Vec::new(), Vec::new());
        let mut reason = false;
        for line in include_str!("allowed.txt").lines().chain(more.lines()) {
            match line {
                "" => reason = false,
                line if line.starts_with('#') => reason = true,
                line if !reason => panic!("{line} is allowed to differ without a reason"),
                line if line.starts_with("~ ") => texts.push(&line[2..]),
                line => {
                    let glob = GlobBuilder::new(line.trim_start_matches('/'));
                    let glob = glob.clone().literal_separator(true).build().unwrap();
                    patterns.push(glob.compile_matcher());
                }
            }
        }
        Self { patterns, texts }
    }

    pub(super) fn holds_for_line(&self, line: &str) -> bool {
        self.texts.iter().any(|text| line.contains(text))
    }

    /// Whether the path may differ.
    pub(super) fn holds(&self, path: &str) -> bool {
        self.patterns.iter().any(|pattern| pattern.is_match(path))
    }
}
