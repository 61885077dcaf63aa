//! The base layer of `tests/recipes/services.toml`, in which the judges run.

use crate::support::fixtures::inputs::own_recipe;
use crate::support::{imgbuild, must, shared_scratch};
use imgbuild_base::{Epoch, Meta, Tree, TreePath};
use imgbuild_formats::squashfs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;

pub(super) const RECIPE: &str = r#"
[cluster]
name = "services"
etcd = false
[image]
board = "vm"
packages = ["podman"]
kernel_modules = "needed"
zstd_level = 1
[network]
subnet = "10.45.0.0/24"
[access]
console = "shell"
[[node]]
name = "alone"
address = "10.45.0.10"
"#;

/// Stacks the layers in the arguments at `root`, with the working directory at /mnt. A read-only
/// /sys tells networkd not to wait for udev.
const MOUNT: &str = r#"
    mkdir -p root layers
    mount -t tmpfs layers layers
    mkdir layers/upper layers/work
    lower=
    for layer; do
        mkdir "layers/${layer##*/}"
        mount -t squashfs -o ro,loop "$layer" "layers/${layer##*/}"
        lower=layers/${layer##*/}${lower:+:$lower}
    done
    mount -t overlay -o "lowerdir=$lower,upperdir=layers/upper,workdir=layers/work" root root
    mount --bind . root/mnt
    mount -t proc proc root/proc
    mount -t tmpfs -o ro sys root/sys
    echo 0123456789abcdef0123456789abcdef >root/etc/machine-id
    touch root/dev/null
    mount --bind /dev/null root/dev/null
    chroot root install -d -o systemd-network -g systemd-network /run/systemd/netif
"#;

pub(super) static BASE: LazyLock<PathBuf> = LazyLock::new(|| {
    let dir = shared_scratch();
    must(&mut build_command(&dir, "", |lock| lock));
    layers(&dir).remove(0)
});

pub(super) static OUTLINE: LazyLock<Tree> = LazyLock::new(|| {
    let image = fs_err::read(&*BASE).unwrap();
    let mut outline = imgbuild_system::outline(&squashfs::read(&image).unwrap());
    // Every case copies the tree several times.
    outline
        .retain(|path, _| !path.is_within("usr/share") && !path.as_str().contains("-linux-gnu/"));
    // A build would add the modules that a case's network needs.
    for module in ["8021q", "bonding", "wireguard"] {
        let path = TreePath::new(&format!("usr/lib/modules/6.12/kernel/{module}.ko.xz")).unwrap();
        outline.put_file(path, Meta::root(0o644, Epoch::ZERO), "");
    }
    outline
});

/// Returns the command that builds the layers of [`RECIPE`] with additional sections.
pub(super) fn build_command(
    dir: &Path,
    sections: &str,
    edit_lock: fn(String) -> String,
) -> Command {
    let recipe = own_recipe(dir, "services");
    let text = format!("include = ['files/greeter.toml']\n{RECIPE}{sections}");
    fs_err::write(&recipe, text).unwrap();
    let lock = recipe.with_extension("lock");
    fs_err::write(&lock, edit_lock(fs_err::read_to_string(&lock).unwrap())).unwrap();
    let mut command = imgbuild();
    command.arg("build").arg(recipe);
    command
        .args(["--format", "layers", "--out"])
        .arg(dir.join("out"));
    command
}

#[track_caller]
pub(super) fn warnings(output: Output) -> String {
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{text}");
    text
}

/// Returns the layers that [`build_command`] wrote, lowest first.
pub(super) fn layers(dir: &Path) -> Vec<PathBuf> {
    let entries = fs_err::read_dir(dir.join("out/layers")).unwrap();
    let mut layers: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    layers.sort();
    layers
}

/// Runs a script in `dir` after [`MOUNT`], in new namespaces, and returns its output.
pub(super) fn with_root(dir: &Path, layers: &[PathBuf], script: &str) -> String {
    let mut command = Command::new("unshare");
    command.args(["--mount", "--net", "--pid", "--kill-child", "sh", "-euc"]);
    command
        .arg(format!("{MOUNT}{script}"))
        .arg("sh")
        .args(layers);
    must(command.current_dir(dir))
}

pub(super) fn with_base(dir: &Path, script: &str) -> String {
    with_root(dir, std::slice::from_ref(&BASE), script)
}

pub(super) fn write(path: &Path, text: &str) {
    fs_err::create_dir_all(path.parent().unwrap()).unwrap();
    fs_err::write(path, text).unwrap();
}
