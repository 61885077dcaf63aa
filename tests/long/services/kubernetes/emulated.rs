//! The first boot in QEMU, on Debian's kernel and with cgroup controllers.

use super::build::{NO_FLAGS, WORKER, add_worker, build, program, recipe_with};
use crate::support::fixtures::inputs::{assert_says, new_ssh_key};
use crate::support::servers::port::free_port;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::qemu::ChangedQemu;
use crate::support::{imgbuild, run, scratch};
use std::assert_matches;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

/// Each of the two needs a processor of the host.
const NODES: [&str; 2] = ["kube-0", WORKER];

/// The limit for each step until pods run, on emulated processors that the nodes share.
const TIMEOUT: Duration = Duration::from_hours(1);
const LATER_TIMEOUT: Duration = Duration::from_mins(10);

/// Emulated nodes miss the default deadlines, and take many minutes to start all controllers.
const SLOW_FLAGS: &str = r#"
flags.apiserver = ["--request-timeout=5m", "--etcd-healthcheck-timeout=1m", "--etcd-readycheck-timeout=1m"]
flags.controller_manager = [
  "--leader-elect-lease-duration=10m", "--leader-elect-renew-deadline=8m", "--leader-elect-retry-period=30s",
  "--controllers=daemonset,nodelifecycle,root-ca-cert-publisher,serviceaccount,serviceaccount-token",
  "--node-monitor-grace-period=10m", "--node-startup-grace-period=10m",
]
flags.scheduler = ["--leader-elect-lease-duration=10m", "--leader-elect-renew-deadline=8m", "--leader-elect-retry-period=30s"]
flags.kubelet = ["--runtime-request-timeout=10m"]
flags.proxy = []
flags.drain = []
"#;

const DAEMON_SET: &str = "
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: sleeper}
spec:
  selector: {matchLabels: {app: sleeper}}
  template:
    metadata: {labels: {app: sleeper}}
    spec:
      containers: [{name: sleeper, image: 'localhost/pause:1', imagePullPolicy: Never}]
";

/// Access to the first node: ssh, and the API server through a forwarded port.
struct Access {
    cluster: Cluster,
    key: String,
    kubectl: PathBuf,
    port: u16,
    timeout: Duration,
}

impl Access {
    fn ssh(&self) -> Command {
        let port = self.cluster.node(NODES[0]).ssh_port.unwrap().to_string();
        let known = self.cluster.admin().join("ssh_known_hosts");
        let mut ssh = Command::new("ssh");
        ssh.args([
            "-F",
            "none",
            "-p",
            &port,
            "-i",
            &self.key,
            "-oBatchMode=yes",
        ]);
        ssh.args([
            "-oIdentitiesOnly=yes",
            &format!("-oHostKeyAlias={}", NODES[0]),
        ]);
        ssh.arg(format!("-oUserKnownHostsFile={}", known.display()));
        ssh.arg("root@127.0.0.1");
        ssh
    }

    fn shell(&self, script: &str) -> Command {
        let mut ssh = self.ssh();
        ssh.arg(script);
        ssh
    }

    /// Runs kubectl with the kubeconfig in `admin/`.
    fn kubectl(&self, line: &str) -> Command {
        let mut kubectl = Command::new(&self.kubectl);
        kubectl
            .arg("--kubeconfig")
            .arg(self.cluster.admin().join("kubeconfig"));
        kubectl
            .arg("--cache-dir")
            .arg(self.kubectl.with_file_name("cache"));
        kubectl.arg(format!("--server=https://127.0.0.1:{}", self.port));
        kubectl.args(line.split(' '));
        kubectl
    }

    /// Repeats a command until it succeeds with an output that satisfies `holds`.
    #[track_caller]
    fn until(&mut self, mut command: Command, holds: impl Fn(&str) -> bool) -> String {
        let started = Instant::now();
        let mut last_error = String::new();
        loop {
            let output = run(&mut command);
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            if output.status.success() && holds(&text) {
                eprintln!("after {:.0?}: {text}", started.elapsed());
                return text;
            }
            self.cluster.assert_running();
            let error = text + &String::from_utf8_lossy(&output.stderr);
            if error != last_error {
                eprintln!("still waiting after {:.0?}: {error}", started.elapsed());
                last_error = error;
            }
            if started.elapsed() > self.timeout {
                let journal = run(&mut self.shell("journalctl --no-pager -n 200")).stdout;
                panic!(
                    "{command:?}: {output:?}\n{}",
                    String::from_utf8_lossy(&journal)
                );
            }
            std::thread::sleep(Duration::from_secs(10));
        }
    }
}

