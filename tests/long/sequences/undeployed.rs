//! Each command, after each kind of edit that has not been deployed. It works, or refuses before it
//! changes anything.

use crate::support::fixtures::inputs::{assert_says, first_nodes, keep_few_modules, small_copy};
use crate::support::nodes::client::ClientLimits;
use crate::support::nodes::containers::{eventually, output};
use crate::support::nodes::namespaces::{Machines, NODES};
use crate::support::servers::debian_archive::Archive;
use crate::support::{build, imgbuild, must, must_fail, scratch};
use std::path::{Path, PathBuf};

const BUILT: &str = "source = \"build\"\nversion = \"3.6\"";
const NEW_PEER_PORT: &str =
    "peer_listeners = ['0.0.0.0:2390']\nadvertise_peer = ['https://{address}:2390']";
const COMMANDS: [&str; 9] = [
    "status",
    "etcdctl get key",
    "snapshot saved.db",
    "defrag --yes",
    "deploy --dry-run --yes",
    "renew",
    "reboot etcd-1 --yes",
    "member replace etcd-1 --yes",
    "restore first.db --confirm vm-3node",
];

/// Changes the text of a recipe. It comes with the commands that refuse, each with a part of its message.
type Edit = (fn(&str) -> String, &'static [(&'static str, &'static str)]);

fn add_to_etcd(text: &str, line: &str) -> String {
    text.replace("[etcd]\n", &format!("[etcd]\n{line}\n"))
}

const SETTINGS: &[Edit] = &[
    (
        |text| add_to_etcd(text, NEW_PEER_PORT),
        &[
            ("member", "`advertise_peer`"),
            ("restore", "`advertise_peer`"),
        ],
    ),
    (
        |text| format!("{text}[pki]\ndir = '/etc/keys'\n"),
        &[
            ("renew", "no longer in the recipe"),
            ("member", "etcd needs /etc/keys/"),
        ],
    ),
    (|text| add_to_etcd(text, "config = 'environment'"), &[]),
    (
        |text| text.replace("version = \"3.6\"", "version = \"3.7.2\""),
        &[("member", "version is 3.6 on etcd-1, but 3.7")],
    ),
    (|text| format!("{text}[[etcd.user]]\nname = 'app'\n"), &[]),
    (|text| add_to_etcd(text, "quota = '64M'"), &[]),
];

const DIRECTORIES: &[Edit] = &[
    (
        |text| add_to_etcd(text, "data_dir = '/var/ssd/etcd'"),
        &[
            ("member", "is /var/lib/etcd on etcd-1, but /var/ssd/etcd"),
            ("restore", "is /var/lib/etcd on etcd-0, but /var/ssd/etcd"),
        ],
    ),
    (
        |text| add_to_etcd(text, "wal_dir = '/var/ssd/log'"),
        &[("member", "log directory"), ("restore", "log directory")],
    ),
    (
        |text| text.replace(BUILT, "source = 'debian'"),
        &[
            ("deploy", "from 3.6.18 to 3.5."),
            ("member", "directory of binaries"),
            ("restore", "directory of binaries"),
        ],
    ),
];

const NODE_CHANGES: &[Edit] = &[
    (
        |text| format!("{text}member = false\n"),
        &[
            ("deploy", "remove etcd-1"),
            ("renew", "no longer in the recipe"),
            ("member", "`member = false`"),
            ("restore", "etcd lists etcd-1 as a member"),
        ],
    ),
    (
        |text| first_nodes(text, 1).to_owned(),
        &[
            ("status", "etcd-1"),
            ("defrag", "no quorum"),
            ("reboot", "etcd-1"),
            ("member", "etcd-1"),
            ("restore", "etcd lists etcd-1 as a member"),
        ],
    ),
    (
        |text| format!("{text}[[file]]\npath = '/etc/new'\ncontent = ''\n"),
        &[],
    ),
];

fn start_members(dir: &Path, count: usize) -> (PathBuf, String, Machines) {
    let recipe = small_copy(dir, "vm-3node");
    keep_few_modules(&recipe);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = first_nodes(&text, count).replace("[image]\n", "[image]\nzstd_level = 1\n");
    fs_err::write(&recipe, &text).unwrap();
    let out = build(recipe.to_str().unwrap(), &dir.join("out"));
    let nodes = Machines::start(&recipe, &out, count);
    (recipe, text, nodes)
}

fn edit_recipe(recipe: &Path, text: &str) {
    fs_err::write(recipe, text).unwrap();
    must(imgbuild().arg("lock").arg(recipe));
    // The nodes' network does not reach a mirror.
    let mut build = imgbuild();
    build
        .arg("build")
        .arg(recipe)
        .args(["--format", "layers", "--out"]);
    must(build.arg(scratch().path()));
}

/// Waits until both members have the key, and returns their processes and the files of their data.
fn observe_members(nodes: &Machines) -> Vec<String> {
    let script = "[ \"$(etcdctl get --print-value-only key)\" = kept ] && cat /run/etcd.pid && ls /var /var/lib/etcd";
    let observe = |node| {
        eventually("the data", || {
            output(&mut nodes.shell(node, "root", script))
        })
    };
    NODES[..2].iter().map(|(node, _)| observe(node)).collect()
}

fn try_edits(dir: &Path, edits: &[Edit]) -> (PathBuf, String, Machines) {
    let (recipe, text, nodes) = start_members(dir, 2);
    must(&mut nodes.imgbuild("etcdctl put key kept"));
    must(&mut nodes.imgbuild("snapshot first.db"));
    let mut wrong = Vec::new();
    for (number, (edit, refusals)) in edits.iter().enumerate() {
        edit_recipe(&recipe, &edit(&text));
        let _ = fs_err::remove_file(recipe.with_file_name("saved.db"));
        for line in COMMANDS {
            let before = observe_members(&nodes);
            let refusal = refusals.iter().find(|(verb, _)| line.starts_with(verb));
            match (output(&mut nodes.imgbuild(line)), refusal) {
                (Ok(_), None) => {}
                (Err(error), Some((_, words))) if error.contains(words) => {
                    assert_eq!(observe_members(&nodes), before, "{error}");
                }
                (result, _) => {
                    eprintln!("edit {number}, {line}: {result:?}");
                    wrong.push(format!("edit {number}, {line}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    (recipe, text, nodes)
}

#[test]
fn commands_work_or_refuse_after_new_settings() {
    try_edits(scratch().path(), SETTINGS);
}

#[test]
fn commands_work_or_refuse_after_new_directories() {
    try_edits(scratch().path(), DIRECTORIES);
}

#[test]
fn commands_work_or_refuse_after_changed_nodes() {
    let dir = scratch();
    let (recipe, text, nodes) = try_edits(dir.path(), NODE_CHANGES);

    // The advice of `deploy` for a node that is no longer a member.
    edit_recipe(&recipe, &format!("{text}member = false\n"));
    must(&mut nodes.imgbuild("member remove etcd-1"));
    assert_eq!(nodes.get("key"), "kept");
}

#[test]
fn cluster_with_data_upgrades_and_downgrades_under_a_client() {
    let dir = scratch();
    let (recipe, text, nodes) = start_members(dir.path(), 3);
    edit_recipe(
        &recipe,
        &text.replace("version = \"3.6\"", "version = \"3.7.2\""),
    );
    let archive = Archive::of_lock(
        &dir.path().join("archive"),
        &recipe.with_extension("lock"),
        "amd64",
    );
    let upgrade = |words: &str| {
        let mut command = nodes.imgbuild(&format!("upgrade {words} --mirror {}", archive.mirror()));
        command.arg("--keyring").arg(archive.keyring());
        command
    };
    let limits = ClientLimits::NO_OUTAGE;
    let client = nodes.start_client(&nodes.admin(), limits);
    let assert_all_run = |version: &str| {
        for number in 0..3 {
            let answer = must(&mut nodes.curl(number, &nodes.admin(), "/version"));
            assert_says(&answer, &[&format!("\"etcdserver\":\"{version}\"")]);
        }
    };
    must(&mut upgrade("3.7.2"));
    assert_all_run("3.7.2");
    eventually("the new format", || {
        let answer = output(&mut nodes.curl(0, &nodes.admin(), "/version"))?;
        answer
            .contains(r#""storage":"3.7.0""#)
            .then_some(())
            .ok_or(answer)
    });
    assert_says(&must_fail(&mut upgrade("3.6.18"), 3), &["--downgrade"]);
    must(&mut upgrade("3.6.18 --downgrade"));
    assert_all_run("3.6.18");
    client.finish();
    nodes.wait();
}
