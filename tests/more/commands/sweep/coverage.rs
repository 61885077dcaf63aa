//! Checks that no script and no action of the agent escapes the sweep or the rule for errors.

use crate::support::fixtures::inputs::files_below;
use crate::support::repository;
use std::collections::BTreeSet;

/// The scripts and actions that have no scenario, each with the reason.
const EXEMPT: &[(&str, &str)] = &[
    ("agent data-in-ram", "only reads"),
    ("agent etcd-setup", "only reads"),
    ("agent etcd-space", "only reads"),
    ("agent forbid-fallback", "starts no program"),
    ("agent list-snapshots", "only reads"),
    ("agent live-rules", "only reads"),
    ("agent logs", "only reads"),
    ("agent send-database", "only reads"),
    ("agent send-snapshot", "only reads"),
    ("agent users", "only reads"),
    ("base/usr/bin/kill", "starts no program"),
    ("base/usr/lib/imgbuild/agent", "each action counts instead"),
    ("base/usr/lib/imgbuild/emergency", "writes through `note`"),
    (
        "base/usr/lib/imgbuild/package-scripts",
        "writes through `set-up`, which discards a failed run",
    ),
    (
        "base/usr/lib/imgbuild/package-services",
        "changes nothing that outlasts a boot",
    ),
    (
        "base/usr/lib/imgbuild/postfix-tables",
        "derives its files again at each start",
    ),
    ("base/usr/lib/imgbuild/power-button", "only reads"),
    ("base/usr/lib/imgbuild/report", "writes through `note`"),
    ("base/usr/lib/imgbuild/screen", "only writes to consoles"),
    ("etcd/etcdctl", "only starts the real etcdctl"),
    (
        "etcd/founding",
        "changes nothing that it does not delete again",
    ),
    ("etcd/prestart", "each of its steps counts instead"),
    (
        "etcd/reclaim",
        "writes no disk, and repeats what has failed",
    ),
    (
        "etcd/snapshot-schedule",
        "writes no disk, and repeats what has failed",
    ),
    ("install/init", "writes through `disk`"),
    ("install/machine", "only reads"),
    (
        "node/forward-peers",
        "changes nothing that outlasts a reboot",
    ),
    ("install/reboot", "changes no disk"),
    ("node/card-names", "changes nothing that outlasts a boot"),
    ("node/has-address", "only reads"),
];

/// Returns the relative path and the content of each text file below a directory of the repository.
fn texts(dir: &str) -> Vec<(String, String)> {
    let dir = repository().join(dir);
    let read = |file: std::path::PathBuf| {
        let text = String::from_utf8(fs_err::read(&file).unwrap()).ok()?;
        Some((file.strip_prefix(&dir).unwrap().display().to_string(), text))
    };
    files_below(&dir).into_iter().filter_map(read).collect()
}

fn is_shebang(line: &str) -> bool {
    line.starts_with("#!") && line.ends_with("sh")
}

/// Returns `agent ACTION` for each pattern `COUNT:ACTION` in the agent's dispatch.
fn actions() -> Vec<String> {
    let agent = repository().join("overlays/base/usr/lib/imgbuild/agent");
    let agent = fs_err::read_to_string(agent).unwrap();
    let (_, dispatch) = agent.split_once("\nrun_action() {").unwrap();
    let lines = dispatch.lines().take_while(|line| *line != "}");
    lines
        .filter_map(|line| Some(line.trim().split_once(')')?.0))
        .flat_map(|patterns| patterns.split(" | "))
        .filter(|pattern| !pattern.contains(' '))
        .filter_map(|pattern| Some(format!("agent {}", pattern.split_once(':')?.1)))
        .collect()
}

/// Returns the scripts and actions that the scenarios name in their source code.
fn swept() -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (_, source) in texts("tests/more/commands/sweep") {
        let literals = |call| {
            let calls = source.split(call).skip(1);
            calls.filter_map(|rest: &str| rest.split(';').next()?.split('"').nth(1))
        };
        for call in ["Scenario::new(", "Scenario::initramfs(", ".covers("] {
            names.extend(literals(call).map(str::to_owned));
        }
        let actions = literals("Scenario::agent(").filter_map(|line| line.split(' ').next());
        names.extend(actions.map(|action| format!("agent {action}")));
    }
    names
}

#[test]
fn every_script_and_action_has_a_scenario_or_a_reason() {
    let mut subjects = actions();
    assert!(subjects.len() > 20, "cannot parse the agent: {subjects:?}");
    for (path, text) in texts("overlays") {
        if text.lines().next().is_some_and(is_shebang) {
            subjects.push(path);
        }
    }
    let swept = swept();
    let names = subjects.iter().filter(|name| !swept.contains(*name));
    let unswept: BTreeSet<&str> = names.map(String::as_str).collect();
    let exempt: BTreeSet<&str> = EXEMPT.iter().map(|(name, _)| *name).collect();
    let (missing, needless) = (&unswept - &exempt, &exempt - &unswept);
    assert!(
        missing.is_empty() && needless.is_empty(),
        "add a scenario, or a reason in EXEMPT, for {missing:?}; remove {needless:?} from EXEMPT"
    );
}

#[test]
fn every_script_stops_at_an_unchecked_failure() {
    let mut wrong = Vec::new();
    for (path, text) in [texts("overlays"), texts("recipes")].concat() {
        // A recipe may contain several scripts.
        let mut lines = text.lines();
        while lines.any(is_shebang) {
            let first = lines.find(|line| !line.is_empty() && !line.starts_with('#'));
            let is_strict = match first {
                Some("set -euo pipefail" | "set -eufo pipefail") => true,
                // These also run on existing systems, where dash may lack pipefail.
                Some("set -eu" | "set -euf") => {
                    path.starts_with("etcd/") || path.starts_with("install/")
                }
                _ => false,
            };
            if !is_strict {
                wrong.push(path.clone());
            }
        }
    }
    assert!(
        wrong.is_empty(),
        "{wrong:?} must begin with `set -euo pipefail`"
    );
}
