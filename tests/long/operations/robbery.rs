//! Revokes the keys of a member whose disk was stolen, and which therefore stays off.

use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy};
use crate::support::nodes::key_holders::Holder;
use crate::support::nodes::namespaces::Machines;
use crate::support::{build, imgbuild, must, must_fail, run, scratch};

const HEALTH: &str = "https://10.40.0.10:2379/health";

#[test]
fn keys_of_a_lost_member_are_revoked_by_the_advised_steps() {
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 3);
    for name in ["peer.key", "peer.crt"] {
        let keys = nodes.root("etcd-2").join("etc/kubernetes/pki/etcd");
        fs_err::copy(keys.join(name), dir.path().join(name)).unwrap();
    }
    let thief = Holder::of("etcd-1", dir.path().join("peer.key"));
    nodes.switch_off("etcd-2");
    let status = || String::from_utf8(run(&mut nodes.imgbuild("status")).stdout).unwrap();

    let renew = "renew --ca --finish --yes --ignore-unhealthy etcd-2";
    let error = must_fail(&mut nodes.imgbuild(renew), 9);
    assert_says(&error, &["remove NODE", "delete it from the recipe"]);
    assert_says(&status(), &["the old keys still work", "remove NODE"]);
    assert!(thief.gets(&nodes, HEALTH));

    must(&mut nodes.imgbuild("member remove etcd-2"));
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 2)).unwrap();
    must(imgbuild().arg("lock").arg(&recipe));
    must(&mut nodes.imgbuild("renew --ca --yes"));
    assert_says(&status(), &["the old keys still work", "--switch"]);
    must(&mut nodes.imgbuild("renew --ca --finish --yes"));
    assert!(!thief.gets(&nodes, HEALTH));
    assert!(!status().contains("keys"), "{}", status());

    let refusal = must_fail(&mut nodes.imgbuild("deploy --rollback --yes"), 9);
    assert_says(&refusal, &["cannot roll back", "a former CA"]);
    assert!(!thief.gets(&nodes, HEALTH));
}
