//! The examples of docs/postgres.md.

use crate::support::fixtures::manual::find_block;

#[track_caller]
pub(super) fn block(text: &str) -> String {
    find_block("postgres.md", text)
}
