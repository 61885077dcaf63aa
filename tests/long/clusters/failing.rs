//! `run --until healthy` on a cluster that never becomes healthy. The node's own failure report is
//! covered by `machines::deploy`, which deploys a broken etcd.

use crate::support::vm::boot_slots;
use crate::support::{any_image, build, imgbuild, must, must_fail, scratch, variant};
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
    let said = must_fail(run.arg(out.path()).stdin(Stdio::null()), 9);
    assert!(said.contains("etcd does not start on etcd-0"), "{said}");
    assert!(said.contains("unrecognized option '--nonsense'"), "{said}");
    assert!(out.path().join("consoles/etcd-0.log").exists());
}

#[test]
fn a_node_that_cannot_start_ends_the_wait() {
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

/// The boundary of `images::size` in the engine: `run` adds no space, and etcd still starts.
#[test]
fn the_smallest_image_that_builds_becomes_healthy() {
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
    // The reserve fills the default size until 80 MiB are left.
    let reserve = 200 + 384 - 80 - built("size = \"fit\"\nboot_reserve = \"200M\"");
    let reserve = (reserve - 2..=reserve)
        .rfind(|reserve| built(&format!("boot_reserve = \"{reserve}M\"")) == 384)
        .unwrap();
    let mut run = imgbuild();
    run.arg("run")
        .arg(recipe(&format!("boot_reserve = \"{reserve}M\"")))
        .args(["--until", "healthy", "--timeout", "600", "--work-dir"])
        .arg(work.path());
    must(run.arg("--out").arg(out.path()));
    assert_eq!(mib(&work.path().join("etcd-0/disk.img")), 384);
}
