//! Files with keys stay away from other users and from git.

use crate::support::fixtures::inputs::assert_says;
use crate::support::fixtures::small_cluster::Small;
use crate::support::{must, must_fail, run, scratch};
use imgbuild_engine::project::Project;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

fn read_mode(path: &Path) -> u32 {
    fs_err::metadata(path).unwrap().mode() & 0o777
}

#[test]
fn temporary_directories_and_disk_copies_are_private() {
    let unpacked = Project::find("postgres-3node").unwrap();
    assert_eq!(read_mode(unpacked.source_dir().unwrap()), 0o700);

    let dir = scratch();
    let [image, copy] = ["image", "copy"].map(|name| dir.path().join(name));
    fs_err::write(&image, "keys").unwrap();
    imgbuild_lab::disk::working_copy(&image, &copy, 4096).unwrap();
    assert_eq!(read_mode(&copy), 0o600);
}

#[test]
fn git_ignores_private_inputs_or_they_are_an_error() {
    let home = Small::new();
    let git = |args: &[&str]| must(Command::new("git").current_dir(home.path()).args(args));
    let recipe = fs_err::read_to_string(home.join("home.toml")).unwrap();
    let secret = "[[secret]]\nname = 'token'\nsource = 'token.txt'\n";
    fs_err::write(home.join("home.toml"), recipe.clone() + secret).unwrap();
    for name in ["token.txt", "s3.credentials", "identity"] {
        fs_err::write(home.join(name), format!("KEY:{name}\n")).unwrap();
    }
    git(&["init", "-q"]);
    must(&mut home.imgbuild(&["check"]));
    assert!(!home.join(".gitignore").exists());
    must(&mut home.build());
    git(&["check-ignore", "-q", "token.txt"]);

    let snapshots = "[snapshots]\nevery = 'daily'\nurl = 'https://127.0.0.1/backups'\n\
                     credentials = 's3.credentials'\n";
    fs_err::write(home.join("home.toml"), recipe.clone() + snapshots).unwrap();
    git(&["add", "s3.credentials", "identity"]);
    let checked = run(&mut home.imgbuild(&["check"]));
    assert_says(
        &String::from_utf8_lossy(&checked.stderr),
        &["git tracks the secret s3.credentials"],
    );

    fs_err::write(home.join("home.toml"), recipe).unwrap();
    let released = must_fail(
        &mut home.imgbuild(&["release", "--identity", "identity"]),
        3,
    );
    assert_says(&released, &["git tracks the secret identity"]);
}
