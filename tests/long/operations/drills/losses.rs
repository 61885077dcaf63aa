//! Troubles that lose disks, data or the secret.

use super::Drill;
use crate::support::nodes::past::{Past, judge::Users};
use std::os::unix::fs::FileExt as _;

pub(super) const DRILLS: &[Drill] = &[
    Drill {
        name: "spare",
        row: "A member's data is lost or corrupt",
        play: insert_spare_disk,
    },
    Drill {
        name: "damage",
        row: "A member's data is lost or corrupt",
        play: damage_database,
    },
    Drill {
        name: "survivor",
        row: "Half or more of the members are lost",
        play: restore_from_survivor,
    },
    Drill {
        name: "deletion",
        row: "All members are lost, or keys were deleted",
        play: restore_deleted_keys,
    },
    Drill {
        name: "fire",
        row: "All members are lost, or keys were deleted",
        play: restore_onto_spare_disks,
    },
    Drill {
        name: "secret",
        row: "The cluster's secret is lost",
        play: move_to_new_cluster,
    },
];

fn insert_spare_disk(past: &Past, round: usize) {
    past.give_spare_disks(&[past.members[round]]);
    // The deploy removes the ssh key that the old disk still has.
    assert_eq!(past.follow_status(), ["member", "deploy"]);
}

fn damage_database(past: &Past, round: usize) {
    let node = past.members[round];
    past.nodes.power_off(node);
    let database = past.nodes.var(node).join("lib/etcd/member/snap/db");
    let file = fs_err::OpenOptions::new().write(true).open(database);
    // Both of bbolt's meta pages.
    file.unwrap().file().write_all_at(&[0xff; 8192], 0).unwrap();
    past.nodes.power_on(node);
    assert_eq!(past.follow_status(), ["member"]);
    // The damaged data cannot be saved, so it keeps the snapshots' space until the owner gives it up.
    past.sh(node, "! systemctl start etcd-snapshot");
    past.heed_warning("--clean-up");
}

fn restore_from_survivor(past: &Past, round: usize) {
    let mut lost = past.members.to_vec();
    lost.remove(round);
    past.give_spare_disks(&lost);
    if lost.len() == 1 {
        // `status` has a better way for two members, but this one must keep working.
        past.await_advice("replace");
        past.type_command("imgbuild restore NAME --from-survivor");
        assert_eq!(past.follow_status(), ["deploy"]);
    } else {
        assert_eq!(past.follow_status(), ["restore", "deploy"]);
    }
}

/// A snapshot does not show which of its users were made by hand, and which were removed since.
fn add_users_again(past: &Past) {
    past.assert_users(Users::OfTheRecipe);
    past.add_users_by_hand();
}

fn restore_deleted_keys(past: &Past, round: usize) {
    let node = past.members[round];
    past.sh(node, "systemctl start etcd-snapshot");
    past.sh(
        node,
        "etcdctl del --prefix notes/; etcdctl put notes/later yes",
    );
    past.type_command("imgbuild restore NAME --list");
    past.type_command(&format!("imgbuild restore NAME --from-member {node}"));
    add_users_again(past);
}

fn restore_onto_spare_disks(past: &Past, round: usize) {
    past.type_command(&format!("imgbuild snapshot NAME ../backup-{round}.db"));
    past.give_spare_disks(past.members);
    past.type_command(&format!("imgbuild restore NAME ../backup-{round}.db"));
    add_users_again(past);
    // No node is left to remember that an ssh key was removed.
    past.heed_warning("imgbuild deploy");
}

fn move_to_new_cluster(past: &Past, round: usize) {
    let (secret, lost) = (past.recipe.with_extension("secret"), past.path("lost"));
    let rescue = past.path(&format!("rescue-{round}.db"));
    let (rescue, admin) = (rescue.display(), past.nodes.admin());
    fs_err::rename(&secret, &lost).unwrap();
    past.type_command(&format!(
        "imgbuild snapshot NAME {rescue} --admin {}",
        admin.display()
    ));
    fs_err::rename(&lost, &secret).unwrap();

    let successor = past.start_successor();
    successor.type_command(&format!("imgbuild restore NAME {rescue}"));
    successor.assert_intact(Users::OfTheRecipe);
}
