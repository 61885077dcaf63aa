//! Changing the packages of a locked recipe and of a running node.

use crate::support::fixtures::etcd_archive::lock;
use crate::support::fixtures::inputs::{assert_says, scratch_beside_store, small_copy};
use crate::support::nodes::namespaces::Machines;
use crate::support::program::json_output::message;
use crate::support::servers::apt_repository::{Made, Repository};
use crate::support::servers::debian_archive::{Archive, now};
use crate::support::servers::http::Server;
use crate::support::{build, imgbuild, must, must_fail, repository};
use serde_json::{Value, json};
use std::path::PathBuf;
use toml::Table;

/// A recipe whose repository has two versions of `app`, and packages that create a user each.
struct Case {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    archive: Archive,
    server: Server,
}

impl Case {
    fn new() -> Self {
        let dir = scratch_beside_store();
        let recipe = small_copy(&dir.path().join("recipe"), "vm-3node");
        // The archive lists the lock's packages, but they come from the store.
        let text = fs_err::read_to_string(&recipe).unwrap();
        fs_err::write(
            &recipe,
            text.replace("[image]\n", "[image]\nzstd_level = 1\n"),
        )
        .unwrap();
        let mut fill = imgbuild();
        fill.arg("build")
            .arg(&recipe)
            .args(["--format", "layers", "--out"]);
        must(fill.arg(dir.path().join("layers")));
        let file = recipe.with_extension("lock");
        let archive = Archive::of_lock(&dir.path().join("archive"), &file, "amd64");
        fs_err::remove_file(file).unwrap();
        let site = dir.path().join("site");
        let repository = Repository::new(&site, 11);
        let mut paths = Vec::new();
        for (name, version, fields) in [
            (
                "app",
                "1.33.4-1",
                "Depends: systemd, app-common (= 1.33.4-1)\n",
            ),
            (
                "app",
                "1.34.1-1",
                "Depends: systemd, app-common (= 1.34.1-1)\n",
            ),
            ("app-common", "1.33.4-1", "Depends: systemd\n"),
            ("app-common", "1.34.1-1", "Depends: systemd\n"),
            ("acme", "1", "Depends: systemd\n"),
            ("zulu", "1", "Depends: systemd\n"),
        ] {
            let script = format!("#!/bin/sh\nsystemd-sysusers --inline 'u {name} -'\n");
            let (program, path) = (
                format!("usr/share/{name}/version"),
                format!("{name}_{version}.deb"),
            );
            let files = &[
                ("DEBIAN/postinst", script.as_str()),
                (program.as_str(), version),
            ];
            repository.make(
                &path,
                &Made {
                    name,
                    version,
                    fields,
                    files,
                },
            );
            paths.push(path);
        }
        let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
        repository.publish("stable", &paths, now() + 86_400);
        repository.save_key(&recipe.with_file_name("acme.asc"));
        let server = Server::start(&site);
        Self {
            dir,
            recipe,
            archive,
            server,
        }
    }

    /// Writes the recipe. `rest` continues the section of its first node.
    fn write(&self, packages: &str, rest: &str) {
        let text = format!(
            "[cluster]\nname = 'second'\netcd = false\n\
             [image]\nboard = 'vm'\nessential = false\nkernel_modules = 'needed'\nzstd_level = 1\n\
             packages = [{packages}]\n\
             [network]\nsubnet = '10.40.0.0/24'\n[access]\ndeploy = true\n\
             [[repository]]\nname = 'acme'\nurl = '{}'\nsuite = 'stable'\nsigned_by = 'acme.asc'\n\
             [[node]]\nname = 'n0'\naddress = '10.40.0.10'\n{rest}",
            self.server.url("")
        );
        fs_err::write(&self.recipe, text).unwrap();
    }

    fn lock(&self, packages: &str, rest: &str) -> Table {
        self.write(packages, rest);
        must(&mut lock(&self.recipe, &self.archive, &[]));
        fs_err::read_to_string(self.lock_path())
            .unwrap()
            .parse()
            .unwrap()
    }

    fn lock_path(&self) -> PathBuf {
        self.recipe.with_extension("lock")
    }

    /// Writes the lock as older versions did.
    fn write_without_ids(&self, mut lock: Table) {
        lock.remove("ids");
        fs_err::write(self.lock_path(), lock.to_string()).unwrap();
    }
}

const SECOND_NODE: &str = "[[node]]\nname = 'n1'\naddress = '10.40.0.11'\n";

/// Returns the UID that a lock pins for a package's user on a node.
fn uid(lock: &Table, node: &str, user: &str) -> i64 {
    let ids = &lock["ids"]["packages"];
    let own = ids
        .get("node")
        .and_then(|all| all.get(node)?.get("users")?.get(user));
    own.unwrap_or_else(|| &ids["users"][user])
        .as_integer()
        .unwrap()
}

