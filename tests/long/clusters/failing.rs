//! `run --until healthy` of a cluster that will never be. That a node says so is shown where another
//! test deploys such an etcd (`machines::deploy`).

use crate::support::vm::boot_slots;
use crate::support::{imgbuild, must_fail, scratch, variant};
use std::process::Stdio;

#[test]
fn an_etcd_that_cannot_start_ends_the_wait() {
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
    let said = must_fail(run.arg(out.path()).stdin(Stdio::null()), 9);
    assert!(said.contains("etcd does not start on etcd-0"), "{said}");
    assert!(said.contains("unrecognized option '--nonsense'"), "{said}");
    assert!(out.path().join("consoles/etcd-0.log").exists());
}
