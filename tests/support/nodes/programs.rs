//! The programs of a real image, for tests that run a node's scripts without booting it. The host's
//! will not do: its dash may lack `pipefail`, and it has programs that no node has.

use crate::support::fixtures::inputs::{object, own_recipe, package, scratch_beside_store};
use crate::support::{build, extract_layer, must, repository, shared_store};
use imgbuild_base::Digest;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// The directory in [`root`] with the initramfs's busybox, and a link for each of its applets.
pub const BUSYBOX: &str = "/opt/busybox";

/// The files that decide which programs the image has.
const INPUTS: [&str; 5] = [
    "tests/recipes/updates.toml",
    "tests/recipes/updates.lock",
    "tests/support/nodes/programs.rs",
    "overlays/base/packages.toml",
    "overlays/base/prune.txt",
];

/// Returns the directory with the scripts under test. `IMGBUILD_TEST_OVERLAYS` replaces it, to try
/// the tests on the scripts of a different commit.
pub fn overlays() -> PathBuf {
    std::env::var_os("IMGBUILD_TEST_OVERLAYS")
        .map_or_else(|| repository().join("overlays"), PathBuf::from)
}

/// Returns the unpacked base and etcd layers of an image, without the scripts from `overlays/`.
pub fn root() -> PathBuf {
    unpacked().join("root")
}

/// Returns a program that runs the image's dash on the host.
pub fn shell() -> PathBuf {
    unpacked().join("sh")
}

/// Unpacks the image once for all test binaries.
fn unpacked() -> &'static Path {
    static DIR: OnceLock<PathBuf> = OnceLock::new();
    DIR.get_or_init(|| {
        let inputs = INPUTS.map(|path| fs_err::read(repository().join(path)).unwrap());
        let parent = Path::new(env!("CARGO_TARGET_TMPDIR")).join("node-programs");
        fs_err::create_dir_all(&parent).unwrap();
        let lock = fs_err::File::create(parent.join("lock")).unwrap();
        lock.file().lock().unwrap();
        let dir = parent.join(Digest::of(&inputs.concat()).to_string());
        // The shell is written last.
        if !dir.join("sh").exists() {
            let _ = fs_err::remove_dir_all(&dir);
            fs_err::create_dir(&dir).unwrap();
            unpack(&dir.join("root"));
            write_shell(&dir);
        }
        dir
    })
}

fn unpack(root: &Path) {
    let work = scratch_beside_store();
    let recipe = own_recipe(work.path(), "updates");
    let out = build(recipe.to_str().unwrap(), &work.path().join("out"));
    let accounts = ["etc/passwd", "etc/group"];
    for (layer, only) in [("00-base", &[][..]), ("10-etcd", &[]), ("20-", &accounts)] {
        let mut unsquashfs = Command::new("unsquashfs");
        unsquashfs.args(["-q", "-n", "-f", "-d"]).arg(root);
        let layer = extract_layer(&out, layer, work.path());
        must(unsquashfs.arg(layer).args(only));
    }
    fs_err::remove_dir_all(root.join("usr/lib/imgbuild")).unwrap();

    let deb = package(&recipe.with_extension("lock"), "busybox-static");
    let deb = object(&shared_store(), &deb.sha256);
    let files = work.path().join("busybox");
    must(Command::new("dpkg-deb").arg("-x").arg(deb).arg(&files));
    let dir = root.join(&BUSYBOX[1..]);
    fs_err::create_dir_all(&dir).unwrap();
    fs_err::copy(files.join("usr/bin/busybox"), dir.join("busybox")).unwrap();
    let applets = must(Command::new(dir.join("busybox")).arg("--list"));
    for applet in applets.lines().filter(|name| *name != "busybox") {
        symlink("busybox", dir.join(applet)).unwrap();
    }
}

/// The image's dash needs the image's C library, which may be newer than the host's.
fn write_shell(dir: &Path) {
    let script = "#!/bin/sh\n\
        usr=${0%/*}/root/usr\n\
        lib=$usr/lib/x86_64-linux-gnu\n\
        exec \"$lib/ld-linux-x86-64.so.2\" --library-path \"$lib\" \"$usr/bin/dash\" \"$@\"\n";
    let new = dir.join("sh.new");
    fs_err::write(&new, script).unwrap();
    fs_err::set_permissions(&new, std::fs::Permissions::from_mode(0o755)).unwrap();
    fs_err::rename(new, dir.join("sh")).unwrap();
}
