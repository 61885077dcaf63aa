//! Searches for the lines of a directory's file `markers`, also inside images and layers.

use crate::support::fixtures::inputs::{files_below, sha256};
use crate::support::vm::secured_node::shell_in;
use crate::support::{extract_boot, must, run, unsquash};
use std::assert_matches;
use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Shows, builds and releases the recipe `dir/stem.toml`, and asserts that no marker is in anything
/// public. `release` gets the additional `options`.
#[track_caller]
pub(crate) fn assert_nothing_published(dir: &Path, stem: &str, options: &str) {
    let script = format!(
        r#"logged() {{ imgbuild "$@" ./{stem}.toml >>log 2>&1 || {{ cat log; exit 1; }}; }}
        minisign -G -W -p cache.pub -s cache.sec
        mkdir cache
        logged show
        logged show --json
        logged build --format layers --out built --cache "$PWD/cache" --cache-push --cache-strict \
            --cache-sign-key cache.sec
        logged release --compression raw --out release {options}"#
    );
    shell_in(dir, &script);
    // At least the base layer must have been uploaded.
    let cached = files_below(&dir.join("cache"));
    assert!(
        cached
            .iter()
            .any(|file| fs_err::metadata(file).unwrap().len() > 5 << 20)
    );
    let unpacked = unpack(dir, &["release", "cache"]);
    assert!(unpacked.iter().any(|file| file.ends_with("etc/passwd")));
    let lock = format!("{stem}.lock");
    let public = [
        "log",
        &lock,
        "built/build.json",
        "release",
        "cache",
        "unpacked",
    ];
    assert_eq!(search(dir, &public), "");
}

/// Unpacks the images, layers and compressed files below `paths` into `dir/unpacked`, and returns
/// its files.
pub(super) fn unpack(dir: &Path, paths: &[&str]) -> Vec<PathBuf> {
    let unpacked = dir.join("unpacked");
    fs_err::create_dir(&unpacked).unwrap();
    let mut seen = BTreeSet::new();
    let mut pending: Vec<PathBuf> = paths
        .iter()
        .flat_map(|path| files_below(&dir.join(path)))
        .collect();
    while let Some(file) = pending.pop() {
        let mut start = Vec::new();
        fs_err::File::open(&file)
            .unwrap()
            .take(512)
            .read_to_end(&mut start)
            .unwrap();
        let is_layer = start.starts_with(b"hsqs");
        let is_zstd = start.starts_with(b"\x28\xb5\x2f\xfd");
        // A kernel has the signature of a boot sector too.
        let is_image = !start.starts_with(b"MZ")
            && file.extension().is_some_and(|end| end == "img")
            && start.ends_with(b"\x55\xaa");
        let is_signed_kernel = file.ends_with("EFI/imgbuild/linux.efi");
        if !(is_image || is_signed_kernel || (is_layer || is_zstd) && seen.insert(sha256(&file))) {
            continue;
        }
        let to = tempfile::tempdir_in(&unpacked).unwrap().keep();
        if is_layer {
            unsquash(&file, &to.join("root"));
        } else if is_zstd {
            must(
                Command::new("zstd")
                    .arg("-dq")
                    .arg(&file)
                    .arg("-o")
                    .arg(to.join("file")),
            );
        } else if is_signed_kernel {
            let mut objcopy = Command::new("objcopy");
            objcopy
                .current_dir(&to)
                .arg("--dump-section=.initrd=initrd");
            must(objcopy.arg(&file).arg("copy"));
            pending.push(to.join("initrd"));
        } else {
            extract_boot(&file, &to);
            pending.extend(files_below(&to));
        }
    }
    let files = files_below(&unpacked);
    let is_from_image = |file: &PathBuf| file.parent().unwrap().ends_with("layers");
    assert!(files.iter().any(is_from_image), "no image in {paths:?}");
    files
}

/// Returns the lines of `grep` for the markers in `paths`.
pub(crate) fn search(dir: &Path, paths: &[&str]) -> String {
    let mut grep = Command::new("grep");
    grep.current_dir(dir).env("LC_ALL", "C");
    let output = run(grep.args(["-raoFf", "markers"]).args(paths));
    assert_matches!(output.status.code(), Some(0 | 1));
    String::from_utf8_lossy_owned(output.stdout)
}
