//! Checks that a member's disk has space for its snapshots.

use crate::resolved::{DiskSize, MemberNode, Recipe, Warning};
use imgbuild_base::ByteSize;

/// /var grows to fill its medium, so its size is known only if the recipe sets one.
pub(super) fn check_space(recipe: &Recipe, node: MemberNode<'_>) -> Option<Warning> {
    let DiskSize::Exactly(disk) = node.image.size else {
        return None;
    };
    let mut args = node.system.kernel.args.iter();
    if args.any(|arg| arg.to_string().starts_with("imgbuild.state=")) {
        return None;
    }
    // Also the database itself, and the snapshot that is being written.
    let copies = u64::from(recipe.snapshots.as_ref()?.keep) + 2;
    let needed = ByteSize::bytes(node.tuning.quota.get().saturating_mul(copies));
    (needed > disk).then(|| Warning::SnapshotsExceedDisk {
        node: node.name.clone(),
        needed,
        disk,
    })
}
