//! Checks that a member's uploaded snapshots are as well protected as its disk and its traffic.

use crate::resolved::{Node, Recipe, Warning};

pub(super) fn check(recipe: &Recipe, member: &Node) -> Option<Warning> {
    let upload = recipe.snapshots.as_ref()?.upload.as_ref()?;
    let node = member.name.clone();
    if recipe.encrypts_snapshots() {
        None
    } else if upload.url.to_string().starts_with("http://") {
        Some(Warning::HttpUpload { node })
    } else {
        member
            .image
            .encrypt
            .is_on()
            .then_some(Warning::PlainUpload { node })
    }
}
