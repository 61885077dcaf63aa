//! The files and nodes of every release with an agent come forward, and nothing is lost. The first
//! release had no agent: see `keep_state.rs`.

use crate::support::fixtures::inputs::{assert_says, remove_free_space, replace_in};
use crate::support::fixtures::old_lock::DAY;
use crate::support::fixtures::released_version::{Older, PREVIOUS_RELEASE, VERSION_0_5_0};
use crate::support::nodes::containers::{Containers, eventually, output};
use crate::support::servers::debian_archive::now;
use crate::support::{imgbuild, must, must_fail, run, scratch};
use std::path::Path;

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];
const HOOK: &str = "[updates]\nbefore_restart = ['echo before >>/var/events']\n\n[network]";
/// Prints what a deploy must not change.
const IDENTITY: &str = "cat /etc/machine-id /etc/kubernetes/pki/etcd/*.key
    cat /etc/ssh/ssh_host_*key; id etcd; ls /usr/lib/modules";

/// The commit, and whether its nodes run `before_restart`.
macro_rules! releases {
    ($($name:ident: $commit:expr, $has_hook:expr;)*) => {$(
        #[test]
        fn $name() {
            come_forward($commit, $has_hook);
        }
    )*};
}

releases! {
    first_agent: "1830d8f", false;
    first_automatic_updates: "2e30602", false;
    first_locks_with_ids: "5ac7da5f", true;
    version_0_2_0: "fcdc6802", true;
    version_0_3_0: "3f9328e4", true;
    version_0_4_0: "268ce251", true;
    version_0_5_0: "90cff779", true;
    version_0_6_0: "f398b18f", true;
}

fn build(older: &Older, recipe: &Path, out: &Path, options: &[&str]) {
    let mut build = older.imgbuild();
    must(
        build
            .arg("build")
            .arg(recipe)
            .arg("--out")
            .arg(out)
            .args(options),
    );
}

/// Builds the same system with certificates that have expired.
fn build_expired(older: &Older, recipe: &Path, out: &Path) {
    let lock = recipe.with_extension("lock");
    let saved = [recipe, &lock].map(|file| (file, fs_err::read(file).unwrap()));
    replace_in(recipe, "leaf_days = 3650", "leaf_days = 30");
    replace_in(
        &lock,
        "\nepoch = ",
        &format!("\ncertificates = {}\nepoch = ", now() - 60 * DAY),
    );
    let help = must(older.imgbuild().args(["build", "--help"]));
    let option = Some("--allow-expired").filter(|option| help.contains(option));
    build(older, recipe, out, option.as_slice());
    for (file, bytes) in saved {
        fs_err::write(file, bytes).unwrap();
    }
}

fn come_forward(commit: &str, has_hook: bool) {
    let takes_every_command = [VERSION_0_5_0, PREVIOUS_RELEASE].contains(&commit);
    let (older, dir) = (Older::compile(commit), scratch());
    let recipe = older.recipe_copy(&dir.path().join("recipe"), "vm-3node");
    let (out, expired) = (dir.path().join("out"), dir.path().join("expired"));
    remove_free_space(&recipe);
    if has_hook {
        replace_in(&recipe, "[network]", HOOK);
    }
    build(&older, &recipe, &out, &[]);
    build_expired(&older, &recipe, &expired);
    let nodes = Containers::start(&recipe, &out, "10.40.0.1/24", &NODES);
    let sh = |node, script| eventually(script, || output(&mut nodes.shell(node, script)));
    let command = |line: &str| must(&mut nodes.imgbuild(line));
    for node in NODES {
        sh(
            node,
            "etcdctl put kept a; echo kept >/var/kept; systemctl is-active multi-user.target",
        );
    }
    let identities = NODES.map(|node| sh(node, IDENTITY));

    // Looking at the cluster needs no deploy.
    let status = String::from_utf8(run(&mut nodes.imgbuild("status")).stdout).unwrap();
    assert_says(&status, &["etcd-2 was built by an older imgbuild"]);
    command("snapshot before.db");
    if takes_every_command {
        for line in [
            "logs etcd-0",
            "renew",
            "member replace etcd-2 --yes",
            "restore before.db --confirm vm-3node",
        ] {
            if line.starts_with("member") {
                sh("etcd-2", "systemctl stop etcd");
            }
            command(line);
        }
    } else {
        for line in [
            "renew",
            "reboot --yes",
            "deploy --rollback",
            "restore before.db --confirm vm-3node",
        ] {
            assert_says(&must_fail(&mut nodes.imgbuild(line), 9), &["deploy first"]);
        }
    }

    // One node comes forward in a working cluster, with the lock as it is.
    command("deploy etcd-0");
    if has_hook {
        assert_eq!(sh("etcd-0", "cat /var/events"), "before\n");
    }

    // The others have expired by then, so that there is no quorum.
    for node in &NODES[1..] {
        nodes.power_off(node);
        nodes.replace_system(node, &expired.join(format!("{node}.img")));
        nodes.power_on(node);
        sh(node, "systemctl is-active ssh");
    }
    if takes_every_command {
        command("renew");
    } else {
        must(
            imgbuild()
                .arg("lock")
                .arg(&recipe)
                .args(["--renew", "--offline"]),
        );
    }
    command("deploy --yes");
    nodes.wait_healthy();

    assert!(!command("status").contains("older imgbuild"));
    for (node, identity) in NODES.iter().zip(identities) {
        assert_eq!(sh(node, IDENTITY), identity, "{node}");
        assert_eq!(
            sh(node, "etcdctl get kept --print-value-only; cat /var/kept"),
            "a\nkept\n"
        );
    }
    sh("etcd-0", "etcdctl del kept");
    command("restore before.db --confirm vm-3node");
    assert_eq!(sh("etcd-1", "etcdctl get kept --print-value-only"), "a\n");
}
