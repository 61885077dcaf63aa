//! Nodes that are not etcd members.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{assert_says, reference};
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must_fail, scratch, variant};
use std::time::Duration;

/// Runs one member and the backup node of backup-4node. A deployment that breaks a service on the
/// backup node is rolled back.
#[test]
fn client_node_backs_up_the_cluster() {
    let _turn = boot_slots::cluster(2);
    reference();
    let (dir, out) = (scratch(), scratch());
    let recipe = variant(dir.path(), "backup-4node", "backup", |text| {
        let text = ["1", "2"]
            .map(|at| format!("[[node]]\nname = \"etcd-{at}\"\naddress = \"10.40.0.1{at}\"\n\n"))
            .iter()
            .fold(text.to_owned(), |text, other| {
                assert!(text.contains(other), "{text}");
                text.replacen(other, "", 1)
            });
        text.replace("etcd-0 etcd-1 etcd-2", "etcd-0")
            .replace("OnCalendar=hourly", "OnBootSec=5s")
            .replace("RestartSec=1min", "RestartSec=5s")
    });
    let mut cluster = Cluster::start_in(dir.path(), &recipe, out.path(), &[]);
    cluster.wait_healthy(&["etcd-0", "backup"], 900);
    let report = cluster.node("backup").report;
    assert!(report.contains("state=running failed=0"), "{report}");
    assert!(!report.contains("etcd="), "{report}");
    assert_eq!(cluster.members("etcd-0").len(), 1);
    let deadline = Deadline::after_secs(300);
    loop {
        let log = cluster.ask_lab(&["logs", "backup", "save-etcd.service"]);
        if log.contains("Snapshot saved at") {
            break;
        }
        assert!(!deadline.has_passed(), "{log}");
        std::thread::sleep(Duration::from_secs(2));
    }
    cluster.assert_no_data_in_ram("backup");

    let text = fs_err::read_to_string(&recipe).unwrap();
    let broken = "\n[[node.unit]]\nname = \"broken.service\"\nwanted_by = [\"multi-user.target\"]\n\
                  content = \"[Service]\\nType=oneshot\\nExecStart=false\\n\"\n";
    fs_err::write(&recipe, format!("{text}{broken}")).unwrap();
    let mut deploy = imgbuild();
    deploy
        .arg("deploy")
        .arg(&recipe)
        .arg("--out")
        .arg(out.path());
    let error = must_fail(
        deploy.args(["--node", "backup", "--rollback-after", "300"]),
        9,
    );
    assert_says(
        &error,
        &["backup rolled back to generation 0", "broken.service"],
    );
    cluster.wait_healthy(&["etcd-0", "backup"], 300);
    cluster.quit();
}
