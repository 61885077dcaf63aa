//! The manual's first steps, in QEMU.

use super::database::{NODES, copy_recipe};
use super::manual;
use crate::support::nodes::containers::{eventually, output};
use crate::support::scratch;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use std::process::Command;

#[test]
fn first_psql_command_works_under_run() {
    let _slot = boot_slots::cluster(NODES.len());
    let dir = scratch();
    let recipe = copy_recipe(dir.path());
    fs_err::rename(&recipe, dir.path().join("base.toml")).unwrap();
    let without_kvm = manual::block("scram_iterations");
    fs_err::write(&recipe, format!("extends = \"base.toml\"\n{without_kvm}")).unwrap();
    let run = manual::block("imgbuild run db");
    let options: Vec<_> = run.split_whitespace().skip(3).collect();
    let out = dir.path().join("images/db");
    let mut cluster = Cluster::start(recipe.to_str().unwrap(), &out, &options);
    cluster.wait_healthy(&NODES, 1800);

    let mut psql = Command::new("bash");
    psql.args(["-ec", &manual::block("cd images/db/admin || exit\nexport")]);
    psql.current_dir(&dir);
    let printed = eventually("the database", || output(&mut psql));
    assert!(printed.contains(" app\n(1 row)"), "{printed}");
    cluster.quit();
}
