//! `imgbuild etcdctl` with Debian's etcd.

use crate::support::fixtures::inputs::recipe_copy;
use crate::support::{imgbuild, must, scratch};

#[test]
fn runs_debians_client_without_an_installed_one() {
    let dir = scratch();
    let mut command = imgbuild();
    command.args(["etcdctl", "--endpoints", "https://127.0.0.1:1"]);
    command.arg(recipe_copy(dir.path(), "debian-3node"));
    let output = must(command.arg("version").env("PATH", "/nowhere"));
    assert!(output.contains("etcdctl version: 3.5."), "{output}");
}
