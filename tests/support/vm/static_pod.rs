//! The single-node walkthrough in docs/recipes.md that runs etcd as a static pod.

use crate::support::vm::console::Console;
use crate::support::vm::walkthrough::Walkthrough;

pub const POD: Walkthrough = Walkthrough {
    recipe: "static-pod",
    nodes: &[("k8s-tutorial", "10.0.2.15")],
    programs: "/usr/local/bin",
    endpoint: "https://127.0.0.1:2379",
    files: [
        "/etc/kubernetes/pki/etcd/ca.crt",
        "/etc/kubernetes/pki/etcd/healthcheck-client.crt",
        "/etc/kubernetes/pki/etcd/healthcheck-client.key",
    ],
};

/// Asserts that the pod is running correctly and passes the walkthrough's checks.
pub fn check_pod(console: &mut Console) {
    let listed = console.run("podman ps --format '{{.Names}} {{.Image}} {{.State}}'");
    let etcd = "etcd-etcd localhost/etcd:3.6.18 running";
    assert!(listed.lines().any(|line| line == etcd), "{listed}");

    let [ca, cert, key] = POD.files;
    let asked = format!("curl --silent --show-error --max-time 240 --cacert {ca}");
    let address = "https://localhost:2379/health";
    let health = console.run(&format!("{asked} --cert {cert} --key {key} {address}"));
    assert!(health.contains("\"health\":\"true\""), "{health}");
    // Requests without a certificate are rejected.
    console.run(&format!("! {asked} {address} 2>/dev/null"));

    // The process runs as etcd and cannot gain privileges.
    let status = console.run(
        "pid=$(podman inspect --format '{{.State.Pid}}' etcd-etcd) && stat -c %U /proc/$pid \
         && cat /proc/$pid/status",
    );
    let mut lines = status.lines().map(|line| line.replace('\t', " "));
    assert_eq!(lines.next().as_deref(), Some("etcd"));
    let lines: Vec<String> = lines.collect();
    for line in ["CapEff: 0000000000000000", "NoNewPrivs: 1", "Seccomp: 2"] {
        assert!(lines.iter().any(|found| found == line), "{status}");
    }
}