fn versions(lock: &Table, name: &str) -> Vec<String> {
    let all = lock["debian"]["package"].as_array().unwrap().iter();
    all.filter(|package| package["name"].as_str() == Some(name))
        .map(|package| package["version"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn lock_pins_ids_and_chosen_versions() {
    let case = Case::new();
    let users = "[[user]]\nname = 'anna'\n[[user]]\nname = 'ben'\n";
    let alone = uid(&case.lock("'zulu'", ""), "n0", "zulu");

    fs_err::remove_file(case.lock_path()).unwrap();
    let both = case.lock("'acme', 'zulu'", "");
    assert_ne!(uid(&both, "n0", "zulu"), alone);

    // In an older lock, the user has a different number on the node with one more package.
    fs_err::remove_file(case.lock_path()).unwrap();
    let first = case.lock(
        "'zulu'",
        &format!("{SECOND_NODE}packages = ['acme']\n{users}"),
    );
    assert_eq!(uid(&first, "n1", "zulu"), alone);
    case.write_without_ids(first);
    let old = format!("packages = ['app=1.33.*']\n{SECOND_NODE}{users}");
    let second = case.lock("'zulu', 'app'", &old);
    assert_eq!(uid(&second, "n0", "zulu"), alone);
    for user in ["zulu", "acme", "sshd"] {
        assert_eq!(uid(&second, "n1", user), uid(&both, "n0", user), "{user}");
    }
    assert_eq!(versions(&second, "app-common"), ["1.33.4-1", "1.34.1-1"]);

    let users = "[[user]]\nname = 'carl'\n[[user]]\nname = 'ben'\n";
    case.write("'zulu', 'app=1.33.4-1'", &format!("{SECOND_NODE}{users}"));
    let stale = must_fail(imgbuild().arg("build").arg(&case.recipe), 4);
    assert_says(&stale, &["package.app.version"]);
    let third = case.lock("'zulu', 'app=1.33.4-1'", &format!("{SECOND_NODE}{users}"));
    assert_eq!(versions(&third, "app-common"), ["1.33.4-1"]);
    assert_eq!(third["ids"]["packages"], second["ids"]["packages"]);
    let expected: Table = "anna = 1000\nben = 1001\ncarl = 1002".parse().unwrap();
    assert_eq!(
        third["ids"]["recipe"]["users"],
        toml::Value::Table(expected)
    );

    case.write("'app=1.35.*'", "");
    let error = must_fail(&mut lock(&case.recipe, &case.archive, &[]), 3);
    assert_says(&error, &["1.34.1-1, 1.33.4-1", "app=1.34.1-1"]);
}

#[test]
fn deploy_lists_packages_and_keeps_the_ids_of_a_running_node() {
    let case = Case::new();
    case.lock("'zulu', 'app=1.33.*'", "");
    let out = build(case.recipe.to_str().unwrap(), &case.dir.path().join("out"));
    let nodes = Machines::start_nodes(&case.recipe, &out, &[("n0", "10.40.0.10")]);
    let on_node = |script| must(&mut nodes.shell("n0", "root", script));
    let before = on_node("cat /etc/passwd /etc/group");

    // Older versions renumbered the users.
    fs_err::remove_file(case.lock_path()).unwrap();
    case.write_without_ids(case.lock("'acme', 'app'", ""));
    let error = must_fail(&mut nodes.imgbuild("deploy"), 1);
    assert_says(
        &error,
        &[
            "the user app has UID",
            "the group app has GID",
            "--keep-ids",
        ],
    );

    let lock = fs_err::read(case.lock_path()).unwrap();
    let packages = || -> Value {
        let printed = must(&mut nodes.imgbuild("deploy --keep-ids --dry-run --json"));
        message(&printed)["data"]["nodes"][0]["packages"].clone()
    };
    let expected = |app: Option<&str>, zulu: Option<&str>| {
        json!([
            {"name": "acme", "change": "added", "old": null, "new": "1"},
            {"name": "app", "change": "changed", "old": app, "new": "1.34.1-1"},
            {"name": "app-common", "change": "changed", "old": app, "new": "1.34.1-1"},
            {"name": "zulu", "change": "removed", "old": zulu, "new": null},
        ])
    };
    assert_eq!(packages(), expected(Some("1.33.4-1"), Some("1")));

    // A damaged base layer must not block the deploy that replaces it.
    let layers = "mount -o remount,rw /run/initramfs/boot; cd /run/initramfs/boot/layers";
    let on_layers = |script| must(&mut nodes.shell("n0", "root", &format!("{layers}; {script}")));
    on_layers("set -- 00-*; mv $1 ../real; echo unmountable >$1");
    assert_eq!(packages(), json!([]));
    on_layers("mv ../real 00-*");

    // The first agents report no packages and no groups.
    let agent = nodes.root("n0").join("usr/lib/imgbuild/agent");
    let released = repository().join("tests/released/2e30602/node/agent");
    fs_err::write(agent, fs_err::read(released).unwrap()).unwrap();
    assert_eq!(packages(), json!([]));
    assert_eq!(fs_err::read(case.lock_path()).unwrap(), lock);

    must(&mut nodes.imgbuild("deploy --keep-ids"));
    let after = on_node("cat /etc/passwd /etc/group");
    let mut kept = before.lines().filter(|line| !line.starts_with("zulu:"));
    assert_eq!(kept.find(|line| !after.contains(line)), None, "{after}");
    let plan = must(&mut nodes.imgbuild("deploy --rollback --dry-run"));
    assert_says(&plan, &["packages on n0:", "zulu added - 1"]);
}
