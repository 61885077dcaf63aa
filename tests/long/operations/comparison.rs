//! The comparison of the members' data in a sound cluster.

use crate::support::nodes::containers::eventually;
use crate::support::nodes::loopback::Cluster;
use imgbuild_operate::diagnosis::{Checks, DataVerdict, diagnose};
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
