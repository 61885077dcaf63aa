//! The CA certificate in etcd's memory, and clocks that are wrong, on containers.

use crate::support::fixtures::inputs::{
    assert_says, files_below, first_nodes, keep_few_modules, recipe_copy, replace_in,
};
use crate::support::fixtures::old_lock::{DAY, day, set_epoch};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::servers::debian_archive::now;
use crate::support::{build, imgbuild, must, must_fail, repository, run, scratch};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

struct Cluster {
    nodes: Containers,
    names: &'static [&'static str],
    recipe: PathBuf,
    _dir: tempfile::TempDir,
}

impl Cluster {
    /// Starts members with this `[pki]`. `edit_lock` runs once the shared layers are built.
    fn start(count: usize, pki: &str, edit_lock: impl FnOnce(&Path)) -> Self {
        let dir = scratch();
        let recipe = recipe_copy(dir.path(), "vm-3node");
        let text = fs_err::read_to_string(&recipe).unwrap();
        fs_err::write(
            &recipe,
            format!("{}[pki]\n{pki}", first_nodes(&text, count)),
        )
        .unwrap();
        keep_few_modules(&recipe);
        let name = recipe.to_str().unwrap();
        must(
            imgbuild()
                .args(["build", name, "--format", "layers", "--out"])
                .arg(dir.path().join("layers")),
        );
        edit_lock(&recipe.with_extension("lock"));
        let out = build(name, &dir.path().join("out"));
        let names = &NODES[..count];
        Self {
            nodes: Containers::start(&recipe, &out, "10.40.0.1/24", names),
            names,
            recipe,
            _dir: dir,
        }
    }

    #[track_caller]
    fn on_all(&self, script: &str) -> Vec<String> {
        let on_node = |name: &&str| must(&mut self.nodes.shell(name, script));
        self.names.iter().map(on_node).collect()
    }

    fn read_lock(&self) -> String {
        fs_err::read_to_string(self.recipe.with_extension("lock")).unwrap()
    }

    /// Returns an ID of each running etcd.
    fn list_starts(&self) -> Vec<String> {
        self.on_all("systemctl show --value --property=InvocationID etcd")
    }

    fn await_write(&self) {
        eventually("a write", || {
            output(&mut self.nodes.shell(NODES[0], "etcdctl put key value"))
        });
    }

    fn use_released_agent(&self) {
        let released = repository().join("tests/released/v0.6.0/node");
        let parts = files_below(&released.join("agent.d"));
        for file in parts.into_iter().chain([released.join("agent")]) {
            let path = file.strip_prefix(&released).unwrap().display();
            for name in self.names {
                let mut copy = self
                    .nodes
                    .shell(name, &format!("cat >/usr/lib/imgbuild/{path}"));
                copy.stdin(fs_err::File::open(&file).unwrap().into_file());
                assert!(copy.status().unwrap().success());
            }
        }
    }

