//! Members with the disk of the default image: deploys that change etcd's directories, a root file
//! system that fills up, and the node's own write.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::{must, must_fail};

const NODE: &str = "etcd-0";

fn move_directories(count: usize) {
    let member = SmallMembers::start(count);
    let mut keys = String::new();
    let mut add_key = |key: &str| {
        member.sh(NODE, &format!("etcdctl put key/{key} {key}"));
        keys += &format!("{key}\n");
        assert_eq!(
            member.sh(NODE, "etcdctl get --prefix key/ --print-value-only"),
            keys
        );
        member.sh(
            NODE,
            "du -a /var/lib/etcd /var/ssd /var/wal 2>&1 | cut -f 2",
        )
    };
    add_key("1");
    for (key, setting, file, former) in [
        (
            "2",
            "wal_dir = '/var/wal'",
            "/var/wal/wal/0",
            "/var/lib/etcd/member/wal",
        ),
        (
            "3",
            "data_dir = '/var/ssd/etcd'",
            "/var/ssd/etcd/member/snap/db",
            "/var/lib/etcd/member/snap",
        ),
    ] {
        replace_in(&member.recipe, "[etcd]\n", &format!("[etcd]\n{setting}\n"));
        must(&mut member.nodes.imgbuild("deploy --yes"));
        let files = add_key(key);
        assert!(files.contains(file) && !files.contains(former), "{files}");
    }
    must(&mut member.nodes.imgbuild("deploy --rollback --yes"));
    assert_says(&add_key("4"), &["/var/lib/etcd/member/snap/db"]);
}

#[test]
fn single_member_takes_its_data_to_new_directories_and_back() {
    move_directories(1);
}

#[test]
fn three_members_take_their_data_to_new_directories_and_back() {
    move_directories(3);
}

#[test]
fn full_root_is_reported_although_its_files_are_disposable() {
    let member = SmallMembers::start(1);
    let fill = "/usr/bin/mount --options-mode ignore -o remount,size=8M /run/initramfs/changes
        mkdir -p /opt/__pycache__; ! cat /dev/zero >/opt/__pycache__/large";
    member.sh(NODE, fill);
    let error = must_fail(&mut member.nodes.imgbuild("status"), 9);
    assert_says(&error, &["/ on etcd-0, which is in RAM, is full"]);
    member.sh(NODE, "rm /opt/__pycache__/large");
    member.nodes.wait_healthy();
}

#[test]
fn node_tests_its_health_with_a_write_that_leaves_nothing() {
    let member = SmallMembers::start(1);
    let read_field = |name: &str| -> u64 {
        let status = member.sh(NODE, "etcdctl endpoint status --write-out json");
        let (_, rest) = status.split_once(&format!("\"{name}\":")).unwrap();
        rest.split([',', '}']).next().unwrap().parse().unwrap()
    };
    let (index, revision) = (read_field("raftIndex"), read_field("revision"));
    member.sh(NODE, "SSH_ORIGINAL_COMMAND=well /usr/lib/imgbuild/agent");
    assert!(read_field("raftIndex") > index);
    assert_eq!(read_field("revision"), revision);
    assert_eq!(member.sh(NODE, "etcdctl lease list"), "found 0 leases\n");
}
