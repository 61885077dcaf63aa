//! Compares a default node with a minimal Debian server: the jobs that systemd plans at boot, the
//! programs in PATH, and the entries of /etc. `differences.txt` gives the reason for each difference.

use super::oracle::judge::cached_tarball;
use crate::support::{imgbuild, must, repository, scratch, tool};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

const TABLE: &str = "tests/long/builds/debian_server/differences.txt";

/// Sets nothing that affects the base system, and gets a new lock.
const RECIPE: &str = r#"
cluster = { name = "plain", etcd = false }
image = { board = "vm", zstd_level = 1 }
network = { subnet = "10.40.0.0/24", gateway = "10.40.0.1", dns = ["10.40.0.1"] }
node = [{ name = "alone", address = "10.40.0.10" }]
"#;

/// Prints the boot's transaction with the systemd of the root in `$1`, which refuses to do so as
/// root. The variable hides this machine's kernel command line and consoles from the generators.
const PLAN_BOOT: &str = r#"
    mount -t proc proc "$1/proc"
    for dir in run sys tmp; do mount -t tmpfs "$dir" "$1/$dir"; done
    mkdir -p "$1/sys/fs/cgroup"
    mount -t cgroup2 -o ro cgroup "$1/sys/fs/cgroup"
    [ -e "$1/dev/null" ] || touch "$1/dev/null"
    mount --bind /dev/null "$1/dev/null"
    env -i SYSTEMD_PROC_CMDLINE=systemd.getty_auto=no "$(command -v chroot)" --userspec=65534:65534 "$1" \
        /usr/lib/systemd/systemd --test --system --no-pager --unit=multi-user.target
"#;

fn install_debian(dir: &Path) -> PathBuf {
    let options = ["--variant=important", "--include=systemd,systemd-sysv"];
    let (tar, root) = (cached_tarball("server", &options), dir.join("debian"));
    fs_err::create_dir(&root).unwrap();
    must(Command::new("tar").arg("-xf").arg(tar).arg("-C").arg(&root));
    root
}

fn build_node(dir: &Path) -> PathBuf {
    fs_err::write(dir.join("plain.toml"), RECIPE).unwrap();
    for line in [
        "lock ./plain.toml",
        "build ./plain.toml --format layers --out out",
    ] {
        must(imgbuild().current_dir(dir).args(line.split(' ')));
    }
    let (layers, root) = (dir.join("out/layers"), dir.join("node"));
    for layer in list_names(&layers) {
        let layer = layers.join(layer);
        let (layer, root) = (layer.to_str().unwrap(), root.to_str().unwrap());
        tool("unsquashfs", &["-q", "-n", "-f", "-d", root, layer]);
    }
    root
}

fn list_names(dir: &Path) -> BTreeSet<String> {
    let entries = fs_err::read_dir(dir).unwrap();
    entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}

fn list_jobs(root: &Path) -> BTreeSet<String> {
    let mut command = Command::new("unshare");
    command.args(["--mount", "--cgroup", "--net", "--pid", "--kill-child"]);
    let plan = must(command.args(["sh", "-euc", PLAN_BOOT, "sh"]).arg(root));
    plan.lines()
        .filter_map(|line| line.trim().strip_prefix("Action: "))
        .filter_map(|action| action.strip_suffix(" -> start"))
        .map(str::to_owned)
        .collect()
}

/// Returns what is compared, each as a kind and a name.
fn describe_system(root: &Path) -> BTreeSet<String> {
    let lists = [
        ("job", list_jobs(root)),
        ("program", list_names(&root.join("usr/bin"))),
        ("program", list_names(&root.join("usr/sbin"))),
        ("etc", list_names(&root.join("etc"))),
    ];
    let mut all = BTreeSet::new();
    for (kind, names) in lists {
        assert!(names.len() > 20, "{kind} in {}: {names:?}", root.display());
        all.extend(names.iter().map(|name| format!("{kind} {name}")));
    }
    all
}

/// Returns one pattern for each name in the table, such as `lacks program apt*`.
fn read_table() -> Vec<String> {
    let text = fs_err::read_to_string(repository().join(TABLE)).unwrap();
    let mut patterns = Vec::new();
    for paragraph in text.split("\n\n") {
        assert!(paragraph.starts_with("# "), "no reason for:\n{paragraph}");
        for row in paragraph.lines().filter(|line| !line.starts_with('#')) {
            let (kind, names) = row.split_once(": ").unwrap();
            patterns.extend(names.split(' ').map(|name| format!("{kind} {name}")));
        }
    }
    patterns
}

fn matches_pattern(pattern: &str, difference: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => difference.starts_with(start),
        None => difference == pattern,
    }
}

#[test]
fn default_node_differs_from_debian_only_as_listed() {
    let dir = scratch();
    let debian = describe_system(&install_debian(dir.path()));
    let node = describe_system(&build_node(dir.path()));
    let lacking = debian.difference(&node).map(|it| format!("lacks {it}"));
    let added = node.difference(&debian).map(|it| format!("adds {it}"));
    let differences: Vec<String> = lacking.chain(added).collect();
    let patterns = read_table();

    let unlisted = differences
        .iter()
        .filter(|it| !patterns.iter().any(|row| matches_pattern(row, it)))
        .map(|it| format!("not listed: the node {it}"));
    let stale = patterns
        .iter()
        .filter(|row| !differences.iter().any(|it| matches_pattern(row, it)))
        .map(|row| format!("no longer true: the node {row}"));
    let wrong: Vec<String> = unlisted.chain(stale).collect();
    assert!(
        wrong.is_empty(),
        "change the base system, or {TABLE}:\n{}",
        wrong.join("\n")
    );
}
