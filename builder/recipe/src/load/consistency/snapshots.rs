//! Checks that a member's snapshots are as well protected as its disk.

use crate::resolved::{Node, Recipe, Warning};

pub(super) fn check(recipe: &Recipe, member: &Node) -> Option<Warning> {
    let is_plain = recipe.has_upload() && !recipe.encrypts_snapshots();
    let node = member.name.clone();
    (is_plain && member.image.encrypt.is_on()).then_some(Warning::PlainUpload { node })
}
