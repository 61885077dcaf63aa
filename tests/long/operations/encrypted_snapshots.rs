//! Scheduled snapshots with `recipients`, from the node to MinIO and back.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key, replace_in};
use crate::support::nodes::containers::Containers;
use crate::support::servers::cache_storage::KEY;
use crate::support::servers::minio::{create_certificate, download, serve_s3};
use crate::support::vm::secured_node::shell_in;
use crate::support::{must, run, scratch};

const RECIPE: &str = r#"cluster.name = "c"
image = { board = "vm", zstd_level = 1, essential = false, kernel_modules = "needed" }
etcd.source = "debian"
network.subnet = "10.40.0.0/24"
access.deploy = true
node = [{ name = "n0", address = "10.40.0.10" }]
file = [{ path = "/usr/local/share/ca-certificates/s3.crt", source = "tls/public.crt" }]
snapshots = { every = "weekly", url = "https://10.40.0.1/backups", credentials = "s3", recipients = "keys" }
"#;

#[test]
fn only_the_recipients_can_restore_them() {
    let dir = scratch();
    let sh = |script: &str| shell_in(dir.path(), script);
    let recipe = dir.path().join("c.toml");
    fs_err::write(&recipe, RECIPE).unwrap();
    fs_err::write(dir.path().join("s3"), KEY.join(":")).unwrap();
    create_certificate(dir.path());
    new_ssh_key(dir.path(), "ssh");
    sh("age-keygen -o identity; cp identity keys");
    assert_says(&sh("! imgbuild lock c.toml 2>&1"), &["is a private key"]);
    sh(
        r"{ age-keygen -y identity; cat ssh.pub; } | sed 's/.*/ &\r/' >keys; imgbuild lock c.toml; imgbuild build c.toml",
    );
    let nodes = Containers::start(
        &recipe,
        &dir.path().join("images/c"),
        "10.40.0.1/24",
        &["n0"],
    );
    let _s3 = serve_s3(&nodes, &dir.path().join("buckets"));
    nodes.wait_healthy();

    // The first one is from before the recipe had recipients.
    let script = "set -e; mkdir -p /var/lib/etcd-snapshots; cd /var/lib/etcd-snapshots
        { etcdctl put key precious; etcdctl snapshot save 2020-01-01T000000Z.db
        systemctl start etcd-snapshot; etcdctl del key; } >&2; ls";
    let names = must(&mut nodes.shell("n0", script));
    assert_eq!(names.lines().count(), 2, "{names}");
    for name in names.lines() {
        must(download(&nodes, &format!("n0/{name}")).args(["-o", "copy.db"]));
        let local = nodes.root("n0").join("var/lib/etcd-snapshots").join(name);
        sh(&format!(
            "cmp copy.db {}; age -d -i ssh copy.db | grep -c precious",
            local.display()
        ));
    }
    assert!(
        !run(&mut nodes.imgbuild("restore copy.db --confirm c"))
            .status
            .success()
    );
    must(&mut nodes.imgbuild("restore copy.db --confirm c --identity identity"));
    assert_says(
        &must(&mut nodes.shell("n0", "etcdctl get key")),
        &["precious"],
    );
    sh("imgbuild release c.toml --compression raw; imgbuild verify releases/c --rebuild");

    let is_warned = || sh("imgbuild show c.toml 2>&1").contains("uploads plain snapshots");
    replace_in(&recipe, "zstd_level", "encrypt = 'key', zstd_level");
    assert!(!is_warned());
    replace_in(&recipe, ", recipients = \"keys\"", "");
    assert!(is_warned());
}
