//! The part of a comparison that cannot be built, because it is not locked.

use imgbuild_engine::project::Project;

#[derive(Debug)]
pub struct UnlockedChanges {
    /// One sentence for each setting, with its file and line.
    pub lines: Vec<String>,
    /// The reason why not even the node layers were compared.
    pub obstacle: Option<String>,
}

impl UnlockedChanges {
    /// Returns `None` if both states match their locks.
    pub(super) fn find([old, new]: [&Project; 2]) -> Option<Self> {
        // The old state's files may be temporary copies.
        let of_old = old.list_unlocked_lines().into_iter();
        let of_old = of_old.map(|line| format!("in the old state, {}", line.difference));
        let of_new = new.list_unlocked_lines().into_iter();
        let lines: Vec<String> = of_new.map(|line| line.to_string()).chain(of_old).collect();
        (!lines.is_empty()).then_some(Self {
            lines,
            obstacle: None,
        })
    }
}
