//! Commands with a lock that is behind the nodes. `sequences` has the accidents that lead to one.

use crate::support::fixtures::inputs::{
    assert_says, first_nodes, keep_few_modules, replace_in, small_copy,
};
use crate::support::nodes::key_holders::Holder;
use crate::support::nodes::namespaces::Machines;
use crate::support::vm::secured_node::shell_in;
use crate::support::{build, must, must_fail, run, scratch};
use imgbuild_base::Epoch;
use imgbuild_cluster::{Composer, RecipeFiles};
use imgbuild_engine::project::Project;
use imgbuild_pki::{BootKeys, ClusterSecret};

#[test]
fn no_command_changes_a_node_that_is_ahead_of_the_lock() {
    let dir = scratch();
    let sh = |script: &str| shell_in(dir.path(), script);
    let recipe = small_copy(dir.path(), "vm-3node");
    keep_few_modules(&recipe);
    replace_in(&recipe, "[image]\n", "[image]\nzstd_level = 1\n");
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 2)).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 2);
    let generation = || must(&mut nodes.shell("etcd-0", "root", "cat /run/imgbuild/generation"));
    let read_keys = || sh(r"sed -n '/^\[keys/,/^\[inputs/p' vm-3node.lock");
    let renew = |step: &str, stage: &str| {
        must(&mut nodes.imgbuild(&format!("renew {step}")));
        sh(&format!("cp vm-3node.lock {stage}"));
    };
    let assert_refused = |stage: &str, lines: &[&str]| {
        let before = generation();
        sh(&format!("cp {stage} vm-3node.lock"));
        for line in lines {
            let error = must_fail(&mut nodes.imgbuild(line), 4);
            assert_says(&error, &["lock is behind etcd-0", "git pull", "--keep-ids"]);
        }
        sh(&format!("cmp {stage} vm-3node.lock"));
        assert_eq!(generation(), before);
    };
    sh("cp vm-3node.lock first; cp -r out/admin leaked");
    must(&mut nodes.imgbuild("snapshot backup.db"));

    // Its next keys would be the ones that the nodes have.
    renew("--keys", "new-keys");
    assert_refused("first", &["renew --keys", "renew --ca --yes"]);
    sh("cp new-keys vm-3node.lock");
    renew("--ca --yes", "offered");
    // A stage can be repeated from the lock before it.
    sh("cp new-keys vm-3node.lock");
    renew("--ca --yes", "offered");
    renew("--ca --switch --yes", "switched");
    assert_refused("offered", &["deploy --yes", "renew --ca --yes"]);
    renew("--ca --finish --yes", "finished");
    let keys = read_keys();
    let status = must(&mut nodes.imgbuild("status"));
    assert!(!status.contains("Older copies"), "{status}");
    let repeated = must_fail(&mut nodes.imgbuild("renew --ca --finish --yes"), 2);
    assert_says(&repeated, &["already finished"]);
    assert_refused(
        "switched",
        &[
            "deploy --yes",
            "deploy --yes --node etcd-1",
            "deploy --yes --move",
            "deploy --yes --rollback",
            "renew",
            "renew --ca --switch --yes",
            "reboot --yes",
            "shutdown etcd-1 --yes",
            "shutdown --confirm vm-3node",
            "upgrade 3.6.18 --yes",
            "member replace etcd-1 --yes",
            "restore backup.db --confirm vm-3node",
        ],
    );
    renew("--ca --finish --yes", "resumed");
    assert_eq!(read_keys(), keys);

    // The members refuse the certificate of this lock, but they have a quorum.
    sh("sed '/^clients = /d' offered >vm-3node.lock");
    let status = String::from_utf8(run(&mut nodes.imgbuild("status")).stdout).unwrap();
    assert!(
        status.contains("git pull") && !status.contains("no quorum"),
        "{status}"
    );

    for stage in ["switched", "first"] {
        sh(&format!(
            "cp {stage} vm-3node.lock; sha256sum out/admin/c*.* >sums"
        ));
        assert_says(
            &must_fail(&mut nodes.imgbuild("build"), 4),
            &["lock is behind", "admin"],
        );
        sh("sha256sum --check sums");
        must(&mut nodes.imgbuild("deploy --keep-ids --yes"));
        assert_eq!(read_keys(), keys);
    }
    let leaked = Holder::of("etcd-0", dir.path().join("leaked/client.key"));
    assert!(!leaked.gets(&nodes, "https://10.40.0.10:2379/version"));
}

#[test]
fn later_signing_key_is_recognised() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "secure-3node");
    let recipe = Project::find(recipe.to_str().unwrap()).unwrap().recipe;
    let (secret, sources) = (ClusterSecret::from_bytes([7; 32]), RecipeFiles::default());
    let composer =
        Composer::new(&recipe, &secret, Epoch::from_u32(1_800_000_000), &sources).unwrap();
    for (replaced, expected) in [(0, None), (2, Some(2))] {
        let keys = BootKeys::derive(&secret, &recipe.cluster.name, replaced).unwrap();
        let found = composer.find_later_signer(keys.signer()).unwrap();
        assert_eq!(found.map(|key| key.replaced), expected);
    }
}
