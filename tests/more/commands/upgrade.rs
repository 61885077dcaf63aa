//! Upgrades etcd on a running node, then rolls back.

use crate::support::fixtures::etcd_archive::lock as lock_command;
use crate::support::fixtures::inputs::{
    assert_says, first_nodes, package, packages, replace_in, small_copy,
};
use crate::support::fixtures::relock::{Inputs, OLDER};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::{imgbuild, must, must_fail, scratch, shared_store};
use imgbuild_base::Events;
use imgbuild_engine::project::request::{BuildOptions, RequestSource};
use imgbuild_engine::resources::ResourceOptions;
use imgbuild_operate::deploy::{self, DeployCallbacks, DeployGoal, DeployOptions};
use imgbuild_operate::rollout::RolloutOptions;
use imgbuild_operate::stage::OperationStage;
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
    let report = |stage: OperationStage<'_>| {
        stages.borrow_mut().push(match stage {
            OperationStage::Planned([node]) => {
                format!("{} of {}", node.changes.join(", "), node.node)
            }
            OperationStage::Updated(count) => format!("{count} updated"),
            OperationStage::Deployed(_, report) => {
                let node = &report.nodes[0];
                assert!(node.generation > 1 && node.took.is_some(), "{node:?}");
                "deployed".to_owned()
            }
            other => format!("{other:?}"),
        });
    };
    let callbacks = DeployCallbacks::with_recorder(&|| Ok(()), &report);
    let done = deploy::run(&source.request().unwrap(), options, callbacks);
    done.unwrap();
    let expected = ["back to generation 0 of etcd-0", "1 updated", "deployed"];
    assert_eq!(stages.into_inner(), expected);
}

/// Returns an archive whose index lists a newer version of one package instead of the locked one.
fn archive_with_newer(dir: &Path, lock: &Path, name: &str, arch: &str) -> Archive {
    let (old, newer) = (package(lock, name), dir.with_extension("lock"));
    fs_err::copy(lock, &newer).unwrap();
    let entry = format!("name = \"{name}\"\nversion = \"{}", old.version);
    replace_in(&newer, &entry, &format!("{entry}.1"));
    replace_in(&newer, &old.sha256, &"1".repeat(64));
    Archive::of_lock(dir, &newer, arch)
}

/// A Raspberry Pi refuses a deploy that changes its kernel.
#[test]
fn upgrade_and_renewal_keep_the_kernel_of_a_raspberry_pi() {
    const KERNEL: &str = "linux-image-arm64";
    let dir = scratch();
    let recipe = small_copy(dir.path(), "pi-3node");
    let lock = recipe.with_extension("lock");
    let site = dir.path().join("site");
    for version in ["3.6.18", "3.7.1"] {
        let release = site.join(format!("v{version}"));
        fs_err::create_dir_all(&release).unwrap();
        let sums = format!("{}  etcd-v{version}-linux-arm64.tar.gz\n", "2".repeat(64));
        fs_err::write(release.join("SHA256SUMS"), sums).unwrap();
    }
    replace_in(&recipe, "source = \"build\"", "source = \"release\"");
    replace_in(
        &lock,
        "\"etcd.source\" = \"build\"",
        "\"etcd.source\" = \"release\"",
    );
    let archive = archive_with_newer(&dir.path().join("archive"), &lock, KERNEL, "arm64");
    let changes = |command: &mut Command| -> Vec<(String, String)> {
        let locked = message(&must(command.arg("--etcd-mirror").arg(&site).arg("--json")));
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let changes = locked["data"]["changes"].as_array().unwrap().iter();
        changes
            .map(|it| (text(&it["what"]), text(&it["new"])))
            .collect()
    };
    // This pins the release instead of the modules.
    changes(&mut lock_command(&recipe, &archive, &["--renew"]));
    let updates = changes(&mut lock_command(
        &recipe,
        &archive,
        &["--all", "--dry-run"],
    ));
    assert!(
        updates.iter().any(|(name, _)| name == KERNEL),
        "{updates:?}"
    );

    // The members are unreachable from a new network namespace, which a dry run accepts.
    let mut upgrade = Command::new("unshare");
    upgrade.arg("--net").arg(imgbuild().get_program());
    upgrade
        .arg("upgrade")
        .arg(&recipe)
        .args(["3.7.1", "--dry-run"]);
    upgrade.current_dir(&dir).arg("--store").arg(shared_store());
    upgrade.args(["--mirror", &archive.mirror(), "--keyring"]);
    let etcd = ("etcd".to_owned(), "3.7.1 release".to_owned());
    assert_eq!(changes(upgrade.arg(archive.keyring())), [etcd]);

    archive.sign(now() - 9 * 86_400, now() - 2 * 86_400);
    assert_eq!(
        changes(&mut lock_command(&recipe, &archive, &["--renew"])),
        []
    );
}

#[test]
fn upgrades_etcd_with_a_full_database_and_rolls_back() {
    let (dir, out) = (scratch(), scratch());
    let recipe = small_copy(dir.path(), "vm-3node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    // Start with an older etcd.
    let text = first_nodes(&text, 1).replace("source = \"build\"", "source = \"release\"");
    let text = text.replace("version = \"3.6\"", &format!("version = \"{OLDER}\""));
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
    let upgrade = || nodes.imgbuild("upgrade 3.6");
    let error = must_fail(inputs.add_to(&mut upgrade()), 9);
    assert_says(&error, &["--yes"]);
    must(&mut nodes.shell("etcd-0", "root", "echo precious >/opt/db"));
    let error = must_fail(inputs.add_to(upgrade().arg("--yes")), 9);
    assert_says(&error, &["/opt/db", "--discard-data-in-ram"]);
    assert_eq!(fs_err::read_to_string(&recipe).unwrap(), text);
    assert_eq!(fs_err::read(recipe.with_extension("lock")).unwrap(), lock);

    // The recipe and lock get the new version, but not Debian's new package.
    let lock = recipe.with_extension("lock");
    let pinned = || Vec::from_iter(packages(&lock).into_iter().map(|it| it.sha256));
    let before = pinned();
    let newer = archive_with_newer(&dir.path().join("newer"), &lock, "base-files", "amd64");
    let mut command = upgrade();
    command.arg("--keyring").arg(newer.keyring());
    command.args([
        "--mirror",
        &newer.mirror(),
        "--yes",
        "--discard-data-in-ram",
    ]);
    must(command.arg("--etcd-mirror").arg(&inputs.releases));
    assert_eq!(pinned(), before);
    assert!(version(&nodes).contains("\"3.6.18\""));
    // An exact version stays exact.
    let text = text.replace(OLDER, "3.6.18");
    assert_eq!(fs_err::read_to_string(&recipe).unwrap(), text);
    assert!(out.path().join("before-etcd-3.6.db").exists());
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
