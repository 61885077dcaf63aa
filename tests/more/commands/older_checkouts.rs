//! Plans that their user may not expect: from an older lock, for a different machine, or a rollback
//! that leaves the nodes unlike.

use crate::support::fixtures::inputs::{assert_says, first_nodes, keep_few_modules, small_copy};
use crate::support::nodes::first_year::done;
use crate::support::nodes::namespaces::Machines;
use crate::support::program::terminal::run_on_terminal;
use crate::support::{build, imgbuild, must, must_fail, repository, run, scratch};
use std::process::Command;

#[test]
fn plan_shows_an_older_lock_and_refuses_a_different_machine() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-3node");
    keep_few_modules(&recipe);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, 2).replace("[image]\n", "[image]\nzstd_level = 1\n");
    fs_err::write(&recipe, text).unwrap();
    let lock = recipe.with_extension("lock");
    let before_renewal = fs_err::read(&lock).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 2);
    let sh = |node, script: &str| must(&mut nodes.shell(node, "root", script));
    let generation = |node| sh(node, "cat /run/imgbuild/generation");
    let stderr = |line| String::from_utf8(run(&mut nodes.imgbuild(line)).stderr).unwrap();
    must(&mut nodes.imgbuild("renew"));
    assert_eq!(
        done(&mut nodes.imgbuild("deploy --dry-run"))["older_lock"],
        false
    );
    assert!(!stderr("deploy --rollback --dry-run").contains("different deploys"));

    fs_err::write(&lock, &before_renewal).unwrap();
    assert_eq!(
        done(&mut nodes.imgbuild("deploy --dry-run"))["older_lock"],
        true
    );
    let error = must_fail(&mut nodes.imgbuild("deploy --yes"), 4);
    assert_says(
        &error,
        &[
            "older than that of etcd-0",
            "git pull",
            "--allow-older-lock",
        ],
    );
    assert_eq!(generation("etcd-0"), "1\n");
    must(&mut nodes.imgbuild("deploy --node etcd-0 --allow-older-lock"));
    assert_says(
        &stderr("deploy --rollback --dry-run"),
        &["different deploys (etcd-0; etcd-1)"],
    );
    let (code, printed) = run_on_terminal(&nodes.imgbuild("deploy --rollback --yes"), "");
    assert_says(&printed, &["Continue anyway?"]);
    assert_eq!((code, &*generation("etcd-0")), (Some(2), "2\n"));
    must(&mut nodes.imgbuild("deploy --allow-older-lock"));
    assert_eq!(generation("etcd-1"), "2\n");

    // Newer certificates do not make up for older packages.
    must(imgbuild().args(["lock", "--renew"]).arg(&recipe));
    sh(
        "etcd-0",
        "cd /usr/lib/imgbuild; echo $(($(cat certificates-from) + 3600)) >packages-locked",
    );
    assert_says(&stderr("deploy --dry-run"), &["older than that of etcd-0"]);
    fs_err::write(&lock, before_renewal).unwrap();

    // The last release's agent reports only the kernel's name.
    let uname = "#!/bin/sh\ncase $1 in -m) echo armv7l ;; *) echo 6.12.63+deb13-armmp ;; esac";
    sh(
        "etcd-0",
        &format!("echo '{uname}' >/usr/sbin/uname; chmod 755 /usr/sbin/uname"),
    );
    for _ in 0..2 {
        let error = must_fail(&mut nodes.imgbuild("deploy --dry-run"), 3);
        assert_says(
            &error,
            &["etcd-0 runs a system for armhf", "is amd64", "--keep-state"],
        );
        let released = repository().join("tests/released/v0.2.0/node/.");
        let to = nodes.root("etcd-0").join("usr/lib/imgbuild");
        must(Command::new("cp").arg("-rL").arg(released).arg(to));
    }
}
