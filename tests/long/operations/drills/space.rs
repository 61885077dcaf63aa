//! Full disks and full databases.

use super::Drill;
use crate::support::nodes::containers::eventually;
use crate::support::nodes::past::Past;

pub(super) const DRILLS: &[Drill] = &[
    Drill {
        name: "disk",
        row: "A disk is full",
        play: free_full_disk,
    },
    Drill {
        name: "quota",
        row: "Writes fail because the database is full",
        play: raise_quota,
    },
];

fn free_full_disk(past: &Past, round: usize) {
    let node = past.members[round];
    // It also takes the space of the snapshots that the node deletes.
    let hog = "while :; do fallocate -o $(stat -c %s /var/hog) -l 8M /var/hog || sleep 1; done";
    past.sh(
        node,
        &format!(": >/var/hog; systemd-run --unit=hog --expand-environment=no sh -c '{hog}'"),
    );
    past.await_advice("delete");
    let login = past.ssh("owner", node, "systemctl stop hog; rm /var/hog");
    assert!(login.status.success(), "{login:?}");
    assert_eq!(past.follow_status(), [""; 0]);
}

fn raise_quota(past: &Past, _: usize) {
    let quota = past.quota();
    // At first the members make space on their own, by defragmenting.
    eventually("a quota full of live data", || {
        past.fill_to(u64::MAX);
        match past.read_verdict() {
            Err(verdict) if verdict.contains("enlarge the disk") => Ok(()),
            Ok(verdict) | Err(verdict) => Err(verdict),
        }
    });
    for node in past.members {
        past.nodes.power_off(node);
        past.nodes.enlarge_disk(node, 150);
        past.nodes.power_on(node);
    }
    past.follow_status();
    assert!(past.quota() > quota);
}
