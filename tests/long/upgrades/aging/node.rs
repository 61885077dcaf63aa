//! The node that grows old. It runs in namespaces, with its own layers, ssh server and agent, and
//! with as much space for them as its image has.

use crate::support::fixtures::inputs::files_below;
use crate::support::nodes::namespaces::Machines;
use crate::support::{must, on_boot_partition};
use imgbuild_recipe::Recipe;
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The directories of an amd64 system that let this machine run any node's scripts.
const PROGRAMS: [&str; 8] = [
    "lib64",
    "usr/bin",
    "usr/lib/openssh",
    "usr/lib/x86_64-linux-gnu",
    "usr/lib64",
    "usr/libexec",
    "usr/local/bin",
    "usr/sbin",
];

/// Does what imgbuild-var.service does at each boot.
const SYNC_VAR: &str = "set -e; mount --mkdir --bind / /run/image; \
    mount --mkdir --bind /run/image/var /run/initramfs/var; /usr/lib/imgbuild/sync-state var";

/// The agent hashes at a low priority, which is slow on a busy machine.
const SETSID: &str = r#"case $* in *sha256sum) exec sha256sum ;; esac; exec /usr/bin/setsid "$@""#;

/// File sizes by path.
pub(super) type Sizes = BTreeMap<String, u64>;

pub(super) struct Node {
    pub(super) machines: Machines,
    name: String,
}

impl Node {
    /// Starts the recipe's first node from its image. `layers` has the layers of an amd64 system.
    pub(super) fn start(path: &Path, recipe: &Recipe, out: &Path, layers: &Path) -> Self {
        let node = &recipe.nodes[0];
        let (name, address) = (node.name.to_string(), node.address.to_string());
        let programs = unpack_programs(layers, &out.with_file_name("programs"));
        let machine = match node.machine().arch.debian() {
            "armhf" => "armv7l",
            "arm64" => "aarch64",
            _ => "x86_64",
        };
        let uname = format!("case $1 in -m) echo {machine} ;; *) ls /usr/lib/modules ;; esac");
        for (program, script) in [("usr/bin/uname", &*uname), ("usr/sbin/setsid", SETSID)] {
            let file = programs.join(program);
            fs_err::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
            fs_err::set_permissions(file, std::fs::Permissions::from_mode(0o755)).unwrap();
        }
        let firmware = if node.machine().is_raspberry_pi() {
            "pi"
        } else {
            "uefi"
        };
        let machines =
            Machines::start_with_programs(path, out, (&name, &address), firmware, &programs);
        let node = Self { machines, name };
        node.limit_boot_partition(&out.join(format!("{}.img", node.name)));
        node.sync_var();
        node
    }

    /// Leaves the node as many free bytes as mtools finds in its image.
    fn limit_boot_partition(&self, image: &Path) {
        let listing = on_boot_partition("mdir", image, &["::"]);
        let free = listing.lines().find_map(|it| it.strip_suffix("bytes free"));
        let free: u64 = free.unwrap().replace(' ', "").parse().unwrap();
        let sizes = self.measure_boot_partition().into_values();
        // tmpfs allocates whole pages.
        let used: u64 = sizes.map(|size| size.next_multiple_of(4096)).sum();
        let size = used + free;
        self.run(&format!("mount -o remount,size={size} /run/initramfs/boot"));
    }

    #[track_caller]
    pub(super) fn run(&self, script: &str) -> String {
        must(&mut self.machines.shell(&self.name, "root", script))
    }

    pub(super) fn sync_var(&self) {
        self.run(SYNC_VAR);
    }

    /// Returns the running generation's package database.
    pub(super) fn list_packages(&self) -> String {
        self.run("cat /run/initramfs/var/lib/dpkg/status")
    }

    pub(super) fn measure_boot_partition(&self) -> Sizes {
        self.measure_files("run/initramfs/boot")
    }

    /// Leaves out etcd's data, and the logs that replace the journal in these namespaces.
    pub(super) fn measure_var(&self) -> Sizes {
        let mut sizes = self.measure_files("var");
        sizes.retain(|path, _| path.contains('/') && !path.starts_with("lib/etcd/"));
        sizes
    }

    fn measure_files(&self, dir: &str) -> Sizes {
        let dir = self.machines.root(&self.name).join(dir);
        let measure = |file: PathBuf| {
            let path = file.strip_prefix(&dir).unwrap().display().to_string();
            (path, fs_err::symlink_metadata(&file).unwrap().len())
        };
        files_below(&dir).into_iter().map(measure).collect()
    }
}

fn unpack_programs(layers: &Path, to: &Path) -> PathBuf {
    for layer in files_below(layers) {
        let name = layer.file_name().unwrap().to_str().unwrap();
        if name.starts_with("00-base") || name.starts_with("10-etcd") {
            let mut unsquashfs = Command::new("unsquashfs");
            unsquashfs.args(["-q", "-n", "-f", "-d"]).arg(to);
            must(unsquashfs.arg(layer).args(PROGRAMS));
        }
    }
    to.to_owned()
}
