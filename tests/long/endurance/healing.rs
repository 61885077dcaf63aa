//! A database whose pages hold lasting and passing keys, on each series of etcd. The nodes run in
//! namespaces, so the test starts their service itself, with shorter pauses.

use crate::support::fixtures::inputs::{assert_says, first_nodes, replace_in, small_copy};
use crate::support::nodes::client::ClientLimits;
use crate::support::nodes::containers::{eventually, output};
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::{build, imgbuild, must, run, scratch};
use std::path::Path;
use std::time::Duration;

const BUILT: &str = "source = \"build\"\nversion = \"3.6\"";
const RECLAIM: &str = "usr/local/lib/imgbuild/etcd-reclaim";
/// Each adds 64 records, of which four fill a page. So these take two thirds of the quota.
const MIXED_ROUNDS: usize = 170;

struct Members {
    nodes: Machines,
    count: usize,
    rounds: usize,
}

impl Members {
    fn start_reclaiming(&self) {
        for (node, _) in &NODES[..self.count] {
            let script = self.nodes.root(node).join(RECLAIM);
            replace_in(
                &script,
                "\nMAX_PAUSE=60\nALARM_PAUSE=20\n",
                "\nMAX_PAUSE=5\nALARM_PAUSE=3\n",
            );
            replace_in(&script, "\nMIN_ROUND_PAUSE=30\n", "\nMIN_ROUND_PAUSE=2\n");
            let start = format!("setsid /{RECLAIM} </dev/null >/var/reclaim.log 2>&1 &");
            must(&mut self.nodes.shell(node, "root", &start));
        }
    }

    /// Puts 64 times each of `keys`, in turn and in one transaction. Returns false if the database is full.
    fn write_round(&mut self, keys: &str) -> bool {
        self.rounds += 1;
        let script = format!(
            r#"round={}; value=$(printf %750s | tr ' ' x)
            {{ echo; for i in $(seq 64); do for key in {keys}; do echo "put $key $value"; done; done; echo; echo; }} |
                PATIENT_ETCDCTL=yes etcdctl txn"#,
            self.rounds
        );
        eventually("an answer to a write", || {
            match output(&mut self.nodes.shell(NODES[0].0, "root", &script)) {
                Err(error) if error.contains("database space exceeded") => Ok(false),
                answer => answer.map(|_| true),
            }
        })
    }

    fn status(&self) -> String {
        String::from_utf8(run(&mut self.nodes.imgbuild("status")).stdout).unwrap()
    }

    /// Waits until the alarm has ended, or else returns the report that blames live data.
    fn await_verdict(&self) -> Result<(), String> {
        eventually("the end of the alarm", || match self.status() {
            status if status.contains("with live data") => Ok(Err(status)),
            status if status.contains("reached its quota") => Err(status + &self.read_logs()),
            _ => Ok(Ok(())),
        })
    }

    fn read_logs(&self) -> String {
        let read = |node| fs_err::read_to_string(self.nodes.root(node).join("var/reclaim.log"));
        NODES[..self.count]
            .iter()
            .map(|(node, _)| read(node).unwrap())
            .collect()
    }

    fn count_defragmentations(&self) -> usize {
        self.read_logs().matches("defragmenting").count()
    }
}

