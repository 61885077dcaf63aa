//! etcd itself reports the limits that it got, in each format of its settings.

use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy, replace_in};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::{build, scratch};

#[track_caller]
fn assert_limits_apply(name: &str, node: &str, gateway: &str, edit: Option<(&str, &str)>) {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), name);
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    if let Some((old, new)) = edit {
        replace_in(&recipe, old, new);
    }
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Containers::start_small(&recipe, &out, gateway, &[node]);
    let script = "journalctl --unit etcd --output cat --grep 'starting an etcd server'";
    let line = eventually("etcd's start", || output(&mut nodes.shell(node, script)));
    let limits = [
        r#""max-wals":1,"#,
        r#""snapshot-count":688,"#,
        r#""snapshot-catchup-entries":688,"#,
    ];
    assert_says(&line, &limits);
    assert!(!line.contains("2147483648"), "{line}");
}

#[test]
fn debians_etcd_gets_limits_in_addition_to_flags() {
    assert_limits_apply("debian-3node", "master", "10.140.0.1/24", None);
}

#[test]
fn debians_etcd_gets_limits_in_its_configuration_file() {
    let edit = ("config = \"flags\"", "config = \"file\"");
    assert_limits_apply("debian-3node", "master", "10.140.0.1/24", Some(edit));
}

#[test]
fn etcd_gets_limits_in_addition_to_an_environment_file() {
    assert_limits_apply("envfile-3node", "infra1", "10.0.2.1/24", None);
}
