//! Under sudo, imgbuild uses the invoking user's store and images, and that user owns the files it
//! creates.

use crate::support::fixtures::inputs::{
    assert_says, cloned_store, files_below, reference, small_copy,
};
use crate::support::{must, run, scratch, tool};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Debian's `nobody`.
const NOBODY: u32 = 65_534;

/// Returns an imgbuild command as sudo would start it for `nobody`, whose home is in `dir`.
fn under_sudo(dir: &Path, words: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_imgbuild"));
    command.args(words).current_dir(dir).env_clear();
    command.envs([
        ("PATH", "/usr/sbin:/usr/bin:/sbin:/bin"),
        ("SUDO_USER", "nobody"),
        ("SUDO_UID", "65534"),
        ("SUDO_GID", "65534"),
    ]);
    command.env("HOME", dir.join("root"));
    command.env("SUDO_HOME", dir.join("home"));
    command
}

#[test]
fn flash_uses_the_invoking_users_build() {
    reference();
    let dir = scratch();
    let store: PathBuf = dir.path().join("home/.cache/imgbuild");
    fs_err::create_dir_all(&store).unwrap();
    cloned_store(&store, |_| false);
    small_copy(&dir.path().join("recipes"), "vm-1node");
    must(&mut under_sudo(
        dir.path(),
        &["build", "vm-1node", "--offline"],
    ));
    let images = dir.path().join("images");
    let made = files_below(&images);
    assert!(made.len() > 5, "{made:?}");
    for file in made.iter().chain([&images, &images.join("vm-1node")]) {
        let owner = fs_err::symlink_metadata(file).unwrap().uid();
        assert_eq!(owner, NOBODY, "{} is not the user's", file.display());
    }

    let card = dir.path().join("card");
    let mut written = Vec::new();
    for says in ["", "the store no longer has its parts"] {
        let file = fs_err::File::create(&card).unwrap();
        file.set_len(2 << 30).unwrap();
        let words = ["flash", "vm-1node", "etcd-0", "card", "--yes", "--offline"];
        let output = run(&mut under_sudo(dir.path(), &words));
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{printed}");
        assert_says(&printed, &[says]);
        written.push(tool("cksum", &[card.to_str().unwrap()]));
        // Leave only the image for the second iteration.
        fs_err::remove_dir_all(&store).unwrap();
    }
    assert!(written[0] == written[1], "the image is another disk");
    assert!(!dir.path().join("root").exists(), "root has a store");
}
