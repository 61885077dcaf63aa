//! Members keep the history of keys from stopping the writes, on each series of etcd and with users.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::client::{Client, ClientLimits};
use crate::support::nodes::containers::{eventually, output};
use crate::support::nodes::load::{KB, Load, MB};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::vm::boot_slots;
use crate::support::{imgbuild, must};
use std::time::Instant;

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];
const BUILT: &str = "source = \"build\"\nversion = \"3.6\"";
/// A small quota, which fills in less than two minutes.
const KEYS: &str = "quota = '24M'\nuser = [{ name = 'app', roles = ['root'] }]";

/// `source` replaces the recipe's choice of etcd.
fn start_members(count: usize, source: &str) -> SmallMembers {
    let members = SmallMembers::start_with(count, |recipe| {
        replace_in(recipe, BUILT, &format!("{source}\n{KEYS}"));
        must(imgbuild().arg("lock").arg(recipe));
    });
    let script = "case $(etcdctl auth status) in *'Status: true'*) ;; *) exit 1 ;; esac";
    eventually("the users", || {
        output(&mut members.nodes.shell(NODES[0], script))
    });
    members
}

/// Writes twice the quota, next to an ordinary client.
fn overwrite_steadily(members: &SmallMembers, load: &mut Load) {
    let endpoint = SmallMembers::endpoint(NODES[0]);
    let client = Client::start(&members.nodes.admin(), &endpoint, ClientLimits::NO_OUTAGE);
    load.write_steadily(50 * MB, 300 * KB, &[KB, 5 * KB, 20 * KB]);
    assert_eq!(load.refusals, 0);
    assert_eq!(client.finish().cancelled_watches, 0);
    let status = members.status();
    assert_says(&status, &["has shortened the history"]);
    assert!(!status.contains("delete"), "{status}");
}

fn read_journal(members: &SmallMembers, node: &str, unit: &str) -> String {
    let script = format!("journalctl --quiet --output short-unix --unit {unit}");
    members.sh(node, &script)
}

/// Asserts that all members were defragmented, and never two at once.
fn assert_defragmented_in_turn(members: &SmallMembers) {
    let mut events = Vec::new();
    for node in NODES {
        let journal = read_journal(members, node, "etcd");
        for (message, is_start) in [
            ("\"defragmenting\"", true),
            ("finished defragmenting", false),
        ] {
            let lines = journal.lines().filter(|line| line.contains(message));
            let times: Vec<_> = lines.map(|line| line.split("\"ts\":").nth(1)).collect();
            assert!(!times.is_empty(), "{node} was not defragmented");
            events.extend(times.iter().map(|it| (it.unwrap().to_owned(), is_start)));
        }
    }
    events.sort();
    let is_alternating = events.windows(2).all(|pair| pair[0].1 != pair[1].1);
    assert!(is_alternating, "{events:#?}");
}

/// Fills the quota with live data, which stops the writes until keys are deleted.
fn fill_and_delete(members: &SmallMembers, load: &mut Load) {
    let status = members.fill_with_live_data(load);
    assert_says(&status, &["raise etcd.quota", "delete unneeded keys"]);
    must(&mut members.nodes.imgbuild("etcdctl del --prefix data/"));
    let deleted = Instant::now();
    load.write_steadily(MB, MB, &[20 * KB]);
    eprintln!("writes resumed {:.0?} after a deletion", deleted.elapsed());
}

fn assert_single_member_copes(source: &str, version: &str) {
    let member = start_members(1, source);
    assert_says(&member.status(), &[version]);
    member.with_load(NODES[0], |load| {
        overwrite_steadily(&member, load);
        load.fill_with_history();
        fill_and_delete(&member, load);
    });
    let journal = read_journal(&member, NODES[0], "etcd-reclaim");
    assert_says(&journal, &["discarded etcd's history", "has space again"]);
    member.assert_endured(NODES[0]);
}

#[test]
fn default_member_is_never_refused_at_the_promised_rate() {
    // A lower rate would be easier to cope with, so this test needs the processors.
    let _slot = boot_slots::heavy();
    let member = SmallMembers::start(1);
    member.with_load(NODES[0], |load| {
        let endpoint = SmallMembers::endpoint(NODES[0]);
        let client = Client::start(&member.nodes.admin(), &endpoint, ClientLimits::NO_OUTAGE);
        let started = Instant::now();
        load.write_steadily(300 * MB, MB, &[5 * KB, 20 * KB, 20 * KB]);
        let took = started.elapsed();
        assert!(took.as_secs() < 400, "the rate was not reached: {took:?}");
        assert_eq!(load.refusals, 0);
        client.finish();
    });
    member.assert_endured(NODES[0]);
}

#[test]
fn member_of_etcd_3_5_reclaims_its_history() {
    assert_single_member_copes("source = 'debian'", " 3.5.");
}

#[test]
fn member_of_etcd_3_7_reclaims_its_history() {
    assert_single_member_copes("source = 'build'\nversion = '3.7.2'", " 3.7.2");
}

/// If each alarm doubled the leader's pause, it would outlast the wait for the report of live data.
#[test]
fn alarms_in_quick_succession_do_not_delay_the_next_defragmentation() {
    let member = start_members(1, BUILT);
    member.with_load(NODES[0], |load| {
        eventually("six alarms", || {
            load.write_steadily(30 * MB, 100 * MB, &[100 * KB]);
            let journal = read_journal(&member, NODES[0], "etcd-reclaim");
            let alarms = journal.matches("has space again").count();
            (alarms >= 6).then_some(()).ok_or(journal)
        });
        fill_and_delete(&member, load);
    });
}

#[test]
fn three_members_reclaim_their_history_also_with_one_off() {
    let members = start_members(3, BUILT);
    members.with_load(NODES[0], |load| {
        overwrite_steadily(&members, load);
        load.fill_with_history();
        fill_and_delete(&members, load);
        assert_defragmented_in_turn(&members);

        // It leaves with a full database, and perhaps with an alarm in its name.
        load.write_until_failure(200 * MB, 100 * KB);
        members.nodes.power_off(NODES[2]);
        load.write_steadily(MB, MB, &[20 * KB]);
        members.nodes.power_on(NODES[2]);
        load.connect_to(&SmallMembers::endpoint(NODES[2]));
        load.write_steadily(5 * MB, 300 * KB, &[20 * KB]);
        load.assert_kept();
    });
    members.nodes.wait_healthy();
}

#[test]
fn history_stays_if_compaction_is_off() {
    let member = start_members(1, &format!("{BUILT}\nauto_compaction = 'off'"));
    member.with_load(NODES[0], |load| {
        load.write_until_failure(200 * MB, 100 * KB);
        // The leader would have compacted before this.
        eventually("a defragmentation", || {
            let journal = read_journal(&member, NODES[0], "etcd-reclaim");
            journal
                .contains("defragmenting")
                .then_some(())
                .ok_or(journal)
        });
        must(&mut member.nodes.imgbuild("etcdctl get --rev 2 load/0"));
        let status = member.status();
        assert_says(&status, &["writes fail", "--compact"]);
        assert!(!status.contains("delete"), "{status}");

        // The owner's compaction is enough.
        let script = r#"answer=$(etcdctl get none -w json); answer=${answer#*'"revision":'}
            etcdctl compaction --physical "${answer%%,*}""#;
        member.sh(NODES[0], script);
        load.write_steadily(MB, MB, &[20 * KB]);
    });
}
