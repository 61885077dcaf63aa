//! Upgrades etcd on a running node, then rolls back.

use crate::support::fixtures::apt_sources::AptSources;
use crate::support::fixtures::inputs::{assert_says, first_nodes, recipe_copy};
use crate::support::fixtures::relock::{Inputs, OLDER};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::servers::snapshot::Snapshot;
use crate::support::{imgbuild, must, must_fail, scratch, shared_store};
use imgbuild_base::Events;
use imgbuild_engine::project::request::{BuildOptions, RequestSource};
use imgbuild_engine::resources::ResourceOptions;
use imgbuild_operate::deploy::{self, DeployGoal, DeployOptions};
use imgbuild_operate::rollout::RolloutOptions;
use imgbuild_operate::stage::Stage;
use serde_json::Value;
use std::cell::RefCell;
use std::path::Path;
use std::process::Command;

fn version(nodes: &Machines) -> String {
    must(&mut nodes.curl(0, &nodes.admin(), "/version"))
}

/// Runs a command and returns its JSON report for the only node.
#[track_caller]
fn done(command: &mut Command) -> Value {
    message(&must(command.arg("--json")))["data"]["nodes"][0].clone()
}

/// Runs the equivalent of `imgbuild deploy --rollback --yes` through the library API, without a
/// terminal.
#[track_caller]
fn roll_back(recipe: &Path, out: &Path) {
    let source = RequestSource {
        recipe: recipe.to_str().unwrap(),
        resources: &ResourceOptions {
            store: Some(shared_store()),
            offline: true,
            ..ResourceOptions::default()
        },
        build: &BuildOptions {
            out: Some(out.to_owned()),
            ..BuildOptions::default()
        },
        events: &Events::none(),
    };
    let options = DeployOptions {
        goal: DeployGoal::Before,
        rollout: RolloutOptions {
            may_interrupt: true,
            ..RolloutOptions::default()
        },
        ..DeployOptions::default()
    };
    let stages = RefCell::new(Vec::new());
    let done = deploy::run(&source.request().unwrap(), options, &|stage| {
        stages.borrow_mut().push(match stage {
            Stage::Planned([node]) => format!("{} of {}", node.changes.join(", "), node.node),
            Stage::Updated(count) => format!("{count} updated"),
            Stage::Deployed(_, report) => {
                let node = &report.nodes[0];
                assert!(node.generation > 1 && node.took.is_some(), "{node:?}");
                "deployed".to_owned()
            }
            other => format!("{other:?}"),
        });
    });
    done.unwrap();
    let expected = ["back to generation 0 of etcd-0", "1 updated", "deployed"];
    assert_eq!(stages.into_inner(), expected);
}

#[test]
fn upgrades_etcd_with_a_full_database_and_rolls_back() {
    let (dir, out) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    // Start with an older etcd.
    let text = first_nodes(&text, 1).replace("source = \"build\"", "source = \"release\"");
    let text = text.replace("version = \"3.6.16\"", &format!("version = \"{OLDER}\""));
    let text = text.replace("[etcd]\n", "[etcd]\nquota = \"16M\"\n");
    let inputs = Inputs::new(dir.path(), &recipe);
    fs_err::write(&recipe, &text).unwrap();
    must(inputs.add_to(imgbuild().arg("lock").arg(&recipe)));
    let mut build = imgbuild();
    build.arg("build").arg(&recipe).arg("--etcd-mirror");
    must(build.arg(&inputs.releases).arg("--out").arg(out.path()));
    let nodes = Machines::start(&recipe, out.path(), 1);
    assert!(version(&nodes).contains(OLDER));
    nodes.fill();

    // Without `--yes`, nothing changes, including the local recipe and lock.
    let lock = fs_err::read(recipe.with_extension("lock")).unwrap();
    let upgrade = || nodes.imgbuild("upgrade 3.6.16");
    let error = must_fail(inputs.add_to(&mut upgrade()), 9);
    assert_says(&error, &["--yes"]);
    assert_eq!(fs_err::read_to_string(&recipe).unwrap(), text);
    assert_eq!(fs_err::read(recipe.with_extension("lock")).unwrap(), lock);

    // Upgrade on a host with no Debian mirror configured. The recipe and lock get the new version.
    let snapshot = nodes.visit(|| Snapshot::start(&dir.path().join("archive")));
    let mut command = AptSources::none(&dir.path().join("apt")).wrap(&upgrade());
    command.arg("--keyring").arg(inputs.archive.keyring());
    command.arg("--etcd-mirror").arg(&inputs.releases);
    must(snapshot.add_to(&mut command).arg("--yes"));
    assert!(!snapshot.asked().is_empty());
    assert!(version(&nodes).contains("\"3.6.16\""));
    let text = text.replace(OLDER, "3.6.16");
    assert_eq!(fs_err::read_to_string(&recipe).unwrap(), text);
    assert!(out.path().join("before-etcd-3.6.16.db").exists());
    assert_eq!(done(&mut nodes.imgbuild("deploy"))["effect"], "nothing");

    // Roll back to the previous version.
    nodes.visit(|| roll_back(&recipe, out.path()));
    assert!(version(&nodes).contains(OLDER));
    let again = done(&mut nodes.imgbuild("deploy --rollback"));
    assert_eq!(again["effect"], "nothing", "who went back stays there");
    let mut first = nodes.curl(0, &nodes.admin(), "/v3/kv/range");
    let first = must(first.args(["--data", r#"{"key":"1000","count_only":true}"#]));
    assert_says(&first, &[r#""count":"1""#]);
}