    /// Removes the lines from the generations' lists that 0.6.0 did not write.
    fn remove_records(&self) {
        self.on_all(
            r#"cd /run/initramfs/boot/generations
            mount -o remount,rw /run/initramfs/boot
            for list in [0-9]*; do
                while read -r line; do
                    case $line in loaded-ca* | end*) ;; *) echo "$line" ;; esac
                done <$list >/tmp/list
                sum=$(sha256sum </tmp/list)
                echo "end ${sum%% *}" | cat /tmp/list - >$list
            done
            rm /tmp/list"#,
        );
    }

    /// Leaves the members as a renewal by 0.6.0 did: with new files, and the former CA in memory.
    fn renew_without_restart(&self) {
        let starts = self.list_starts();
        self.on_all(
            r#"printf '#!/bin/sh\n[ "$*" = "stop etcd.service" ] || exec /usr/bin/systemctl "$@"\n' >/usr/sbin/systemctl
            chmod 755 /usr/sbin/systemctl"#,
        );
        must(&mut self.nodes.imgbuild("renew --yes"));
        self.on_all("rm /usr/sbin/systemctl");
        self.remove_records();
        assert_eq!(self.list_starts(), starts);
    }

    /// Returns a command line of imgbuild for a machine whose clock is wrong by `offset`.
    fn imgbuild_at(&self, offset: &str, line: &str) -> Command {
        let mut faked = self.nodes.project_command("faketime");
        faked.args(["-m", "--exclude-monotonic", "-f", offset]);
        // The library that shortens pauses would displace faketime's.
        let plain = self.nodes.imgbuild_in_real_time(line);
        faked.args(plain.get_args().skip_while(|word| *word != "--").skip(1));
        faked
    }

    /// Returns the error.
    #[track_caller]
    fn fail_to_renew_at(&self, offset: &str) -> String {
        let lock = self.read_lock();
        let error = must_fail(&mut self.imgbuild_at(offset, "renew --yes"), 9);
        assert_eq!(self.read_lock(), lock);
        error
    }

    /// Returns the output of `status`, which must not suggest a restore, and whether it has succeeded.
    fn status(&self) -> (String, bool) {
        let output = run(&mut self.nodes.imgbuild("status"));
        let printed = String::from_utf8(output.stdout).unwrap();
        assert!(!printed.contains("imgbuild restore"), "{printed}");
        // Long lines are wrapped.
        (
            Vec::from_iter(printed.split_whitespace()).join(" "),
            output.status.success(),
        )
    }

    #[track_caller]
    fn assert_no_finding(&self) {
        let (printed, is_healthy) = self.status();
        assert!(
            is_healthy && !printed.contains("CA certificate"),
            "{printed}"
        );
    }

    /// Returns the words with which `status` names a renewal as the cure.
    fn cure(&self, flags: &str) -> String {
        format!("`imgbuild renew {}{flags}`", self.recipe.display())
    }
}

#[test]
fn etcd_restarts_only_if_its_ca_ends_before_the_new_certificates() {
    let start = now();
    let days_ago = |days: u64| (start - days * DAY).to_string();
    let cluster = Cluster::start(1, "ca_days = 100\nleaf_days = 60\n", |lock| {
        set_epoch(lock, start - 51 * DAY);
        let mut renew = imgbuild();
        renew
            .args(["lock", "--renew"])
            .arg(lock.with_extension("toml"));
        must(renew.env("SOURCE_DATE_EPOCH", days_ago(50)));
    });
    let nodes = &cluster.nodes;
    cluster.await_write();
    nodes.wait_healthy();
    cluster.use_released_agent();
    let starts = cluster.list_starts();

    // The loaded CA lasts for 50 more days. The lock soon forgets when it was issued.
    for (days, has_records) in [(40, false), (30, false), (20, true), (15, true)] {
        must(
            nodes
                .imgbuild("renew")
                .env("SOURCE_DATE_EPOCH", days_ago(days)),
        );
        if !has_records {
            cluster.remove_records();
        }
        cluster.assert_no_finding();
    }
    assert_eq!(cluster.list_starts(), starts);

    let (lock, end) = (cluster.read_lock(), day(start + 50 * DAY));
    let refusal = output(&mut nodes.imgbuild("renew")).unwrap_err();
    assert_says(&refusal, &[&end, "pass --yes"]);
    assert_eq!(cluster.read_lock(), lock);

    cluster.renew_without_restart();
    assert_says(
        &cluster.status().0,
        &["CA certificate", &end, &cluster.cure(" --yes")],
    );
    must(&mut nodes.imgbuild("deploy --yes"));
    let restarted = cluster.list_starts();
    assert_ne!(restarted, starts);
    cluster.assert_no_finding();
    must(&mut nodes.imgbuild("deploy"));
    must(&mut nodes.imgbuild("renew"));
    assert_eq!(cluster.list_starts(), restarted);

    // A rollback loads the CA that its certificates came with.
    must(&mut nodes.imgbuild("deploy --rollback --yes --discard-data-in-ram"));
    let rebooted = cluster.list_starts();
    must(&mut nodes.imgbuild("renew"));
    assert_eq!(cluster.list_starts(), rebooted);
    cluster.assert_no_finding();
}

