//! No command puts keys into the directory of a release.

use crate::support::fixtures::inputs::{assert_says, files_below};
use crate::support::fixtures::small_cluster::Small;
use crate::support::{must, must_fail};
use std::path::Path;

/// `tests/more/commands/tampering.rs` runs the commands of a real release's page.
fn imitate_release(dir: &Path) {
    fs_err::create_dir_all(dir).unwrap();
    for name in ["manifest.json", "RELEASE.md"] {
        fs_err::write(dir.join(name), "").unwrap();
    }
}

#[test]
fn commands_refuse_to_write_keys_into_a_release() {
    let home = Small::new();
    must(&mut home.build());
    let release = home.join("releases/home");
    imitate_release(&release);
    fs_err::os::unix::fs::symlink(&release, home.join("link")).unwrap();
    for line in [
        "build ../../home.toml --format overlay",
        "build ../../home.toml --format overlay --out ../../link/new/dir",
        "node-layer ../../home.toml etcd-0 --out .",
        "pki ../../home.toml client app --out clients",
    ] {
        let mut command = home.imgbuild(&Vec::from_iter(line.split(' ')));
        let error = must_fail(command.current_dir(&release), 7);
        assert_says(&error, &["is in the release", "--out"]);
        assert_eq!(files_below(&release).len(), 2, "{line}");
    }
}

#[test]
fn directory_with_the_recipe_is_not_a_release() {
    let home = Small::new();
    imitate_release(home.path());
    must(&mut home.build());
}
