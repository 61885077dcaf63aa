//! Guarantees for pipelines: every command's `--json` output matches `docs/output.schema.json`,
//! exit codes are as documented, nothing blocks on a prompt, and colour and quiet options are
//! respected.

use crate::support::fixtures::etcd_archive::lock;
use crate::support::fixtures::inputs::small_copy;
use crate::support::program::json_output::output_schema;
use crate::support::servers::debian_archive::Archive;
use crate::support::{imgbuild, must, must_fail, run, scratch, variant};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output};

/// Validates every output line against the schema and returns the message types on stdout. Asserts
/// that stderr contains only events.
#[track_caller]
fn kinds(output: &Output) -> Vec<String> {
    let schema = output_schema();
    let lines = |bytes: &[u8]| -> Vec<String> {
        let text = String::from_utf8(bytes.to_vec()).unwrap();
        text.lines()
            .map(|line| {
                let line: Value = serde_json::from_str(line).unwrap_or_else(|error| {
                    panic!("not JSON ({error}): {line}");
                });
                if let Some(error) = schema.iter_errors(&line).next() {
                    panic!("{error}: {line}");
                }
                line["type"].as_str().unwrap().to_owned()
            })
            .collect()
    };
    let events = lines(&output.stderr);
    assert!(events.iter().all(|kind| kind == "event"), "{events:?}");
    lines(&output.stdout)
}

/// Returns an offline build command, which takes all inputs from the store.
fn offline(args: &[&str], recipe: &Path, out: &Path) -> Command {
    let mut command = imgbuild();
    command.args(args).arg(recipe).arg("--out").arg(out);
    command.args(["--offline", "--json"]);
    command
}

/// Returns all message types in the schema, except `event`.
fn types() -> BTreeSet<String> {
    let schema = must(imgbuild().args(["reference", "--output", "--schema"]));
    let schema: Value = serde_json::from_str(&schema).unwrap();
    let messages = schema["oneOf"].as_array().unwrap().iter();
    let kind = |message: &Value| {
        message["properties"]["type"]["const"]
            .as_str()
            .map(str::to_owned)
    };
    let mut types: BTreeSet<String> = messages.map(|message| kind(message).unwrap()).collect();
    assert!(types.remove("event"));
    types
}

