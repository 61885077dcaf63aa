//! When a member takes snapshots, how they share its disk with etcd, and how its agent reports them.
//! These run a node's scripts with its generated settings, and with files of the right sizes instead
//! of etcd's. `tests/long/operations/default_snapshots.rs` has real members and systemd.

use crate::etcd_tls::{lay_out, recipe, today};
use crate::limits::{LIMITS, member};
use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::containers::output;
use crate::support::nodes::sandbox::Sandbox;
use crate::support::scratch;
use imgbuild_operate::node::NodeSnapshots;

const PROGRAM: &str = "/usr/local/lib/imgbuild/etcd-snapshot";
const DIR: &str = "/var/lib/etcd-snapshots";
const DATABASE: &str = "/var/lib/etcd/member/snap/db";
const MINUTE: u64 = 60;
const HOUR: u64 = 3600;
const DAY: u64 = 86_400;
/// Midnight at the beginning of 2031.
const START: u64 = 1_924_992_000;

const ETCDCTL: &str = r#"size=$(stat -c %s /var/lib/etcd/member/snap/db)
case $1 in
    endpoint) echo "\"dbSize\":$size," ;;
    *) echo >>/run/attempts; [ ! -e /run/broken ] && fallocate -l $size "$3" ;;
esac"#;
/// etcd is ready from the boot on.
const SYSTEMCTL: &str = r#"case "$*" in
    is-system-running) cat /run/system-state ;;
    *--value*) echo 0 ;;
    *ActiveState,ActiveEnter*) printf 'ActiveState=active\nActiveEnterTimestampMonotonic=0\n' ;;
    *start*) /usr/local/lib/imgbuild/etcd-snapshot /var/lib/etcd-snapshots 7 || : ;;
    *is-enabled*) exit 4 ;;
esac"#;

struct Member {
    node: Sandbox,
    now: u64,
    uptime: u64,
}

impl Member {
    /// Returns the first member of a recipe without `[snapshots]`, with a /var of this many MiB.
    fn new(var: u64) -> Self {
        let node = member("", var, 210);
        node.stub("etcdctl", ETCDCTL);
        node.stub("systemctl", SYSTEMCTL);
        node.sh(&format!(
            "set -e; cp /usr/bin/date /opt/date; mkdir -p /etc/systemd/system
            cd /etc/systemd/system; touch etcd-snapshot.timer
            echo ExecStart={PROGRAM} {DIR} 7 >etcd-snapshot.service
            touch /opt/uptime; mount --bind /opt/uptime /proc/uptime; fallocate -l 20K {DATABASE}"
        ));
        node.stub(
            "date",
            r#"read -r now </opt/now; exec /opt/date -d "@$now" "$@""#,
        );
        let mut member = Self {
            node,
            now: START,
            uptime: 0,
        };
        member.pass(2 * MINUTE);
        member
    }

    fn pass(&mut self, seconds: u64) {
        self.now += seconds;
        self.uptime += seconds;
        self.node.write("/opt/now", &format!("{}\n", self.now));
        let uptime = format!("{}.00 0\n", self.uptime);
        self.node.write("/opt/uptime", &uptime);
    }

    fn stay_off(&mut self, seconds: u64) {
        self.node.sh("rm -rf /run/imgbuild-snapshot");
        self.now += seconds;
        self.uptime = 0;
        self.pass(0);
    }

    /// Lets the timer fire every five minutes, for this long.
    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds / (5 * MINUTE) {
            self.node.sh(&format!("{PROGRAM}-schedule"));
            self.pass(5 * MINUTE);
        }
    }

    fn save(&mut self, keep: u16) -> Result<String, String> {
        self.pass(DAY);
        output(&mut self.node.script(&format!("{PROGRAM} {DIR} {keep}")))
    }

    fn resize_database(&self, mib: u64) {
        self.node
            .sh(&format!("rm {DATABASE}; fallocate -l {mib}M {DATABASE}"));
    }

    /// Takes space without using memory for it.
    fn shrink_var(&self, mib: u64) {
        self.node.sh(&format!("mount -o remount,size={mib}M /var"));
    }

    fn names(&self) -> Vec<String> {
        let names = self.node.sh(&format!("[ ! -d {DIR} ] || ls {DIR}"));
        names.lines().map(str::to_owned).collect()
    }

    fn attempts(&self) -> usize {
        self.node.read("/run/attempts").len()
    }

    fn report(&self) -> NodeSnapshots {
        self.node.state().snapshots
    }

    fn is_overdue(&self) -> bool {
        let report = self.report();
        report.is_overdue(report.local.unwrap())
    }
}

#[test]
fn never_opts_out() {
    let has_snapshots = |extra: &str| {
        let dir = scratch();
        let recipe = recipe("", extra);
        lay_out(&recipe, [1; 32], today(), dir.path());
        let alerts = fs_err::read_to_string(dir.path().join("admin/prometheus/alerts.yml"));
        let program = dir.path().join("node").join(&PROGRAM[1..]);
        (program.exists(), alerts.unwrap().contains("EtcdNoSnapshot"))
    };
    assert_eq!(has_snapshots(""), (true, true));
    assert_eq!(
        has_snapshots("[snapshots]\nevery = 'never'"),
        (false, false)
    );
}

#[test]
fn recipe_with_a_unit_of_the_same_name_keeps_its_own() {
    let has_snapshots = |keys: &str| {
        let unit =
            format!("[[unit]]\nname = 'etcd-snapshot.service'\ncontent = '[Service]'\n{keys}");
        recipe("", &unit).snapshots.is_some()
    };
    assert!(!has_snapshots(""));
    assert!(has_snapshots("drop_in = 'proxy'"));
    assert!(has_snapshots("[snapshots]\nevery = 'daily'"));
}

