//! The examples of docs/postgres.md.

use crate::support::repository;

/// Returns the only code block that contains `text`.
#[track_caller]
pub(super) fn block(text: &str) -> String {
    let page = fs_err::read_to_string(repository().join("docs/postgres.md")).unwrap();
    let blocks = page.split("```").skip(1).step_by(2);
    let found: Vec<_> = blocks.filter(|block| block.contains(text)).collect();
    assert_eq!(found.len(), 1, "blocks with {text:?}");
    found[0].split_once('\n').unwrap().1.to_owned()
}
