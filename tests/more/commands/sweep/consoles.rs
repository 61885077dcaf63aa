//! The scripts that report on a broken node. They must do so even if their queries fail.

use crate::support::fixtures::inputs::assert_says;
use crate::support::nodes::sandbox::Sandbox;

/// Returns a node whose serial console and screen do not work.
fn node() -> Sandbox {
    let node = Sandbox::empty();
    node.sh(
        "set -e; mkdir /srv/dev; cd /srv/dev; cp -a /dev/null /dev/full .
        ln -s full ttyS0; ln -s full tty1; mount --bind . /dev",
    );
    for (path, text) in [
        ("/sys/class/tty/console/active", "ttyS0\n"),
        ("/etc/machine-id", "1\n"),
        ("/etc/imgbuild-node.json", r#"{"cluster":"c","node":"a"}"#),
        ("/usr/lib/imgbuild/certificates-until", "0\n"),
        (
            "/etc/systemd/system/etcd.service",
            "--initial-cluster=a=https://a:2380,b=https://[fd00::2]:2380,c=https://c:2380\n",
        ),
    ] {
        node.write(path, text);
    }
    node.stub("journalctl", "exit 1");
    node
}

#[test]
fn report_outlives_failing_queries() {
    let node = node();
    node.stub("/usr/lib/imgbuild/has-address", "exit 1");
    node.stub("sleep", "cat /run/imgbuild/page; kill $PPID");
    for (etcd, expected) in [
        ("exit 1", "etcd          unknown"),
        ("echo ActiveState=activating", "waiting for b"),
        ("echo ActiveState=active", "not healthy"),
        ("echo ActiveState=activating NRestarts=5", "does not start"),
    ] {
        let script =
            format!("case $1 in show) {etcd} ;; is-*) echo degraded; exit 1 ;; *) exit 1 ;; esac");
        node.stub("systemctl", &script);
        let page = node.sh("/usr/lib/imgbuild/report");
        assert_says(&page, &[expected, "cannot read the journal", "expired"]);
    }
}

#[test]
fn screen_and_agent_name_the_members_that_a_node_without_data_waits_for() {
    let node = node();
    node.stub("sleep", "cat /run/imgbuild/page; kill $PPID");
    // Earlier restarts do not make it a member that does not start.
    let etcd = "echo ActiveState=activating NRestarts=5";
    let systemctl = format!("case $* in *etcd.service) {etcd} ;; is-*) echo starting ;; esac");
    node.stub("systemctl", &systemctl);
    for (waiting, expected) in [
        (
            "b silent\nc silent\n",
            "To do If this cluster ever ran, switch on b and c,",
        ),
        (
            "b has-data\nc silent\n",
            "To do Switch on c. If too few have data for a quorum, run imgbuild restore",
        ),
    ] {
        node.write("/run/imgbuild-founding/waiting", waiting);
        let page = node.sh("/usr/lib/imgbuild/report");
        let page = Vec::from_iter(page.split_whitespace()).join(" ");
        assert_says(&page, &["etcd has no data, and waits", expected]);
    }
    let awaited = node.state().etcd_start.awaited;
    assert!(awaited.with_data.iter().eq(["b"]) && awaited.silent.iter().eq(["c"]));
}

#[test]
fn screen_excuses_a_late_network_as_the_agent_does() {
    let node = node();
    let waiter = "/usr/lib/systemd/systemd-networkd-wait-online";
    node.stub("sleep", "cat /run/imgbuild/page; kill $PPID");
    let systemctl = format!(
        r#"case $* in
            is-*) echo degraded; exit 1 ;;
            *--failed*) echo systemd-networkd-wait-online.service loaded failed ;;
            *ExecStart*) echo "{{ path={waiter} ; argv[]={waiter} ; ignore_errors=no }}" ;;
        esac"#
    );
    node.stub("systemctl", &systemctl);
    for (network, is_failed) in [("exit 1", true), ("exit 0", false)] {
        node.stub(waiter, network);
        let page = node.sh("/usr/lib/imgbuild/report");
        assert_eq!(page.contains("units have failed"), is_failed, "{page}");
        assert_eq!(node.call("running", "").contains("wait-online"), is_failed);
    }
}

#[test]
fn report_warns_in_the_journal_of_certificates_that_expire() {
    let node = node();
    node.stub("sleep", "kill $PPID");
    node.stub("systemctl", "echo running");
    for (seconds, expected) in [(-60, "have expired"), (3 * 86400 + 600, "expire in 3 days")] {
        let journal = node.sh(&format!(
            "echo $(($(date +%s) + {seconds})) >/usr/lib/imgbuild/certificates-until
            /usr/lib/imgbuild/report 2>&1"
        ));
        let warning = format!("<4>the certificates of a {expected}: imgbuild status shows how");
        assert_says(&journal, &[&warning]);
    }
}

#[test]
fn boot_report_is_written_once_in_each_boot() {
    let node = node();
    node.stub("systemctl", "echo running");
    node.stub("sleep", "kill $PPID");
    node.sh("sed -i 's/-ge 125/-ge 0/' /usr/lib/imgbuild/last-boot; /usr/lib/imgbuild/report");
    let first = node.boot_file("last-boot.txt");
    assert_says(&first, &["\nKernel: ", "etcd is not healthy", "cluster c"]);

    node.stub("uname", "echo second");
    node.sh("/usr/lib/imgbuild/report");
    assert_eq!(node.boot_file("last-boot.txt"), first);
    node.sh("rm /run/imgbuild/last-boot; /usr/lib/imgbuild/report");
    let second = node.boot_file("last-boot.txt");
    assert!(second.contains("Kernel: second") && second.len() == first.len());
}

#[test]
fn emergency_outlives_failing_queries() {
    let node = node();
    node.stub("systemctl", "exit 1");
    let page = node.sh("/usr/lib/imgbuild/emergency; cat /run/imgbuild/page");
    for text in [page, node.boot_file("boot-error.txt")] {
        assert_says(&text, &["emergency mode", "cannot list the failed units"]);
    }
}