#[test]
fn members_take_turns_and_save_once_a_day() {
    let times = |turn: u64| {
        let mut member = Member::new(860);
        member
            .node
            .sh(&format!("echo TURN={turn} MEMBERS=3 >>{PROGRAM}.conf"));
        for _ in 0..4 {
            member.run(30 * MINUTE);
            member.pass(8 * HOUR - 30 * MINUTE);
        }
        let names = member.names().into_iter();
        names.map(|name| name[8..15].to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(times(0), ["01T0002", "02T0002"]);
    assert_eq!(times(1), ["01T0007", "01T0807"]);
    assert_eq!(times(2), ["01T0012", "01T1612"]);
}

#[test]
fn reboot_causes_no_snapshot_and_none_delays_a_boot() {
    let mut member = Member::new(860);
    member.run(15 * MINUTE);
    member.stay_off(HOUR);
    member.run(30 * MINUTE);
    assert_eq!(member.attempts(), 1);

    member.stay_off(DAY);
    member.node.write("/run/system-state", "starting\n");
    member.run(25 * MINUTE);
    assert_eq!(member.attempts(), 1);
    member.node.write("/run/system-state", "running\n");
    member.run(15 * MINUTE);
    assert_eq!(member.attempts(), 2);
}

#[test]
fn failed_snapshot_is_tried_again_and_judged_by_age() {
    let mut member = Member::new(860);
    member.run(15 * MINUTE);
    member.node.write("/run/broken", "");
    member.pass(DAY);
    member.run(2 * HOUR);
    assert_eq!(member.attempts(), 1 + 2);
    assert!(!member.is_overdue());

    // A node that never runs for two periods must not hide it.
    member.stay_off(DAY);
    assert!(!member.is_overdue());
    member.run(20 * MINUTE);
    assert!(member.is_overdue());
    member.stay_off(MINUTE);
    assert!(member.is_overdue());

    member.node.sh("rm /run/broken");
    member.run(20 * MINUTE);
    assert_eq!(member.names().len(), 2);
    assert!(!member.is_overdue());
}

#[test]
fn time_without_power_and_jumps_of_the_clock_are_not_missed_periods() {
    let mut member = Member::new(860);
    assert!(!member.is_overdue());
    member.run(15 * MINUTE);
    member.stay_off(7 * DAY);
    assert!(member.report().local.unwrap().age > Some(7 * DAY));
    assert!(!member.is_overdue());

    member.pass(3 * DAY);
    assert!(member.is_overdue(), "the timer has not fired");
    member.run(15 * MINUTE);
    for now in [START + 400 * DAY, DAY, START] {
        member.pass(HOUR);
        member.now = now;
        member.pass(0);
        assert!(!member.is_overdue(), "at {now}");
        member.run(15 * MINUTE);
        assert!(member.report().local.unwrap().age.unwrap() <= 15 * MINUTE);
    }
}

#[test]
fn older_snapshots_take_little_of_var_unless_the_recipe_keeps_more() {
    for (mib, keep, expected) in [(1, 7, 7), (12, 7, 1 + 3), (12, 8, 8)] {
        let mut member = Member::new(860);
        member.resize_database(mib);
        for _ in 0..9 {
            member.save(keep).unwrap();
        }
        assert_eq!(member.names().len(), expected);
    }
}

/// Without any log files, etcd may need four: 245 MiB.
#[test]
fn newest_snapshot_borrows_the_space_of_a_copy_until_etcd_needs_it() {
    let mut member = Member::new(245 + 2 * 20 + 10);
    member.resize_database(20);
    let free = |member: &Member| member.node.state().space.disks[0].free;
    let before = free(&member);
    for _ in 0..2 {
        member.save(7).unwrap();
    }
    assert_eq!(member.names(), ["2031-01-03T000200Z.db"]);
    assert_eq!(free(&member), before, "it counts as free");

    let release = |member: &Member, words: &str| {
        member.node.sh(&format!("{PROGRAM}-release {words}"));
        member.names().len()
    };
    assert_eq!(release(&member, "margin"), 1);
    assert_eq!(release(&member, "copy"), 0);

    // A restore that cannot fit anyway deletes nothing.
    member.save(7).unwrap();
    assert_eq!(release(&member, &format!("{} /var", 400 << 20)), 1);
    assert_eq!(release(&member, &format!("{} /run", 270 << 20)), 1);
    assert_eq!(release(&member, &format!("{} /var", 270 << 20)), 0);

    member.save(7).unwrap();
    member.shrink_var(245 + 2 * 20 - 5);
    member.node.sh(&format!("{LIMITS} start"));
    assert_eq!(member.names(), [""; 0]);
    assert_says(&member.save(7).unwrap_err(), &["not enough space"]);
    let missing = member.report().missing_space.unwrap();
    // This start has let the database grow by half.
    assert_eq!(missing.get() >> 20, 4 + 10);
    member.shrink_var(245 + 2 * 20 + 10);
    member.save(7).unwrap();
    assert_eq!(member.report().missing_space, None);
}

#[test]
fn small_snapshots_fit_on_a_small_disk_and_outlast_a_full_one() {
    let mut member = Member::new(247);
    for _ in 0..7 {
        member.save(7).unwrap();
    }
    member.shrink_var(1);
    member.node.sh(&format!("{PROGRAM}-release margin"));
    assert_eq!(member.names().len(), 7);
}