fn assert_only_live_data_fills_the_quota(source: &str, count: usize) {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, count)).unwrap();
    replace_in(&recipe, BUILT, &format!("{source}\nquota = '16M'"));
    if source != BUILT {
        must(imgbuild().arg("lock").arg(&recipe));
    }
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, count);
    let limits = ClientLimits::with_outage(600);
    let client = nodes.start_client(&nodes.admin(), limits);
    let mut members = Members {
        nodes,
        count,
        rounds: 0,
    };

    // Compacting empties none of these pages.
    let (record, state) = ("records/$((i % 2))/$round-$i", "state/$i");
    let mixed = format!("{record} {state}");
    while members.write_round(&mixed) {}
    members.start_reclaiming();
    members.await_verdict().unwrap();
    while members.rounds < MIXED_ROUNDS {
        if !members.write_round(&mixed) {
            members.await_verdict().unwrap();
        }
    }

    let status = loop {
        if !members.write_round(record)
            && let Err(status) = members.await_verdict()
        {
            break status;
        }
    };
    assert_says(&status, &["raise etcd.quota", "delete unneeded keys"]);
    // Only a new leader, on a busy host, may take one more round.
    let before = members.count_defragmentations();
    std::thread::sleep(Duration::from_secs(45));
    assert!(
        members.count_defragmentations() <= before + count,
        "{}",
        members.read_logs()
    );

    // This leaves every page half empty.
    must(&mut members.nodes.imgbuild("etcdctl del --prefix records/0/"));
    members.await_verdict().unwrap();
    assert!(members.write_round(record));
    assert_eq!(client.finish().cancelled_watches, 0);
}

/// Returns a full cluster of two, from which the newer half of the keys was deleted. The follower
/// takes long to compact them.
fn start_with_slow_follower(dir: &Path) -> Members {
    let recipe = small_copy(dir, "vm-3node");
    replace_in(&recipe, BUILT, &format!("{BUILT}\nquota = '16M'"));
    let text = fs_err::read_to_string(&recipe).unwrap();
    let slow = "[node.etcd.options]\ncompaction-sleep-interval = '1s'\n";
    fs_err::write(&recipe, format!("{}{slow}", first_nodes(&text, 2))).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.join("out"));
    let mut members = Members {
        nodes: Machines::start(&recipe, &out, 2),
        count: 2,
        rounds: 0,
    };
    while members.rounds < 90 {
        assert!(members.write_round("kept/$round-$i"));
    }
    while members.write_round("logs/$round-$i") {}
    must(&mut members.nodes.imgbuild("etcdctl del --prefix logs/"));
    let lead = "export PATIENT_ETCDCTL=yes
        id=$(etcdctl member list | while read -r id _ name _; do [ $name != etcd-0, ] || echo ${id%,}; done)
        etcdctl --endpoints=https://10.40.0.10:2379,https://10.40.0.11:2379 move-leader $id";
    eventually("etcd-0 as the leader", || {
        output(&mut members.nodes.shell(NODES[0].0, "root", lead))
    });
    members
}

#[track_caller]
fn assert_both_databases_have_shrunk(members: &Members) {
    for (node, _) in &NODES[..2] {
        let file = members.nodes.root(node).join("var/lib/etcd/member/snap/db");
        let size = fs_err::metadata(file).unwrap().len();
        assert!(size < 12 << 20, "{node} has {size} bytes");
    }
}

#[test]
fn leader_waits_until_a_slow_follower_has_compacted() {
    let dir = scratch();
    let members = start_with_slow_follower(dir.path());
    members.start_reclaiming();
    members.await_verdict().unwrap();
    eventually("both defragmented", || {
        let shrunk = members.count_defragmentations() >= 2;
        shrunk.then_some(()).ok_or_else(|| members.read_logs())
    });
    members.nodes.wait();
    assert_both_databases_have_shrunk(&members);
}

#[test]
fn defrag_waits_until_a_slow_follower_has_compacted() {
    let dir = scratch();
    let members = start_with_slow_follower(dir.path());
    must(&mut members.nodes.imgbuild("defrag --compact --yes"));
    assert_both_databases_have_shrunk(&members);
}

#[test]
fn member_of_etcd_3_5_heals() {
    assert_only_live_data_fills_the_quota("source = 'debian'", 1);
}

#[test]
fn three_members_of_etcd_3_6_heal() {
    assert_only_live_data_fills_the_quota(BUILT, 3);
}

#[test]
fn member_of_etcd_3_7_heals() {
    assert_only_live_data_fills_the_quota("source = 'build'\nversion = '3.7.2'", 1);
}