#[test]
fn nodes_become_ready_and_run_pods() {
    let _turn = boot_slots::cluster(NODES.len());
    let dir = scratch();
    let dir = dir.path();
    let key = new_ssh_key(dir, "key");
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let login = format!("[access]\nssh_keys = [\"{}\"]\n", public.trim());
    let pace = "[etcd]\nheartbeat_ms = 2000\nlog_level = \"error\"\n";
    let changes = [
        ("[image]\n", "[image]\nzstd_level = 1\n"),
        ("[access]\n", &*login),
        ("[etcd]\n", pace),
        (NO_FLAGS, SLOW_FLAGS),
    ];
    let recipe = recipe_with(dir, &changes);
    add_worker(&recipe, 1);
    let out = build(&recipe, &[]);
    let kubectl = program(&out, "kubectl", dir);
    // The API server exits if its start-up hooks take more than a minute.
    let qemu = ChangedQemu::with_counted_time("qemu-system-x86_64");
    let (work, port) = (scratch(), free_port());
    let forward = format!("{port}:kube-0:6443");
    let options = ["--memory", "4096", "--forward", &forward];
    let mut cluster = Cluster::start_by(qemu.imgbuild(), work.path(), &recipe, &out, &options);
    cluster.wait("ssh is forwarded", TIMEOUT.as_secs(), |nodes| {
        nodes
            .get(NODES[0])
            .is_some_and(|node| node.ssh_port.is_some())
    });
    let mut access = Access {
        cluster,
        key,
        kubectl,
        port,
        timeout: TIMEOUT,
    };
    let on_all = |word: &'static str| move |text: &str| text.matches(word).count() == NODES.len();
    let any = |_: &str| true;

    let nodes = access.until(access.kubectl("get nodes --no-headers"), on_all(" Ready "));
    assert_says(&nodes, &[&NODES[..], &["v1.37.3"]].concat());

    let manifest = dir.join("sleeper.yaml");
    fs_err::write(&manifest, DAEMON_SET).unwrap();
    let apply = format!("apply --validate=false --filename {}", manifest.display());
    access.until(access.kubectl(&apply), any);
    access.until(access.kubectl("get pods --no-headers"), on_all(" Running "));
    access.timeout = LATER_TIMEOUT;

    // etcd has the Secret, but not its value.
    let secret = dir.join("secret.yaml");
    let text = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {word: swordfish}}";
    fs_err::write(&secret, format!("---\n{text}")).unwrap();
    let apply = format!("apply --validate=false --filename {}", secret.display());
    access.until(access.kubectl(&apply), any);
    let stored = access.until(
        access.shell("etcdctl --command-timeout=1m get /registry/secrets/default/s"),
        any,
    );
    assert!(stored.contains("k8s:enc:secretbox:v1:") && !stored.contains("swordfish"));

    // The same request succeeds with the API server's certificate, and fails with the kubelet's.
    // It reads no key, because the JSON gateway refuses the certificates of etcd's users.
    let request = |name: &str| {
        format!(
            "cd /etc/kubernetes/pki && curl -fsS --cacert /etc/etcd/pki/etcd/ca.crt --cert {name}.crt \
             --key {name}.key https://127.0.0.1:2379/version 2>&1"
        )
    };
    access.until(access.shell(&request("apiserver-etcd")), |text| {
        text.contains("etcdserver")
    });
    let refused = run(&mut access.shell(&request("kubelet")));
    // TLS ended during or right after the handshake (curl(1), "Exit codes").
    assert_matches!(refused.status.code(), Some(35 | 52 | 55 | 56));

    // The API server reaches the kubelets, a node the pods of another, and kube-proxy a service.
    access.until(access.kubectl("logs daemonset/sleeper"), any);
    let address = "get pods --field-selector=spec.nodeName=worker-0 --output=jsonpath={.items[0].status.podIP}";
    let address = access.until(access.kubectl(address), |text| {
        text.starts_with("10.244.20.")
    });
    let knock = format!("curl -sv --max-time 60 http://{address} 2>&1 | grep 'Connection refused'");
    access.until(access.shell(&knock), any);
    let service = "curl -fsS --max-time 60 --cacert /etc/kubernetes/pki/kubernetes-ca.crt https://10.96.0.1/readyz";
    access.until(access.shell(service), |text| text == "ok");

    // The recipe's checks cover the other components.
    let mut status = imgbuild();
    status.arg("status").arg(&recipe);
    status.arg("--out").arg(&out);
    access.cluster.assert_running();
    access.until(status, any);
}
