//! Runs a default image's system on a file system of the image's size: under steady writes, at its
//! quota, and with a full disk. `tests/long/endurance` does so for longer, and on booted nodes.

use crate::support::fixtures::inputs::assert_says;
use crate::support::must;
use crate::support::nodes::containers::eventually;
use crate::support::nodes::load::{KB, Load, MB};
use crate::support::nodes::small_members::SmallMembers;

const NODE: &str = "etcd-0";
/// Five times the promised rate, to save time. Writes may be refused for a while at this rate.
const RATE: usize = 5 * MB;

/// Waits until the text that `read` returns has all `words`.
#[track_caller]
fn await_words(words: &[&str], read: impl Fn() -> String) {
    eventually(&format!("{words:?}"), || {
        let text = read().split_whitespace().collect::<Vec<_>>().join(" ");
        let has_all = words.iter().all(|word| text.contains(word));
        has_all.then_some(()).ok_or(text)
    });
}

#[track_caller]
fn await_screen(member: &SmallMembers, words: &[&str]) {
    // A restart saves waiting for its next poll.
    member.sh(NODE, "systemctl restart imgbuild-report");
    await_words(words, || member.sh(NODE, "cat /run/imgbuild/page"));
}

/// On a busy host, a write may also time out before etcd has met the full disk.
#[track_caller]
fn write_until_restart(member: &SmallMembers, load: &mut Load, size: usize) {
    let before = member.restarts(NODE);
    eventually("a restart of etcd", || {
        load.write_until_failure(1000 * MB, size);
        let restarts = member.restarts(NODE);
        (restarts > before).then_some(()).ok_or(String::new())
    });
}

#[test]
fn default_member_endures_steady_writes_and_stops_at_its_quota() {
    let member = SmallMembers::start(1);
    member.with_load(NODE, |load| {
        // A restart saves waiting for its next poll.
        member.sh(NODE, "systemctl restart etcd-reclaim");
        load.write_steadily(220 * MB, RATE, &[20 * KB]);
        member.assert_endured(NODE);
        eventually("a log of two files", || {
            let files = member.sh(NODE, "ls /var/lib/etcd/member/wal/*.wal");
            (files.lines().count() <= 2).then_some(()).ok_or(files)
        });
        let status = member.status();
        assert_says(&status, &["etcd-0 has shortened the history"]);
        assert!(!status.contains("disk of"), "{status}");

        let status = member.fill_with_live_data(load);
        load.assert_kept();
        assert_eq!(member.restarts(NODE), 0);
        assert_says(&status, &["enlarge the disk of etcd-0"]);
        await_screen(&member, &["near its quota", "more disk"]);

        let quota = || member.sh(NODE, "cat /var/lib/etcd/imgbuild-quota");
        let before = quota();
        member.sh(NODE, "systemctl restart etcd");
        assert_eq!(quota(), before);
        // The budget has space for a copy of the full database.
        must(&mut member.nodes.imgbuild("defrag --yes"));
        load.assert_kept();
    });
}

#[test]
fn member_recovers_from_a_burst_and_from_a_runaway_service() {
    let member = SmallMembers::start(1);
    let reserves = || member.sh(NODE, "stat -c %s /var/.reserve /var/lib/etcd/.reserve");
    let whole = reserves();
    member.with_load(NODE, |load| {
        load.start_compacting();
        // The disk is full before etcd's first snapshot, so no log file can be deleted.
        write_until_restart(&member, load, 1400 * KB);
        load.assert_kept();
        load.write_steadily(20 * MB, RATE, &[20 * KB]);
        eventually("the reserve", || {
            let script = "systemctl start imgbuild-reserve; ls -a /var/lib/etcd";
            let files = member.sh(NODE, script);
            files.contains(".reserve").then_some(()).ok_or(files)
        });

        let fill = "fallocate -l $(($(stat -f -c '%a * %S' /var) - 60000000)) /var/hog";
        member.sh(NODE, fill);
        let advice = ["/var on etcd-0 has only", "enlarge the disk"];
        assert_says(&member.status(), &advice);
        await_screen(&member, &["almost full", "Delete unneeded files"]);

        let hog = "while :; do cat /dev/zero >>/var/hog; sleep 0.2; done 2>/dev/null";
        member.sh(NODE, &format!("systemd-run --unit=hog sh -c '{hog}'"));
        write_until_restart(&member, load, 100 * KB);
        await_words(&["/var on etcd-0 is full"], || member.status());
        await_screen(&member, &["the disk is full"]);
        let logs = must(&mut member.nodes.imgbuild("logs etcd-0 etcd"));
        assert_says(&logs, &["no space left on device"]);

        let repair = "[[file]]\npath = '/etc/tmpfiles.d/hog.conf'\ncontent = 'r /var/hog'\n";
        let text = fs_err::read_to_string(&member.recipe).unwrap();
        fs_err::write(&member.recipe, text + repair).unwrap();
        must(&mut member.nodes.imgbuild("deploy --yes --reboot"));
        load.assert_kept();
        load.write_steadily(MB, RATE, &[20 * KB]);
    });
    member.sh(NODE, "systemctl start imgbuild-reserve");
    assert_eq!(reserves(), whole);
    let units = "systemctl is-active imgbuild-reserve.timer; systemctl is-system-running --wait";
    assert_eq!(member.sh(NODE, units), "active\nrunning\n");
}
