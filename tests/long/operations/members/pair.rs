//! One of two members is lost, and no acknowledged write with it.

use super::{add_user, use_debians_etcd};
use crate::support::fixtures::inputs::{assert_says, first_nodes, replace_in};
use crate::support::nodes::client::{Client, ClientLimits};
use crate::support::nodes::containers::eventually;
use crate::support::nodes::small_members::SmallMembers;
use crate::support::{must_fail, run};
use imgbuild_operate::api::{Credentials, EtcdClient};
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};

const PAIR: [&str; 2] = ["etcd-0", "etcd-1"];
/// Short enough that a survivor's log no longer begins with the founding.
const SNAPSHOT_COUNT: usize = 100;

fn connect(members: &SmallMembers) -> EtcdClient {
    EtcdClient::new(&Credentials::read(&members.nodes.admin()).unwrap()).unwrap()
}

/// Returns the leader and the follower.
fn find_roles(members: &SmallMembers) -> [&'static str; 2] {
    let at = SmallMembers::endpoint(PAIR[0]).parse().unwrap();
    let (status, _) = members
        .nodes
        .visit(|| connect(members).status(&at).unwrap());
    let mut roles = PAIR;
    roles.rotate_left(usize::from(status.leader() != Some(status.id())));
    roles
}

/// Writes as fast as possible through `through`, and cuts the power of `nodes` meanwhile. Returns a script that
/// succeeds if a member has the last acknowledged write.
fn cut_while_writing(members: &SmallMembers, through: &str, nodes: &[&str]) -> String {
    static WRITTEN: AtomicUsize = AtomicUsize::new(0);
    let (enough, is_cut) = (
        WRITTEN.load(SeqCst) + 2 * SNAPSHOT_COUNT,
        AtomicBool::new(false),
    );
    let write = || {
        let (client, at) = (connect(members), SmallMembers::endpoint(through));
        while !is_cut.load(SeqCst) {
            let key = format!("written/{}", WRITTEN.load(SeqCst) + 1);
            if client.put(&at.parse().unwrap(), &key, "yes").is_ok() {
                WRITTEN.fetch_add(1, SeqCst);
            }
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| members.nodes.visit(write));
        eventually("enough writes", || {
            let count = WRITTEN.load(SeqCst);
            (count >= enough).then_some(()).ok_or(count.to_string())
        });
        nodes.iter().for_each(|node| members.nodes.power_off(node));
        is_cut.store(true, SeqCst);
    });
    let last = WRITTEN.load(SeqCst);
    format!(
        "[ $(etcdctl get --print-value-only written/{last}) = yes ]
        [ $(etcdctl get --prefix --print-value-only written/ | wc -l) -ge {last} ]"
    )
}

fn list_members(members: &SmallMembers) -> String {
    members.await_sh(PAIR[0], "etcdctl member list")
}

#[track_caller]
fn replace(members: &SmallMembers, node: &str, check: &str) {
    members.run(&format!("member replace {node}"));
    for node in PAIR {
        members.sh(node, check);
    }
}

/// Stops the command at the agent's last action, and then kills it just after that action.
fn interrupt_replacement(members: &SmallMembers, node: &str) {
    let script = "echo 'begin_empty() { exit 1; }' >>/usr/lib/imgbuild/agent.d/logs";
    members.sh(node, script);
    let mut replace = members.nodes.imgbuild(&format!("member replace {node}"));
    must_fail(&mut replace, 9);
    members.cycle_power(node);

    let mut running = replace.stdout(Stdio::null()).spawn().unwrap();
    members.await_sh(node, "[ -e /var/lib/etcd/member/wal ]");
    running.kill().unwrap();
    running.wait().unwrap();
    members.cycle_power(node);
}