#[test]
fn deploy_repairs_members_whose_loaded_ca_has_expired() {
    /// Seconds for a boot and a renewal on a busy host.
    const TIME_LEFT: u64 = 420;
    let short = "ca_days = 1\nleaf_days = 1\n";
    let mut end = 0;
    let cluster = Cluster::start(2, short, |lock| {
        end = now() + TIME_LEFT;
        set_epoch(lock, end - DAY);
    });
    cluster.await_write();
    cluster.use_released_agent();
    replace_in(&cluster.recipe, short, "");
    cluster.renew_without_restart();
    assert_says(&cluster.status().0, &["CA certificate", "imgbuild renew"]);

    std::thread::sleep(Duration::from_secs((end + 2).saturating_sub(now())));
    output(&mut cluster.nodes.shell(NODES[0], "etcdctl get key")).unwrap_err();
    let (printed, is_healthy) = cluster.status();
    assert!(!is_healthy);
    assert_says(
        &printed,
        &["CA certificate", "etcd-0, etcd-1", &cluster.cure("")],
    );

    must(&mut cluster.nodes.imgbuild("deploy"));
    for value in cluster.on_all("etcdctl get key --print-value-only") {
        assert_eq!(value.trim(), "value");
    }
    cluster.assert_no_finding();
}

#[test]
fn renew_repairs_a_cluster_from_the_future() {
    let epoch = now() + 30 * DAY;
    let cluster = Cluster::start(3, "", |lock| set_epoch(lock, epoch));
    let finding = format!(
        "not valid before {} ({})",
        day(epoch - DAY),
        NODES.join(", ")
    );
    let printed = eventually(&finding, || {
        let (printed, _) = cluster.status();
        if printed.contains(&finding) {
            Ok(printed)
        } else {
            Err(printed)
        }
    });
    assert_says(&printed, &[&cluster.cure("")]);
    must_fail(&mut cluster.nodes.imgbuild("deploy"), 4);

    must(&mut cluster.nodes.imgbuild("renew"));
    cluster.on_all("etcdctl put key value");
    cluster.nodes.wait_healthy();
    cluster.assert_no_finding();

    // The guard against older locks works again, in both directions.
    let (lock, renewed) = (cluster.recipe.with_extension("lock"), cluster.read_lock());
    set_epoch(&lock, now() - 2 * DAY);
    assert_says(
        &must_fail(&mut cluster.nodes.imgbuild("deploy"), 4),
        &["older than"],
    );
    fs_err::write(&lock, renewed).unwrap();
    set_epoch(&lock, now());
    must(&mut cluster.nodes.imgbuild("deploy"));
}

#[test]
fn clock_of_a_time_server_is_left_alone() {
    let cluster = Cluster::start(1, "", |lock| set_epoch(lock, now() - 10 * DAY));
    cluster.await_write();
    // A container cannot set its clock.
    cluster.on_all(
        r#"printf '#!/bin/sh\n[ "$1" = -s ] || exec /usr/bin/date "$@"\necho "$2" >/run/clock; exit 1\n' >/usr/sbin/date
        chmod 755 /usr/sbin/date"#,
    );
    let error = cluster.fail_to_renew_at("+365d");
    assert_says(&error, &["setting the clock of etcd-0 forward by 36"]);
    cluster.on_all("rm /run/clock");
    assert_says(
        &cluster.fail_to_renew_at("-4000d"),
        &["already expired on etcd-0"],
    );

    let marker = "/run/systemd/timesync/synchronized";
    cluster.on_all(&format!("install -D /dev/null {marker}"));
    let refusal = [
        "etcd-0: a time server has set its clock",
        "this machine's clock",
    ];
    for offset in ["+365d", "-365d"] {
        assert_says(&cluster.fail_to_renew_at(offset), &refusal);
    }

    cluster.use_released_agent();
    cluster.on_all(&format!(
        "rm {marker}; systemd-run --service-type=oneshot --unit=chrony echo Selected source 10.40.0.1; journalctl --sync"
    ));
    assert_says(&cluster.fail_to_renew_at("+365d"), &refusal);
    // The node's time server may be the one that is wrong.
    must(&mut cluster.imgbuild_at("-365d", "renew --yes --ignore-unhealthy etcd-0"));
    cluster.on_all("test ! -e /run/clock; etcdctl put key value");
}
