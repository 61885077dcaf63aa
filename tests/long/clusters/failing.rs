//! `run --until healthy` on a cluster that never becomes healthy. The node's own failure report is
//! covered by `tests/more/boots/deploy.rs`, which deploys a broken etcd.

use crate::support::fixtures::inputs::assert_says;
use crate::support::vm::boot_slots;
use crate::support::{any_image, build, imgbuild, must, must_fail, scratch, tool, variant};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;

#[test]
fn stops_waiting_when_etcd_cannot_start() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = variant(dir.path(), "vm-1node", "broken", |text| {
        format!(
            "{text}\n[[unit]]\nname = \"etcd.service\"\ndrop_in = \"broken\"\ncontent = \"\"\"\n\
             [Service]\nExecStart=\nExecStart=/usr/bin/systemctl --nonsense\n\"\"\"\n"
        )
    });
    let mut run = imgbuild();
    run.arg("run")
        .arg(recipe)
        .args(["--until", "healthy", "--out"]);
    let output = must_fail(run.arg(out.path()).stdin(Stdio::null()), 9);
    assert!(output.contains("etcd does not start on etcd-0"), "{output}");
    assert!(
        output.contains("unrecognized option '--nonsense'"),
        "{output}"
    );
    assert!(out.path().join("consoles/etcd-0.log").exists());
}

/// The recipe has no `access.deploy`.
#[test]
fn failed_check_and_unit_keep_the_cluster_unhealthy() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = variant(dir.path(), "vm-1node", "checked", |text| {
        format!(
            "{text}\nchecks = ['echo no answer; false']\n[[unit]]\nname = 'app.service'\n\
             wanted_by = ['multi-user.target']\n\
             content = \"[Service]\\nExecStart=sh -c 'echo no database; exit 1'\"\n"
        )
    });
    let mut run = imgbuild();
    run.arg("run").arg(recipe).arg("--out").arg(out.path());
    run.args(["--until", "healthy", "--", "touch"])
        .arg(dir.path().join("ran"));
    let mut child = run
        .stdin(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap())
        .lines()
        .map(Result::unwrap);
    assert!(lines.any(|line| line.contains("waiting for etcd-0: check failed")));
    // This ends the wait as the timeout would, whatever the speed of the host.
    tool("kill", &["-INT", &child.id().to_string()]);
    let error = lines.collect::<Vec<_>>().join("\n");
    assert_eq!(child.wait().unwrap().code(), Some(9), "{error}");
    let reasons = [
        "check failed: echo",
        "  no answer",
        "app.service has failed",
        "  no database",
    ];
    assert_says(&error, &reasons);
    assert!(!dir.path().join("ran").exists());
}

#[test]
fn node_boot_failure_ends_the_wait() {
    let _turn = boot_slots::machine();
    let (dir, out) = (scratch(), scratch());
    let recipe = variant(dir.path(), "vm-1node", "full", |text| {
        text.replace("[image]\n", "[image]\nsize = \"fit\"\n")
    });
    let mut run = imgbuild();
    run.arg("run")
        .arg(recipe)
        .args(["--until", "healthy", "--disk-size", "1M", "--out"]);
    let error = must_fail(run.arg(out.path()).stdin(Stdio::null()), 9);
    assert!(
        error.contains("etcd-0 cannot start: /dev/vda has less than"),
        "{error}"
    );
}

/// Tests the boundary case of the engine's `images::size`: `run` adds no space, and etcd still
/// starts.
#[test]
fn smallest_buildable_image_becomes_healthy() {
    let _turn = boot_slots::machine();
    let (dir, out, work) = (scratch(), scratch(), scratch());
    let recipe = |keys: &str| {
        variant(dir.path(), "vm-1node", "tight", |text| {
            text.replace("[image]\n", &format!("[image]\n{keys}\n"))
        })
    };
    let mib = |image: &Path| fs_err::metadata(image).unwrap().len() >> 20;
    let built = |keys: &str| {
        mib(&any_image(&build(
            recipe(keys).to_str().unwrap(),
            out.path(),
        )))
    };
    let least = built("size = \"fit\"") + 144;
    let mut run = imgbuild();
    run.arg("run")
        .arg(recipe(&format!("size = \"{least}M\"")))
        .args(["--until", "healthy", "--timeout", "600", "--work-dir"])
        .arg(work.path());
    must(run.arg("--out").arg(out.path()));
    assert_eq!(mib(&work.path().join("etcd-0/disk.img")), least);
}
