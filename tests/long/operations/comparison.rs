//! The comparison of the members' data in a sound cluster.

use crate::support::must;
use crate::support::nodes::containers::eventually;
use crate::support::nodes::loopback::Cluster;
use imgbuild_operate::diagnosis::{Checks, DataVerdict, diagnose};
use imgbuild_operate::survey::Survey;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const CHECKS: usize = 500;

#[test]
fn writes_and_compactions_raise_no_false_alarm() {
    let cluster = Cluster::start_with_quota(1 << 30);
    cluster.wait(3, |status| status["well"] == true);
    let (client, addresses) = cluster.connect();
    let is_over = AtomicBool::new(false);
    // Errors come from elections on a busy host.
    let write = |member: usize| {
        let at = &addresses[member].endpoint;
        let mut compactions = 0;
        for round in (0_usize..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
            let _ = client.put(at, &format!("key/{}", round % 50), &"x".repeat(1000));
            // etcd hashes differently when it has no key, and when a deletion is the last revision.
            if round % 37 == 0 {
                let _ = client.delete_prefix(at, "key/");
            }
            if round % 37 == 0 || round % 53 == 0 {
                let compacted = client.catch_up(at).and_then(|now| client.compact(at, now));
                compactions += usize::from(compacted.is_ok());
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        compactions
    };
    std::thread::scope(|scope| {
        let writers = [0, 1].map(|member| scope.spawn(move || write(member)));
        let check = |_| diagnose(&client, &addresses, Checks::Data).data;
        let mut verdicts: Vec<DataVerdict> = (0..CHECKS).map(check).collect();
        is_over.store(true, Ordering::Relaxed);
        let compactions: usize = writers.into_iter().map(|it| it.join().unwrap()).sum();
        verdicts.retain(|verdict| *verdict != DataVerdict::Same);
        eprintln!(
            "{CHECKS} checks during {compactions} compactions; without a result: {verdicts:?}"
        );
        let is_alarm =
            |it: &DataVerdict| matches!(it, DataVerdict::Odd(_) | DataVerdict::Undecided(_));
        assert!(!verdicts.iter().any(is_alarm));
        assert!(compactions > 10 && verdicts.len() < CHECKS / 10);
    });
}

#[test]
fn restarted_member_agrees_with_the_others_at_the_revision_of_a_compaction() {
    let mut cluster = Cluster::start();
    let (client, addresses) = cluster.connect();
    let at = &addresses[0].endpoint;
    eventually("a write", || {
        client.put(at, "key", "value").map_err(|it| it.reason())
    });
    client.compact(at, client.catch_up(at).unwrap()).unwrap();
    cluster.members[1].kill();
    cluster.boot(1, "new", 3);
    cluster.wait(3, |status| status["may_fail"] == 1);
    assert_eq!(
        diagnose(&client, &addresses, Checks::Data).data,
        DataVerdict::Same
    );
}

#[test]
fn watch_compares_the_data_only_at_its_start() {
    let mut cluster = Cluster::start();
    let (client, addresses) = cluster.connect();
    eventually("three members", || {
        let survey = Survey::take(&client, &addresses);
        (survey.failure_tolerance() == Some(1))
            .then_some(())
            .ok_or(String::new())
    });
    let mut watch = cluster.imgbuild(&["status", "--watch", "--json"], 3);
    let mut watch = watch.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    lines.next().unwrap().unwrap();
    let count_hashes = |cluster: &Cluster| {
        let mut curl = Command::new("curl");
        curl.current_dir(cluster.dir.path().join("admin"));
        curl.args(
            "--silent --noproxy * --cacert ca.crt --cert client.crt --key client.key".split(' '),
        );
        let metrics = must(curl.arg(format!("{}/metrics", addresses[0].endpoint)));
        let (_, rest) = metrics
            .split_once("hash_rev_duration_seconds_count ")
            .unwrap();
        rest.lines().next().unwrap().parse::<u32>().unwrap()
    };
    let at_start = count_hashes(&cluster);
    cluster.members[2].kill();
    assert!(lines.any(|line| line.unwrap().contains("does not respond")));
    let later = count_hashes(&cluster);
    watch.kill().unwrap();
    watch.wait().unwrap();
    assert!(
        at_start > 0 && later == at_start,
        "{at_start}, then {later}"
    );
}
