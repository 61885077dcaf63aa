//! Files with keys stay away from other users and from git.

use crate::support::scratch;
use imgbuild_engine::project::Project;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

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
