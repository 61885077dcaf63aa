//! The edits of a recipe that its lock does not have yet. They stop builds, and nothing else.

use imgbuild_base::{Classified, ErrorClass, Failure};
use imgbuild_recipe::UnlockedLine;

/// The error of a command that would build from a recipe with such edits.
#[derive(Debug, thiserror::Error)]
#[error("the lock does not match the recipe:{}", format_lines(.lines))]
pub struct UnlockedEdits {
    /// The recipe's file name.
    pub recipe: String,
    pub lines: Vec<UnlockedLine>,
}

fn format_lines(lines: &[UnlockedLine]) -> String {
    lines.iter().map(|line| format!("\n  {line}")).collect()
}

impl Classified for UnlockedEdits {
    fn class(&self) -> ErrorClass {
        Failure::Lock.hint(
            "to pin these changes, run `imgbuild lock NAME`. To leave them out, undo them, or build from the \
             commit that was deployed",
        )
    }
}
