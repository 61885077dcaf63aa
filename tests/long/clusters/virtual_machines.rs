//! `vm-3node` boots under UEFI, forms a cluster and survives common failures. Two nodes are flashed
//! from one published image without secrets and then given their node layers. The third is an
//! appliance.

use crate::support::fixtures::inputs::recipe_copy;
use crate::support::nodes::first_year::Year;
use crate::support::program::json_output::message;
use crate::support::servers::debian_archive::now;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::vm::qemu::{ChangedQemu, DiskFile, built};
use crate::support::{imgbuild, must, on_boot_partition, run, scratch, tool};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

const NODES: [&str; 3] = ["etcd-0", "etcd-1", "etcd-2"];

/// Nodes flashed from the published image.
const FLASHED: [&str; 2] = ["etcd-0", "etcd-1"];

#[test]
fn three_vms_form_a_cluster_and_survive_failures() {
    let _turn = boot_slots::cluster(3);
    let dir = scratch();
    let recipe = recipe_copy(&dir.path().join("recipe"), "vm-3node");
    let (out, work) = (dir.path().join("out"), dir.path().join("work"));
    flash_published(&recipe, dir.path(), &work);
    let mut build = imgbuild();
    build.arg("build").arg(&recipe).arg("--out").arg(&out);
    must(build.args(["--quiet", "--format", "vmdk"]));
    let unused = dir.path().join("unused.img");
    copy_sparse(&work.join("etcd-1/disk.img"), &unused);
    let disk = DiskFile {
        node: NODES[2],
        path: built(&out, NODES[2], ".vmdk"),
        format: "vmdk",
        appliance: true,
    };
    let appliance = ChangedQemu::booting("qemu-system-x86_64", vec![disk]);

    let options = ["--memory", "256"];
    let mut cluster = Cluster::start_by(appliance.imgbuild(), &work, &recipe, &out, &options);
    cluster.wait_healthy(&NODES, 900);
    cluster.wait_clean(&FLASHED, 300);
    cluster.assert_no_data_in_ram(FLASHED[0]);
    appliance.assert_used();

    // A key written through one member can be read through the others, and each lists all three
    // members.
    cluster.put("etcd-0", "first", "one");
    assert_eq!(cluster.get("etcd-1", "first").as_deref(), Some("one"));
    assert_eq!(cluster.get("etcd-2", "first").as_deref(), Some("one"));
    for node in NODES {
        let members = cluster.members(node);
        let names: Vec<&str> = members.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, NODES);
    }

    // Without a client certificate, the connection is rejected at the TLS level (curl exit code 56,
    // or 35 with TLS 1.2).
    let endpoint = cluster.node("etcd-0").endpoint;
    let anonymous = run(Command::new("curl")
        .args(["--silent", "--show-error", "--insecure", "--max-time", "20"])
        .args(["--noproxy", "*"])
        .arg(format!("{endpoint}/health")));
    let output = String::from_utf8_lossy(&anonymous.stderr);
    assert!(
        matches!(anonymous.status.code(), Some(35 | 56)) && output.contains("certificate"),
        "a member served a stranger, or could not be asked: {output}"
    );

    // Writes continue after a node and its disk are lost. With a new disk from the same image and
    // renewed certificates, the node rejoins as a new member.
    let status = || {
        let mut status = imgbuild();
        status.arg("status").arg(&recipe);
        status.args(["--json", "--out"]).arg(&out);
        message(&must(&mut status))["data"].clone()
    };
    let (before, id) = (
        cluster.served_until("etcd-1"),
        status()["members"][1]["id"].clone(),
    );
    cluster.command("kill etcd-1");
    cluster.wait("etcd-1 off", 30, |nodes| nodes["etcd-1"].state == "off");
    cluster.put("etcd-0", "second", "two");
    copy_sparse(&unused, &cluster.disk("etcd-1"));
    renew(&recipe, "etcd-1", &cluster.disk("etcd-1"), dir.path());
    cluster.command("start etcd-1");
    let year = Year::new(&recipe, &out);
    must(&mut year.command("imgbuild member vm-3node replace etcd-1"));
    cluster.wait_healthy(&NODES, 120);
    assert_eq!(cluster.get("etcd-1", "second").as_deref(), Some("two"));
    assert_ne!(cluster.served_until("etcd-1"), before);
    let now = status();
    assert_ne!(now["members"][1]["id"], id);
    assert_eq!(now["may_fail"], 1, "{now:#}");
    assert_eq!(now["nodes"][2]["generation"], 0, "{now:#}");

    // While one node is partitioned, only the other two make progress. It catches up after
    // reconnecting.
    cluster.command("cut etcd-2");
    cluster.wait("etcd-2 unhealthy", 120, |nodes| {
        !nodes["etcd-2"].is_healthy()
    });
    cluster.put("etcd-0", "third", "three");
    cluster.command("connect etcd-2");
    cluster.wait_healthy(&NODES, 300);
    assert_eq!(cluster.get("etcd-2", "third").as_deref(), Some("three"));

    cluster.quit();
}

/// Copies a file, keeping it sparse.
fn copy_sparse(from: &Path, to: &Path) {
    let paths = [from, to].map(|path| path.to_str().unwrap());
    tool("cp", &["--sparse=always", paths[0], paths[1]]);
}

/// Publishes the recipe's image, flashes it to two node disks in `work`, and copies each node's
/// layer onto its disk as a user would from any laptop.
fn flash_published(recipe: &Path, scratch: &Path, work: &Path) {
    let release = scratch.join("release");
    let mut publish = imgbuild();
    publish.arg("release").arg(recipe).arg("--quiet");
    must(publish.arg("--out").arg(&release));
    let published = release.join("vm-3node-amd64.img.zst");
    for node in FLASHED {
        let disk = work.join(node).join("disk.img");
        fs_err::create_dir_all(disk.parent().unwrap()).unwrap();
        let file = fs_err::File::create(&disk).unwrap();
        file.set_len(2 << 30).unwrap();
        let mut flash = imgbuild();
        flash.args(["flash", "--yes", "--image"]).arg(&published);
        must(flash.arg(&disk));
        let layer = node_layer(imgbuild(), recipe, node, &scratch.join("layers"));
        let mode = fs_err::metadata(&layer).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        on_boot_partition("mcopy", &disk, &[layer.to_str().unwrap(), "::layers/"]);
    }
}

/// Renews certificates as the README describes: builds the node layer with a new timestamp and
/// replaces the old one on the boot partition.
fn renew(recipe: &Path, node: &str, disk: &Path, scratch: &Path) {
    let mut renewing = imgbuild();
    renewing.env("SOURCE_DATE_EPOCH", now().to_string());
    let fresh = node_layer(renewing, recipe, node, &scratch.join("renewed"));
    let old = format!("::layers/20-{node}-*");
    on_boot_partition("mdel", disk, &[&old]);
    on_boot_partition("mcopy", disk, &[fresh.to_str().unwrap(), "::layers/"]);
}

/// Builds a node's layer into `to` and returns its path, which is the only one there named after
/// the node.
fn node_layer(mut program: Command, recipe: &Path, node: &str, to: &Path) -> PathBuf {
    program.arg("node-layer").arg(recipe).arg(node).arg("--out");
    must(program.arg(to));
    let files = fs_err::read_dir(to).unwrap();
    files
        .map(|entry| entry.unwrap().path())
        .find(|path| path.to_str().unwrap().contains(&format!("/20-{node}-")))
        .unwrap()
}
