//! Migrates the data of an externally managed cluster onto running nodes, following
//! docs/existing-systems.md.

use crate::support::deadline::Deadline;
use crate::support::fixtures::inputs::{object, packages, recipe_copy};
use crate::support::nodes::namespaces::Machines;
use crate::support::servers::port::free_port;
use crate::support::{build, must, scratch, shared_store};
use std::path::Path;
use std::process::{Child, Command};

/// Debian's etcd, listening only on loopback.
struct Old {
    child: Child,
    endpoint: String,
}

impl Old {
    fn start(dir: &Path) -> Self {
        // Build once so that Debian's packages are in the store.
        let recipe = recipe_copy(&dir.join("debian"), "debian-3node");
        build(recipe.to_str().unwrap(), &dir.join("images"));
        let lock = recipe.with_extension("lock");
        let debs = packages(&lock).into_iter();
        for package in debs.filter(|one| one.name.starts_with("etcd-")) {
            let deb = object(&shared_store(), &package.sha256);
            must(Command::new("dpkg-deb").arg("-x").arg(deb).arg(dir));
        }
        let (client, peer) = (free_port(), free_port());
        let endpoint = format!("http://127.0.0.1:{client}");
        let peer = format!("http://127.0.0.1:{peer}");
        let child = Command::new(dir.join("usr/bin/etcd"))
            .arg("--data-dir")
            .arg(dir.join("data"))
            .args(["--name", "old", "--initial-cluster", &format!("old={peer}")])
            .args([
                "--listen-peer-urls",
                &peer,
                "--initial-advertise-peer-urls",
                &peer,
            ])
            .args([
                "--listen-client-urls",
                &endpoint,
                "--advertise-client-urls",
                &endpoint,
            ])
            .spawn()
            .unwrap();
        Self { child, endpoint }
    }

    fn etcdctl(&self, dir: &Path) -> Command {
        let mut etcdctl = Command::new(dir.join("usr/bin/etcdctl"));
        etcdctl.args(["--endpoints", &self.endpoint]);
        etcdctl
    }
}

impl Drop for Old {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn migrates_data_from_an_external_cluster() {
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let nodes = Machines::start(&recipe, &out, 3);
    must(&mut nodes.imgbuild("etcdctl put later lost"));

    let old = Old::start(dir.path());
    let deadline = Deadline::after_secs(60);
    while !old
        .etcdctl(dir.path())
        .args(["put", "/app/a", "from-before"])
        .status()
        .unwrap()
        .success()
    {
        assert!(!deadline.has_passed(), "the old etcd does not respond");
    }
    let file = dir.path().join("old.db");
    must(
        old.etcdctl(dir.path())
            .args(["snapshot", "save"])
            .arg(&file),
    );
    drop(old);

    let mut restore = nodes.imgbuild("restore --confirm vm-3node");
    must(restore.arg(file));
    nodes.wait();
    assert_eq!(nodes.get("/app/a"), "from-before");
    let keys = must(&mut nodes.imgbuild("etcdctl get --from-key --keys-only a"));
    assert_eq!(keys.trim(), "", "only what was there before");
    let keys = must(&mut nodes.imgbuild("etcdctl get --prefix --keys-only /"));
    assert_eq!(keys.trim(), "/app/a");
}
