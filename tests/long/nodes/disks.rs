//! Data disks, missing mounts and the manual's swap file, on a booted node.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key};
use crate::support::fixtures::manual::find_block;
use crate::support::vm::boot_slots;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, run, scratch};
use std::path::Path;
use std::process::Command;

const RECIPE: &str = r#"cluster = { name = "site", etcd = false }
network.subnet = "10.40.0.0/24"
access = { deploy = true, ssh_keys = ["KEY"] }
node = [{ name = "n0", address = "10.40.0.10", disks.logs = "a-long-serial-number-of-a-real-disk" }]
disk = [{ name = "data", path = "/var/lib/app" }, { name = "logs", path = "/srv/logs" }]
file = [
    { path = "/var/lib/app/version", content = "1\n" },
    { path = "/srv/logs/readme", content = "logs\n" },
    { path = "/var/lib/usb/dir/file", content = "hidden\n" },
    { path = "/etc/fstab", replace = true, content = """
LABEL=absent /var/lib/usb ext4 nofail,x-systemd.device-timeout=1s 0 0
/var/lib/app /mnt/bound none bind,nofail 0 0
""" },
]

[image]
board = "vm"
zstd_level = 1
size = "1500M"
essential = false
kernel_modules = "needed"
encrypt = "ENCRYPT"
"#;

/// Prints the paths that root can write to.
const WRITE: &str = "for path in /var/lib/app /srv/logs /var/lib/usb /mnt/bound; do
    { touch $path/probe || mkdir -p $path/dir/probe; } 2>/dev/null && echo $path; done; true";

fn write_recipe(dir: &Path, encrypt: &str) -> String {
    let key = new_ssh_key(dir, "key");
    let public = fs_err::read_to_string(format!("{key}.pub")).unwrap();
    let swap = find_block("disks.md", "swapon");
    let recipe = RECIPE
        .replace("KEY", public.trim())
        .replace("ENCRYPT", encrypt);
    fs_err::write(dir.join("site.toml"), recipe + &swap).unwrap();
    key
}

fn exercise_disks(encrypt: &str) {
    let _slot = boot_slots::machine();
    let scratch = scratch();
    let dir = scratch.path();
    let key = write_recipe(dir, encrypt);
    let create_command = |name: &str, words: &[&str]| -> Command {
        let mut command = imgbuild();
        command
            .current_dir(dir)
            .args([name, "./site.toml"])
            .args(words);
        command
    };
    let ssh = |script: &str| {
        must(&mut create_command(
            "ssh",
            &["n0", "--", "-i", &key, script],
        ))
    };
    must(&mut create_command("lock", &[]));
    let (work, mut program) = (dir.join("work"), imgbuild());
    fs_err::create_dir(&work).unwrap();
    program.current_dir(dir);
    let out = dir.join("images/site");
    let mut cluster = Cluster::start_by(
        program,
        &work,
        dir.join("site.toml"),
        &out,
        &["--memory", "512"],
    );
    let restart = |cluster: &mut Cluster, change: &dyn Fn()| {
        ssh("sync");
        cluster.ask_lab(&["power-off", "n0"]);
        change();
        let before = cluster.console("n0").len();
        cluster.ask_lab(&["start", "n0"]);
        cluster.await_console("n0", before, " failed=", 900);
    };
    cluster.wait_healthy(&["n0"], 900);
    let warned = fs_err::read_to_string(work.join("run.log")).unwrap();
    let is_warned = warned.contains("/var/lib/usb is on LABEL=absent, which is not encrypted");
    assert_eq!(is_warned, encrypt != "no", "{warned}");
    assert_eq!(
        ssh("cat /var/lib/app/version /srv/logs/readme"),
        "1\nlogs\n"
    );
    let first_write = ssh("touch /var/lib/usb/probe 2>&1 || true");
    assert_says(&first_write, &["Read-only file system"]);
    assert_eq!(ssh(WRITE), "/var/lib/app\n/srv/logs\n/mnt/bound\n");
    assert_says(&ssh("cat /proc/swaps"), &["/var/swap"]);
    let status = must(&mut create_command("status", &[]));
    assert_says(&status, &["/var/lib/app", "/srv/logs", "mounted"]);
    let kind = if encrypt == "no" {
        "ext4"
    } else {
        "crypto_LUKS"
    };
    assert_says(&ssh("blkid -p /dev/vdb"), &[kind]);
    ssh("echo precious >/srv/logs/log");

    // One disk is replaced by a blank one, and the other grows.
    restart(&mut cluster, &|| {
        fs_err::remove_file(work.join("n0/disk-data.img")).unwrap();
        must(
            Command::new("truncate")
                .arg("-s9G")
                .arg(work.join("n0/disk-logs.img")),
        );
    });
    assert_eq!(ssh(WRITE), "/srv/logs\n");
    let status = run(&mut create_command("status", &["--json"]));
    assert_eq!(status.status.code(), Some(9));
    let status = String::from_utf8(status.stdout).unwrap();
    assert_says(
        &status,
        &[r#""state":"missing""#, "replace-disk", r#""size":9"#],
    );

    must(&mut create_command("replace-disk", &["n0", "data"]));
    let before = cluster.console("n0").len();
    must(&mut create_command("reboot", &["n0", "--yes"]));
    assert_eq!(
        ssh("cat /var/lib/app/version /srv/logs/log"),
        "1\nprecious\n"
    );
    let console = cluster.console("n0").split_off(before);
    assert!(!console.contains("Failed unmounting"), "{console}");

    let recipe = fs_err::read_to_string(dir.join("site.toml")).unwrap();
    fs_err::write(dir.join("site.toml"), recipe.replace("a-long", "a-new")).unwrap();
    let plan = run(&mut create_command("deploy", &["--dry-run"]));
    let plan = String::from_utf8([plan.stdout, plan.stderr].concat()).unwrap();
    assert_says(&plan, &["disks.d/table", "reboot"]);
    cluster.quit();
}

#[test]
fn plain_disk_is_guarded_while_missing_and_can_be_replaced() {
    exercise_disks("no");
}

#[test]
fn encrypted_disk_is_guarded_while_missing_and_can_be_replaced() {
    exercise_disks("key");
}
