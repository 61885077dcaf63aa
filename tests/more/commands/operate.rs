//! Monitoring and maintenance of running clusters, using real members on loopback with the
//! certificates that their images would contain.

use crate::support::deadline::Deadline;
use crate::support::nodes::loopback::{Cluster, QUOTA};
use crate::support::program::json_output::message;
use crate::support::servers::port::free_port;
use crate::support::{etcd_binaries, imgbuild, must, must_fail, run};
use imgbuild_base::Events;
use imgbuild_operate::maintenance_lock::MaintenanceLock;
use serde_json::Value;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use yaml_rust2::YamlLoader;

impl Cluster {
    /// Asserts that Prometheus accepts the admin bundle's configuration unmodified and scrapes all
    /// members.
    #[track_caller]
    fn assert_prometheus_scrapes_members(&self) {
        let dir = self.dir.path().join("admin/prometheus");
        let mut file = dir.join("prometheus.yml");
        must(
            Command::new("promtool")
                .args(["check", "config"])
                .arg(&file),
        );
        must(
            Command::new("promtool")
                .args(["check", "rules"])
                .arg(dir.join("alerts.yml")),
        );
        let mut text = fs_err::read_to_string(&file).unwrap();
        for (member, address) in self.members.iter().zip(["10", "11", "12"]) {
            let asked = format!("10.40.0.{address}:2379");
            assert!(text.contains(&asked), "{text}");
            text = text.replace(&asked, &format!("127.0.0.1:{}", member.client));
        }
        file = dir.join("here.yml");
        fs_err::write(&file, text.replace("30s", "1s")).unwrap();
        let port = free_port();
        let mut prometheus = Command::new("prometheus");
        prometheus.arg(format!("--config.file={}", file.display()));
        prometheus.arg(format!("--web.listen-address=127.0.0.1:{port}"));
        let data = self.dir.path().join("prometheus");
        prometheus.arg(format!("--storage.tsdb.path={}", data.display()));
        let prometheus = prometheus.stdout(Stdio::null()).stderr(Stdio::null());
        let mut prometheus = prometheus.spawn().unwrap();
        let ask = format!("http://127.0.0.1:{port}/api/v1/query?query=sum(up)");
        let deadline = Deadline::after_secs(60);
        let seen = std::iter::repeat_with(|| {
            std::thread::sleep(Duration::from_millis(500));
            let mut curl = Command::new("curl");
            curl.args(["--silent", "--max-time", "5", "--noproxy", "*"]);
            curl.args(["--globoff", &ask]);
            String::from_utf8(run(&mut curl).stdout).unwrap()
        });
        let all = seen
            .take_while(|_| !deadline.has_passed())
            .any(|answer| answer.contains(r#","3"]"#));
        prometheus.kill().unwrap();
        prometheus.wait().unwrap();
        assert!(all, "Prometheus does not see three members");
    }

    /// Asserts that `imgbuild etcdctl` works without the caller supplying addresses or
    /// certificates.
    #[track_caller]
    fn assert_etcdctl_works(&self) {
        let first = format!("https://127.0.0.1:{}", self.members[0].client);
        let etcdctl = |words: &[&str]| {
            let mut command = imgbuild();
            command.args(["etcdctl", "--endpoints", &first]);
            command.arg(&self.recipe).args(words);
            command.env("SOURCE_DATE_EPOCH", self.epoch.to_string());
            command.env("PATH", "/nowhere");
            command
        };
        let members = must(&mut etcdctl(&["member", "list", "--write-out=json"]));
        let members: Value = serde_json::from_str(&members).unwrap();
        assert_eq!(members["members"].as_array().unwrap().len(), 3);
        let error = must_fail(&mut etcdctl(&["nonsense"]), 9);
        assert!(error.contains("unknown command \"nonsense\""), "{error}");
    }

    /// Asserts that etcd accepts the API server's credentials, read from the paths in the kubeadm
    /// configuration.
    #[track_caller]
    fn serves_kubernetes(&self) {
        let dir = self.dir.path().join("admin/kubeadm");
        let text = fs_err::read_to_string(dir.join("kubeadm.yaml")).unwrap();
        let configuration = &YamlLoader::load_from_str(&text).unwrap()[0];
        assert_eq!(configuration["kind"].as_str(), Some("ClusterConfiguration"));
        let external = &configuration["etcd"]["external"];
        let endpoints = external["endpoints"].as_vec().unwrap();
        assert_eq!(endpoints[2].as_str(), Some("https://10.40.0.12:2379"));
        let file = |key: &str| {
            let path = external[key].as_str().unwrap();
            let copied = path.strip_prefix("/etc/kubernetes/").unwrap();
            dir.join(copied).display().to_string()
        };
        let mut ctl = Command::new(etcd_binaries().join("etcdctl"));
        ctl.arg(format!(
            "--endpoints=https://127.0.0.1:{}",
            self.members[1].client
        ));
        ctl.args(["--cacert", &file("caFile"), "--cert", &file("certFile")]);
        must(ctl.args(["--key", &file("keyFile"), "put", "/registry/a", "b"]));
    }

    /// Asserts that the maintenance lock works on a full database, since the commands that free
    /// space need it too.
    #[track_caller]
    fn assert_lock_works_when_full(&self) {
        let (client, places) = self.connect();
        let take = |who| MaintenanceLock::acquire(&client, &places, who, &Events::none());
        let turn = take("one").unwrap();
        let refused = take("another").unwrap_err();
        assert_eq!(refused.to_string(), "one is changing this cluster");
        drop(turn);
        let begun = Instant::now();
        drop(take("another").unwrap());
        assert!(begun.elapsed() < Duration::from_secs(15));
        // A killed process leaves a stale lock. Nothing remains once that has been taken over and
        // released.
        let role = "imgbuild/updates/turn";
        must(&mut self.ctl(&["role", "add", role]));
        drop(take("another").unwrap());
        assert_eq!(must(&mut self.ctl(&["role", "list"])), "");
    }

    /// When etcd cannot determine which member is corrupt, it raises an alarm for member 0. Asserts
    /// that this alarm is kept, since there is no way to tell that it is resolved.
    #[track_caller]
    fn assert_keeps_alarm_for_member_zero(&self) {
        let file = |name: &str| self.dir.path().join("admin").join(name);
        let leader = self.members[0].client;
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", "--cacert"]);
        curl.arg(file("ca.crt"))
            .arg("--cert")
            .arg(file("client.crt"));
        curl.arg("--key").arg(file("client.key"));
        let alarm = r#"{"action": "ACTIVATE", "memberID": "0", "alarm": "CORRUPT"}"#;
        curl.args(["--data", alarm]);
        must(curl.arg(format!("https://127.0.0.1:{leader}/v3/maintenance/alarm")));
        must(&mut self.imgbuild(&["defrag"], 3));
        let (status, well) = self.status(3);
        let alarms = status["alarms"].as_array().unwrap();
        let is_it = |alarm: &Value| alarm["kind"] == "CORRUPT" && alarm["node"] == "unknown";
        assert!(!well && alarms.iter().any(is_it), "{status:#}");
        assert!(
            to_do(&status).contains("cannot determine which copy is wrong"),
            "{status:#}"
        );
        let file = self.dir.path().join("of one.db");
        must(&mut self.imgbuild(&["snapshot", file.to_str().unwrap()], 1));
        must(&mut self.ctl(&["alarm", "disarm"]));
    }

    /// Asserts that Ansible parses the inventory and would find the nodes' host keys.
    #[track_caller]
    fn assert_ansible_reads_inventory(&self) {
        let file = self.dir.path().join("admin/inventory.yml");
        let mut inventory = Command::new("ansible-inventory");
        let printed = must(inventory.arg("-i").arg(file).args(["--host", "etcd-1"]));
        let host: Value = serde_json::from_str(&printed).unwrap();
        assert_eq!(host["ansible_host"], "10.40.0.11");
        let options = host["ansible_ssh_common_args"].as_str().unwrap();
        assert!(options.contains("HostKeyAlias="), "{options}");
    }
}

/// Returns the findings and remedies of all to-do items as one string.
fn to_do(status: &Value) -> String {
    status["to_do"].to_string()
}

fn utl(words: &[&str], file: &Path) -> Command {
    let mut utl = Command::new(etcd_binaries().join("etcdutl"));
    utl.args(words).arg(file);
    utl
}

#[test]
fn git_ignores_a_plain_snapshot() {
    let cluster = Cluster::start();
    let git = |args: &[&str]| must(Command::new("git").current_dir(&cluster.dir).args(args));
    git(&["init", "-q"]);
    cluster.wait(3, |status| status["may_fail"] == 1);
    let file = cluster.dir.path().join("data.db");
    must(&mut cluster.imgbuild(&["snapshot", file.to_str().unwrap()], 3));
    git(&["check-ignore", "-q", "data.db"]);
}

#[test]
fn monitors_snapshots_and_defragments_a_cluster() {
    let mut cluster = Cluster::start();
    let (status, _) = cluster.wait(3, |status| status["may_fail"] == 1);
    let (_, well) = cluster.status(3);
    assert!(well, "{status:#}");
    for member in status["members"].as_array().unwrap() {
        let until = member["answer"]["certificate_until"].as_u64().unwrap();
        assert!(
            until.abs_diff(cluster.epoch + 3650 * 86_400) < 2 * 86_400,
            "{member}"
        );
        assert_eq!(member["answer"]["quota"], QUOTA);
        let ahead = member["answer"]["clock_ahead"].as_i64().unwrap();
        assert!(ahead.abs() <= 5, "{member}");
    }
    let shown = must(&mut cluster.imgbuild(&["status"], 3));
    assert!(
        shown.contains("tolerates the failure of 1 more of 3 members"),
        "{shown}"
    );

    cluster.assert_prometheus_scrapes_members();
    cluster.assert_etcdctl_works();
    cluster.assert_ansible_reads_inventory();

    // Take a snapshot and verify it with etcdutl.
    must(&mut cluster.ctl(&["put", "before", "it"]));
    let file = cluster.dir.path().join("data.db");
    let path = file.to_str().unwrap();
    let saved = must(&mut cluster.imgbuild(&["snapshot", path, "--json"], 3));
    let saved = message(&saved);
    assert_eq!(saved["data"]["revision"], 2);
    let judged = must(&mut utl(&["snapshot", "status", "--write-out=json"], &file));
    let judged: Value = serde_json::from_str(&judged).unwrap();
    assert_eq!(judged["revision"], 2, "{judged}");
    let restored = cluster.dir.path().join("restored");
    let to = format!("--data-dir={}", restored.display());
    must(&mut utl(&["snapshot", "restore", &to], &file));
    let mode =
        std::os::unix::fs::PermissionsExt::mode(&fs_err::metadata(&file).unwrap().permissions());
    assert_eq!(mode & 0o777, 0o600);
    // Take an encrypted snapshot.
    let (key, sealed) = (
        cluster.dir.path().join("key"),
        cluster.dir.path().join("sealed"),
    );
    must(Command::new("age-keygen").arg("-o").arg(&key));
    let public = must(Command::new("age-keygen").arg("-y").arg(&key));
    let words = [
        "snapshot",
        sealed.to_str().unwrap(),
        "--recipient",
        public.trim(),
    ];
    must(&mut cluster.imgbuild(&words, 3));
    let plain = cluster.dir.path().join("plain.db");
    let mut age = Command::new("age");
    age.args(["--decrypt", "--output"])
        .arg(&plain)
        .arg("--identity");
    must(age.arg(&key).arg(&sealed));
    must(&mut utl(&["snapshot", "status"], &plain));
    let error = must_fail(&mut cluster.imgbuild(&["snapshot", path], 3), 7);
    assert!(error.contains("already exists"), "{error}");

    // Fill the database. Removing the cause also clears the alarm.
    let large = "x".repeat(100_000);
    let full = (0..400).any(|at| {
        let key = format!("large/{at}");
        !run(&mut cluster.ctl(&["put", &key, &large]))
            .status
            .success()
    });
    assert!(full, "the quota was never reached");
    let (status, well) = cluster.wait(3, |status| status["alarms"] != Value::Array(Vec::new()));
    assert!(
        !well && status["alarms"][0]["kind"] == "NOSPACE",
        "{status:#}"
    );
    assert!(
        to_do(&status).contains("has reached its quota"),
        "{status:#}"
    );
    cluster.assert_lock_works_when_full();
    must(&mut cluster.ctl(&["del", "--prefix", "large/"]));
    let leader = status["leader"].as_str().unwrap().to_owned();
    let done = must(&mut cluster.imgbuild(&["defrag", "--compact", "--json"], 3));
    let done = message(&done);
    let members = done["data"]["members"].as_array().unwrap();
    assert_eq!(members.len(), 3);
    assert_eq!(members[2]["node"], *leader, "the leader comes last");
    for member in members {
        let [before, after] = ["before", "after"].map(|key| member[key].as_u64().unwrap());
        assert!(after < 1 << 20 && before > 8 << 20, "{member}");
    }
    must(&mut cluster.ctl(&["put", "after", "it"]));
    let (status, well) = cluster.status(3);
    assert!(well && status["leader"] != *leader, "{status:#}");

    cluster.serves_kubernetes();
    cluster.assert_keeps_alarm_for_member_zero();

    // A learner doesn't count towards fault tolerance.
    let peer = format!("--peer-urls=https://127.0.0.1:{}", cluster.members[3].peer);
    must(&mut cluster.ctl(&["member", "add", "more", "--learner", &peer]));
    cluster.boot(3, "existing", 4);
    let (status, well) = cluster.wait(4, |status| status["members"][3]["state"] == "learner");
    assert!(well && status["may_fail"] == 1, "{status:#}");
    assert!(to_do(&status).contains("member promote"), "{status:#}");

    // With one member dead, the others keep running and none of them is taken out of service.
    cluster.members[0].kill();
    let dead = cluster.members[0].name.clone();
    let (status, well) = cluster.wait(4, |status| status["may_fail"] == 0);
    assert!(!well, "{status:#}");
    assert!(
        to_do(&status).contains(&format!("{dead} does not respond")),
        "{status:#}"
    );
    let error = must_fail(&mut cluster.imgbuild(&["defrag"], 4), 9);
    assert!(error.contains("--yes"), "{error}");

    // With a second one dead, a snapshot can still be taken.
    cluster.members[1].kill();
    let (status, _) = cluster.wait(4, |status| status["may_fail"].is_null());
    assert!(to_do(&status).contains("no quorum"), "{status:#}");
    let last = cluster.dir.path().join("last.db");
    let output = run(&mut cluster.imgbuild(&["snapshot", last.to_str().unwrap()], 4));
    let printed = String::from_utf8(output.stderr).unwrap();
    assert!(
        output.status.success() && printed.contains("last writes may be missing"),
        "{printed}"
    );
    must(&mut utl(&["snapshot", "status"], &last));
}
