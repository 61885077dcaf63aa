//! Changes, renews and restores a node with its own systemd, with interruptions.

use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::nodes::first_year::{Year, done};
use crate::support::nodes::small_members::SmallMembers;
use crate::support::program::paused::Halted;
use crate::support::vm::live_changes;
use crate::support::{must, must_fail, tool};
use std::process::Command;

const NODE: &str = "etcd-0";
const ADDRESS: &str = "10.40.0.10";

/// Prints a checksum of the files that [`live_changes::assert_applied`] changes.
const FILES: &str = "set -- /etc/app/* /etc/systemd/system/worker* /etc/systemd/system/*/worker*; \
                     { stat -c '%N %f %u %g' $@; cat $@; } | md5sum";

struct Owner(SmallMembers);

impl Owner {
    /// Returns a line of the guide as a command, with its real pauses.
    fn command(&self, line: &str) -> Command {
        let (recipe, out) = (&self.0.recipe, self.0.nodes.admin().with_file_name(""));
        let guide = Year::new(recipe, &out).command(line);
        let mut command = self.0.nodes.project_command(guide.get_program());
        command.args(guide.get_args());
        command
    }

    fn deploy(&self) -> Command {
        self.command("imgbuild deploy vm-3node")
    }

    #[track_caller]
    fn sh(&self, script: &str) -> String {
        self.0.sh(NODE, script)
    }

    #[track_caller]
    fn sh_on_host(&self, script: &str) -> String {
        let mut bash = self.0.nodes.command("bash");
        bash.current_dir(self.0.nodes.admin());
        must(bash.args(["-o", "pipefail", "-c", script]))
    }

    fn read_etcd_pid(&self) -> String {
        self.sh("systemctl show --property=MainPID,InvocationID etcd")
    }

    fn read_served_expiry(&self) -> String {
        let connect = format!("openssl s_client -connect {ADDRESS}:2379 </dev/null 2>/dev/null");
        self.sh_on_host(&format!("({connect} || :) | openssl x509 -noout -enddate"))
    }

    fn read_host_key(&self) -> String {
        self.sh_on_host(&format!(
            "ssh-keyscan -T 120 -t ed25519 {ADDRESS} | grep -o 'AAAA.*'"
        ))
    }

    fn get(&self, key: &str) -> String {
        self.sh(&format!(
            "PATIENT_ETCDCTL=yes etcdctl get --print-value-only {key}"
        ))
    }
}

#[test]
fn data_survives_live_changes_renewals_and_a_restore() {
    let owner = Owner(SmallMembers::start_with(1, |recipe| {
        let text = fs_err::read_to_string(recipe).unwrap();
        fs_err::write(recipe, text + live_changes::SERVICES).unwrap();
    }));
    owner.sh("PATIENT_ETCDCTL=yes etcdctl put kept 'through everything'");
    change_files_and_roll_back_a_crash_loop(&owner);
    renew_without_restarts(&owner);
    interrupt_a_change_of_etcd(&owner);
    must(
        owner
            .command("imgbuild defrag vm-3node --compact")
            .arg("--yes"),
    );
    restore_encrypted_snapshot(&owner);
    assert_eq!(owner.get("kept"), "through everything\n");
}

fn change_files_and_roll_back_a_crash_loop(owner: &Owner) {
    const CRASH: &str = "echo unknown setting >&2; exit 1";
    let recipe = &owner.0.recipe;
    live_changes::assert_applied(recipe, &mut owner.deploy(), |script| owner.sh(script));
    let files = owner.sh(FILES);

    replace_in(recipe, "echo line-2", CRASH);
    let error = must_fail(owner.deploy().args(["--rollback-after", "90"]), 9);
    assert_says(&error, &["rolled back", "app.service", "unknown setting"]);
    replace_in(recipe, CRASH, "echo line-2");
    owner.0.nodes.wait_healthy();
    // The reboot has found the files as the live change had written them.
    assert_eq!(owner.sh(FILES), files);
}

fn renew_without_restarts(owner: &Owner) {
    let (etcd, expiry) = (owner.read_etcd_pid(), owner.read_served_expiry());
    let node = done(&mut owner.command("imgbuild renew vm-3node"));
    assert_eq!(node["effect"], "certificates");
    assert!(node["size"].as_u64().unwrap() <= 64 << 10, "{node}");
    assert_ne!(owner.read_served_expiry(), expiry);
    assert_eq!(done(&mut owner.deploy())["effect"], "nothing");

    let host_key = owner.read_host_key();
    let node = done(owner.command("imgbuild renew vm-3node").arg("--keys"));
    assert_eq!(node["effect"], "certificates");
    assert_ne!(owner.read_host_key(), host_key);
    assert_eq!(owner.read_etcd_pid(), etcd);
}

/// Sends Ctrl-C just as the node gets its new files, then kills a deploy while a second one is attempted.
fn interrupt_a_change_of_etcd(owner: &Owner) {
    const BEGINS: &str = "restarting etcd on etcd-0";
    replace_in(&owner.0.recipe, "[etcd]\n", "[etcd]\nquota = '100M'\n");
    let output = Halted::when(owner.deploy().arg("--yes"), BEGINS, 300).end("INT");
    let on_trial = "interrupted: etcd-0 is running its new generation on trial";
    assert_says(&output, &[on_trial, "To resume: `"]);

    let halted = Halted::when(owner.deploy().arg("--yes"), BEGINS, 0);
    let error = must_fail(owner.deploy().arg("--yes"), 9);
    assert_says(&error, &["another imgbuild process is changing this node"]);
    halted.end("KILL");
    let resumed = done(owner.deploy().arg("--yes"));
    assert_ne!(resumed["effect"], "nothing", "{resumed}");

    let curl = "curl --noproxy '*' --cacert ca.crt --cert client.crt --key client.key";
    let metrics = owner.sh_on_host(&format!("{curl} https://{ADDRESS}:2379/metrics"));
    assert_says(
        &metrics,
        &["\netcd_server_quota_backend_bytes 1.048576e+08\n"],
    );
    assert_eq!(done(&mut owner.deploy())["effect"], "nothing");
}

fn restore_encrypted_snapshot(owner: &Owner) {
    let key_file = owner.0.recipe.with_file_name("snapshots.key");
    let key_file = key_file.to_str().unwrap();
    tool("age-keygen", &["-o", key_file]);
    let key = tool("age-keygen", &["-y", key_file]);
    let mut snapshot = owner.command("imgbuild snapshot vm-3node first-day.db");
    must(snapshot.args(["--recipient", key.trim()]));
    owner.sh("PATIENT_ETCDCTL=yes etcdctl put later lost");

    let mut restore = owner.command("imgbuild restore vm-3node first-day.db --confirm vm-3node");
    assert_says(&must_fail(&mut restore, 2), &["--identity FILE"]);
    must(restore.args(["--identity", key_file]));
    owner.0.nodes.wait_healthy();
    assert_eq!(owner.get("later"), "");
}
