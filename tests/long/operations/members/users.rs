//! A repair leaves etcd's users as they are, whichever list is on the new disk.

use super::{add_user, describe_user};
use crate::support::fixtures::inputs::{assert_says, files_below, replace_in};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::{must_fail, repository, run};

const PAIR: [&str; 2] = ["etcd-0", "etcd-1"];

/// Starts with the user `former`, whom a deploy then replaces with `current`.
fn start_with_changed_users(count: usize) -> SmallMembers {
    let members = SmallMembers::start_with(count, |recipe| {
        add_user(recipe, "former");
    });
    rename_user(&members, "former", "current");
    members.run("deploy --yes");
    add_by_hand(&members);
    members
}

fn rename_user(members: &SmallMembers, old: &str, new: &str) {
    replace_in(&members.recipe, &describe_user(old), &describe_user(new));
}

fn add_by_hand(members: &SmallMembers) {
    members.sh("etcd-0", "etcdctl user add --no-password manual");
}

/// Waits until these nodes have looked at their lists. Leaves out the users that every list has.
#[track_caller]
fn list_users(members: &SmallMembers, nodes: &[&str]) -> String {
    for node in nodes {
        let script = "etcdctl endpoint health; systemctl is-active etcd
            [ $(systemctl show --value --property=ActiveState etcd-users) = inactive ]
            [ -z \"$(systemctl list-jobs --no-legend etcd-users.service)\" ]";
        members.await_sh(node, script);
    }
    let users = members.await_sh(nodes[0], "etcdctl user list");
    let users = users.lines();
    Vec::from_iter(users.filter(|name| *name != "root" && !name.starts_with("kube-"))).join(" ")
}

#[test]
fn older_disks_take_the_clusters_users() {
    let nodes = ["etcd-0", "etcd-1", "etcd-2"];
    let members = start_with_changed_users(3);
    rename_user(&members, "current", "undeployed");
    members.insert_spare_disk("etcd-2");
    refuses_released_agent(&members, "etcd-2");
    members.cycle_power("etcd-2");
    members.run("member replace etcd-2");
    assert_eq!(list_users(&members, &nodes), "current manual");
    members.cycle_power("etcd-2");
    assert_eq!(list_users(&members, &nodes), "current manual");

    rename_user(&members, "undeployed", "current");
    members.run("deploy --yes");
    assert_eq!(list_users(&members, &nodes), "current manual");

    // The recipe loses its users, but the spare disk still has a list.
    replace_in(&members.recipe, &describe_user("current"), "");
    members.run("deploy --yes");
    members.run("etcdctl auth disable");
    members.insert_spare_disk("etcd-1");
    members.run("member replace etcd-1");
    assert_eq!(list_users(&members, &nodes), "current manual");
    let status = members.sh("etcd-0", "etcdctl auth status");
    assert_says(&status, &["Status: false"]);
}

/// The agent stays in place until the node reboots.
fn refuses_released_agent(members: &SmallMembers, node: &str) {
    let released = repository().join("tests/released/v0.6.0/node");
    let mut files = files_below(&released.join("agent.d"));
    files.push(released.join("agent"));
    for file in files {
        let path = file.strip_prefix(&released).unwrap().display();
        let script = format!("cat >/usr/lib/imgbuild/{path}");
        let input = fs_err::File::open(&file).unwrap().into_file();
        let copied = members.nodes.shell(node, &script).stdin(input).status();
        assert!(copied.unwrap().success());
    }
    let list = || members.sh("etcd-0", "etcdctl member list");
    let before = list();
    let mut replace = members.nodes.imgbuild(&format!("member replace {node}"));
    assert_says(
        &must_fail(&mut replace, 9),
        &["0.6.0", "imgbuild flash ", node],
    );
    assert_eq!(list(), before);
}

#[test]
fn restore_applies_one_list() {
    let members = start_with_changed_users(2);
    let restore = |source: &str| members.run(&format!("restore {source} --confirm vm-3node"));
    rename_user(&members, "current", "undeployed");
    members.insert_spare_disk("etcd-1");
    restore("--from-survivor");
    assert_eq!(list_users(&members, &PAIR), "current manual");

    // From now on, no system has the cluster's list.
    members.insert_spare_disk("etcd-0");
    members.run("member replace etcd-0");
    assert_eq!(list_users(&members, &PAIR), "current manual");
    members.run("snapshot saved.db");
    restore("saved.db");
    assert_eq!(list_users(&members, &PAIR), "current");

    // This deploy changes no file.
    rename_user(&members, "undeployed", "former");
    members.run("deploy --yes");
    assert_eq!(list_users(&members, &PAIR), "former");

    // The spare disks found a cluster, and apply their own list to it.
    rename_user(&members, "former", "checkout");
    PAIR.iter()
        .for_each(|node| members.nodes.replace_disk(node));
    PAIR.iter().for_each(|node| members.nodes.power_on(node));
    assert_eq!(list_users(&members, &PAIR), "former");
    let mut restore = members
        .nodes
        .imgbuild("restore saved.db --confirm vm-3node");
    let output = run(&mut restore);
    assert!(output.status.success(), "{output:?}");
    let shown = String::from_utf8_lossy(&output.stderr);
    assert_says(&shown, &["gets the checkout's: root, ", ", checkout"]);
    assert_eq!(list_users(&members, &PAIR), "checkout");
}