fn loses_no_write(edit: fn(&Path)) {
    let members = SmallMembers::start_with(2, |recipe| {
        edit(recipe);
        add_user(recipe, "app");
        let settings = format!("[etcd]\nsnapshot_count = {SNAPSHOT_COUNT}\n");
        replace_in(recipe, "[etcd]\n", &settings);
    });
    members.run("snapshot early.db");
    members.run("restore early.db --confirm vm-3node");
    members.nodes.wait_healthy();
    // With a quorum, this promotes a learner.
    members.run("member replace etcd-1 --yes");
    let before = list_members(&members);
    let endpoints = PAIR.map(SmallMembers::endpoint).join(",");
    let (admin, limits) = (members.nodes.admin(), ClientLimits::with_outage(900));
    let client = members
        .nodes
        .visit(|| Client::start(&admin, &endpoints, limits));

    // The follower has not learnt that the last write was committed.
    let [leader, _] = find_roles(&members);
    let check = cut_while_writing(&members, leader, &[leader]);
    members.insert_spare_disk(leader);
    replace(&members, leader, &check);

    // After a restart, the survivor serves no client, and has only the end of its log.
    for lost in [0, 1] {
        let roles = find_roles(&members);
        let check = cut_while_writing(&members, roles[0], &[roles[lost], roles[1 - lost]]);
        members.nodes.power_on(roles[1 - lost]);
        members.insert_spare_disk(roles[lost]);
        replace(&members, roles[lost], &check);
    }

    let [leader, follower] = find_roles(&members);
    let check = cut_while_writing(&members, leader, &[follower]);
    members.insert_spare_disk(follower);
    interrupt_replacement(&members, follower);
    let again = run(&mut members
        .nodes
        .imgbuild(&format!("member replace {follower}")));
    let is_done = String::from_utf8_lossy(&again.stderr).contains("nothing is left to do");
    assert!(again.status.success() || is_done, "{again:?}");
    members.sh(follower, &check);

    let damage = "systemctl stop etcd
        dd if=/dev/urandom of=/var/lib/etcd/member/snap/db bs=8K count=1 conv=notrunc
        systemctl --no-block start etcd";
    members.sh(leader, damage);
    replace(&members, leader, &check);

    client.finish();
    members.nodes.wait_healthy();
    assert_eq!(list_members(&members), before);
}

#[test]
fn pair_loses_no_write() {
    loses_no_write(|_| {});
}

#[test]
fn pair_with_debians_etcd_loses_no_write() {
    loses_no_write(use_debians_etcd);
}

#[test]
fn empty_survivor_suffices_and_data_is_not_discarded_unasked() {
    let members = SmallMembers::start(2);
    let refusal = |line: &str| must_fail(&mut members.nodes.imgbuild(line), 9);
    members.nodes.power_off("etcd-0");
    members.insert_spare_disk("etcd-1");
    members.nodes.power_on("etcd-0");
    assert_says(
        &refusal("member replace etcd-0 --yes"),
        &["replace etcd-1`"],
    );
    replace(&members, "etcd-1", "etcdctl put kept yes");

    members.sh("etcd-1", "systemctl stop etcd");
    assert_says(&refusal("member remove etcd-1"), &["replace etcd-1`"]);
    assert_says(
        &refusal("member replace etcd-0 --yes"),
        &["switch on etcd-1"],
    );
    assert_says(
        &refusal("member replace etcd-1"),
        &["still has data", "pass --yes"],
    );
    replace(
        &members,
        "etcd-1 --yes",
        "[ $(etcdctl get --print-value-only kept) = yes ]",
    );

    // The end of the survivor's log could have promoted a learner.
    members.await_sh(
        "etcd-0",
        "etcdctl member add third --learner --peer-urls=https://10.40.0.12:2380",
    );
    members.insert_spare_disk("etcd-1");
    assert_says(
        &refusal("member replace etcd-1 --yes"),
        &["1 learner", "--from-survivor"],
    );
}

#[test]
fn survivor_of_three_members_is_not_taken_for_one_of_two() {
    let members = SmallMembers::start(3);
    members.nodes.power_off("etcd-2");
    members.insert_spare_disk("etcd-1");
    let refusal = || {
        must_fail(
            &mut members.nodes.imgbuild("member replace etcd-1 --yes"),
            9,
        )
    };
    assert_says(&refusal(), &["no quorum", "--from-survivor"]);

    // Now only the survivor's database shows the third member.
    let text = fs_err::read_to_string(&members.recipe).unwrap();
    fs_err::write(&members.recipe, first_nodes(&text, 2)).unwrap();
    members.cycle_power("etcd-0");
    assert_says(&refusal(), &["3 voting members", "--from-survivor"]);
    members.sh("etcd-1", "[ ! -e /var/lib/etcd/member ]");

    // Without a spare board.
    members.nodes.power_off("etcd-1");
    fs_err::write(&members.recipe, first_nodes(&text, 1)).unwrap();
    members.run("restore --from-survivor --confirm vm-3node");
    members.sh("etcd-0", "etcdctl put alone yes");
}