/// Some message types are covered elsewhere. Commands for running clusters are tested in `operate`
/// and the boot tests. `node`, `answer` and `healthy` are checked by `support::cluster`, which
/// validates every line of `imgbuild run`. `reproduce` is checked by the tests that reproduce a
/// release, and `cosignature` in `sites`.
#[test]
fn json_output_of_every_command_matches_the_schema() {
    crate::support::fixtures::inputs::reference();
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-1node");
    let out = dir.path().join("out");
    let pages = dir.path().join("pages");
    let store = dir.path().join("store");
    let in_store = |args: &[&str]| {
        let mut command = imgbuild();
        command.args(args).arg("--json").arg("--store").arg(&store);
        command
    };
    let own = |args: &[&str]| {
        let mut command = imgbuild();
        command.args(args).arg("--json");
        command
    };
    let of_recipe = |args: &[&str], more: &[&str]| {
        let mut command = imgbuild();
        command.args(args).arg(&recipe).args(more).arg("--json");
        command
    };
    let clients = dir.path().join("clients");
    let clients = clients.to_str().unwrap();
    let layers = dir.path().join("layers");
    let layers = layers.to_str().unwrap();
    let card = dir.path().join("card");
    fs_err::File::create(&card)
        .unwrap()
        .set_len(2 << 30)
        .unwrap();
    let card = card.to_str().unwrap();
    let fleet = dir.path().join("fleet");
    let fleet = fleet.to_str().unwrap();
    let release = dir.path().join("release");
    let release = release.to_str().unwrap();
    let encrypted = small_copy(&dir.path().join("encrypted"), "secure-3node");
    let encrypted = encrypted.to_str().unwrap();
    let runs = [
        ("build", offline(&["build"], &recipe, &out)),
        ("build", offline(&["--recipe"], &recipe, &out)),
        ("show", offline(&["show"], &recipe, &out)),
        ("check", of_recipe(&["check"], &[])),
        ("graph", offline(&["graph"], &recipe, &out)),
        ("why", {
            let mut command = offline(&["why"], &recipe, &out);
            command.arg("disk:etcd-0");
            command
        }),
        ("lock", {
            let lock_file = recipe.with_extension("lock");
            let archive = Archive::of_lock(&dir.path().join("archive"), &lock_file, "amd64");
            lock(&recipe, &archive, &["--dry-run", "--json"])
        }),
        ("pki", of_recipe(&["pki"], &[])),
        (
            "pki-client",
            of_recipe(&["pki"], &["client", "prometheus", "--out", clients]),
        ),
        (
            "secret-key",
            own(&["secret", "state-key", encrypted, "etcd-0"]),
        ),
        ("secret", of_recipe(&["secret", "fingerprint"], &[])),
        (
            "secret-parts",
            of_recipe(
                &["secret", "split"],
                &["--parts", "3", "--threshold", "2", "--out", clients],
            ),
        ),
        (
            "node-layer",
            of_recipe(&["node-layer"], &["etcd-0", "--out", layers]),
        ),
        ("flash", of_recipe(&["flash"], &["etcd-0", card, "--yes"])),
        ("inspect", own(&["inspect", card])),
        (
            "release",
            of_recipe(&["release"], &["--offline", "--out", release]),
        ),
        ("verify", own(&["verify", release])),
        ("fleet-plan", {
            let mut command = own(&["fleet", "plan"]);
            command.arg(dir.path());
            command
        }),
        ("fleet-build", {
            let mut command = own(&["fleet", "build", "--offline", "--out", fleet]);
            command.arg(dir.path());
            command
        }),
        ("fleet-check", own(&["fleet", "check", fleet])),
        ("cache-du", own(&["cache", "du", "--cache", clients])),
        ("cache-audit", of_recipe(&["cache", "audit"], &[])),
        (
            "cache-verify",
            own(&["cache", "verify", "--cache", clients]),
        ),
        ("cache-gc", own(&["cache", "gc", "--cache", clients])),
        (
            "cache-revoke",
            in_store(&["cache", "revoke", "0123456789ABCDEF"]),
        ),
        ("init", {
            let mut command = own(&["init", "--name", "new", "--subnet", "10.7.0.0/24", "--yes"]);
            command.arg("--out").arg(dir.path().join("new.toml"));
            command
        }),
        ("init", {
            let mut command = own(&["init", "--from", "postgres-3node"]);
            command.arg("--out").arg(dir.path().join("copy.toml"));
            command
        }),
        ("updated-copy", {
            let mut command = own(&["init"]);
            command.arg("--update").arg(dir.path().join("copy.toml"));
            command
        }),
        ("recipes", own(&["recipes"])),
        ("completions", own(&["completions", "bash"])),
        ("man", {
            let mut command = own(&["man"]);
            command.arg(&pages);
            command
        }),
        ("reference", own(&["reference"])),
        ("reference", own(&["reference", "--schema"])),
        ("reference", own(&["reference", "--output"])),
        ("store-du", in_store(&["store", "du"])),
        ("store-gc", in_store(&["store", "gc", "--dry-run"])),
        ("store-verify", in_store(&["store", "verify"])),
        ("error", own(&["build", "no-such-recipe"])),
        ("error", own(&["no-such-command"])),
        ("error", own(&[])),
    ];
    let mut seen = BTreeSet::new();
    for (kind, mut command) in runs {
        let output = run(&mut command);
        assert_eq!(
            output.status.success(),
            kind != "error",
            "{command:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        assert_eq!(kinds(&output), [kind], "{command:?}");
        if kind == "error" {
            let line: Value = serde_json::from_slice(&output.stdout).unwrap();
            let told = line["data"]["exit_code"].as_i64();
            assert_eq!(told, output.status.code().map(i64::from), "{line}");
        }
        seen.insert(kind.to_owned());
    }
    // Without a device or a terminal, `flash` lists the available devices and exits.
    let output = run(&mut of_recipe(&["flash"], &["etcd-0"]));
    assert_eq!(output.status.code(), Some(10));
    assert_eq!(kinds(&output), ["devices", "error"]);
    let elsewhere = [
        "answer",
        "cosignature",
        "devices",
        "diff",
        "why-package",
        "file",
        "install",
        "install-disks",
        "node",
        "healthy",
        "reproduce",
        "log",
        "ssh",
    ];
    let of_running_clusters = [
        "status",
        "snapshot",
        "defrag",
        "updates",
        "deploy",
        "member",
        "restore",
        "member-snapshots",
        "former-data",
        "reboot",
        "shutdown",
        "replace-disk",
    ];
    seen.extend(elsewhere.map(str::to_owned));
    seen.extend(of_running_clusters.map(str::to_owned));
    assert_eq!(
        seen,
        types(),
        "a type of the schema that no command was seen to print"
    );
}

#[test]
fn respects_the_color_option() {
    let wrong_recipe = ["build", "no-such-recipe"];
    let wrong_line = ["no-such-command"];
    for (words, code) in [(&wrong_recipe[..], 3), (&wrong_line[..], 2)] {
        let printed = |more: &[&str]| must_fail(imgbuild().args(words).args(more), code);
        assert!(
            !printed(&[]).contains('\u{1b}'),
            "colours without a terminal"
        );
        assert!(!printed(&["--color", "never"]).contains('\u{1b}'));
        assert!(
            printed(&["--color=always"]).contains("\u{1b}["),
            "{words:?}"
        );
        let output = run(imgbuild().args(words).args(["--color", "always", "--json"]));
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(
            !text.contains("\\u001b") && !text.contains('\u{1b}'),
            "{text}"
        );
    }
}

/// Warnings belong in the log even when other output is suppressed.
#[test]
fn quiet_keeps_results_and_warnings() {
    let dir = scratch();
    let open = |text: &str| format!("{text}[access]\nconsole = 'shell'\n");
    let recipe = variant(dir.path(), "vm-1node", "open", open);
    let show = |more: &[&str]| run(imgbuild().arg("show").arg(&recipe).args(more));
    let output = show(&["--quiet"]);
    let printed = String::from_utf8(output.stderr).unwrap();
    assert_eq!(printed.lines().count(), 1, "{printed}");
    assert!(printed.starts_with("warning: console"), "{printed}");
    assert!(!output.stdout.is_empty());
    let output = show(&["--quiet", "--json"]);
    assert_eq!(kinds(&output), ["show"]);
    let printed = String::from_utf8(output.stderr).unwrap();
    let event: Value = serde_json::from_str(printed.trim()).unwrap();
    assert_eq!(event["data"]["event"], "warning", "{printed}");
}
