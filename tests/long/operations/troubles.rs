//! Deploys to clusters in a bad state, and checks that the suggested remedies work.

use crate::support::fixtures::inputs::{assert_says, recipe_copy};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::paused::Halted;
use crate::support::{build, must, run, scratch};
use std::process::Stdio;
use std::time::Duration;

fn kill_deploy_during_trial(nodes: &Machines, node: &str) {
    let trial = nodes.root(node).join("run/imgbuild/trial");
    assert!(!trial.exists());
    let mut deploy = nodes.imgbuild(&format!("deploy --node {node}"));
    let mut deploy = deploy.stdin(Stdio::null()).spawn().unwrap();
    while !trial.exists() {
        assert_eq!(deploy.try_wait().unwrap(), None, "the deploy ended early");
        std::thread::sleep(Duration::from_millis(20));
    }
    deploy.kill().unwrap();
    deploy.wait().unwrap();
}

#[test]
fn recovers_from_interruptions_and_a_full_database() {
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let quota = |size: &str| text.replace("[etcd]\n", &format!("[etcd]\nquota = \"{size}\"\n"));
    fs_err::write(&recipe, quota("16M")).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 3);

    // Raise the quota of a full database. The deploy has to work without writing to etcd.
    nodes.fill();
    let advice = || {
        let output = run(&mut nodes.imgbuild("status"));
        assert_eq!(output.status.code(), Some(9));
        String::from_utf8(output.stdout).unwrap()
    };
    assert_says(&advice(), &["has reached its quota", "--compact"]);
    let text = quota("64M");
    fs_err::write(&recipe, &text).unwrap();
    must(&mut nodes.imgbuild("deploy"));
    assert!(nodes.put_large(&nodes.admin(), "2000"));
    must(&mut nodes.imgbuild("status"));

    // Interrupt a deploy, then change the recipe before retrying.
    let write = |argument: &str| {
        let kernel = format!("\n[kernel]\nargs = [\"probe={argument}\"]\n");
        fs_err::write(&recipe, format!("{text}{kernel}")).unwrap();
    };
    write("first");
    kill_deploy_during_trial(&nodes, "etcd-1");
    write("second");
    let output = run(&mut nodes.imgbuild("deploy"));
    assert!(output.status.success(), "{output:?}");
    assert_says(
        &String::from_utf8_lossy(&output.stderr),
        &["etcd-1 is running generation", "rolling it back first"],
    );

    // Kill a restore from one survivor while the members switch over, and run it again.
    must(&mut nodes.imgbuild("etcdctl put kept everywhere"));
    let restore = || nodes.imgbuild("restore --from-survivor --confirm vm-3node");
    let begins = "starting etcd on etcd-2 with the restored data";
    Halted::when(&mut restore(), begins, 0).end("KILL");
    must(&mut restore());
    nodes.wait();
    assert_eq!(nodes.get("kept"), "everywhere");
}
