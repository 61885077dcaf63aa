//! Builds the repository's container image with buildah, without a registry.

use crate::support::{must, repository, tool};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The name of the image built from `packaging/Containerfile`.
pub const IMGBUILD: &str = "registry.example.org/imgbuild:latest";
/// The name of an image that only sleeps.
pub const PAUSE: &str = "registry.example.org/pause:1";

/// Builds both images in `dir` and returns their archives.
pub fn images(dir: &Path) -> [(&'static str, PathBuf); 2] {
    let buildah = |words: &[&str]| {
        let mut command = Command::new("buildah");
        command.arg("--root").arg(dir.join("containers"));
        command.arg("--runroot").arg(dir.join("run"));
        must(command.args(words).current_dir(dir)).trim().to_owned()
    };
    let debian = dir.join("debian.tar");
    let debian = debian.to_str().unwrap();
    let words = ["--variant=essential", "--include=apt", "trixie", debian];
    tool("mmdebstrap", &words);
    let base = buildah(&["from", "scratch"]);
    buildah(&["add", "--quiet", &base, debian, "/"]);
    buildah(&[
        "commit",
        "--quiet",
        &base,
        "docker.io/library/debian:trixie-slim",
    ]);
    let sleep = ["--entrypoint", r#"["/usr/bin/sleep", "infinity"]"#];
    buildah(&[&["config"], &sleep[..], &[&base]].concat());
    buildah(&["commit", "--quiet", &base, PAUSE]);

    let context = dir.join("context");
    fs_err::create_dir(&context).unwrap();
    let mut pack = Command::new(repository().join("packaging/archive"));
    pack.arg(env!("CARGO_BIN_EXE_imgbuild")).arg("x86_64");
    must(pack.arg(&context));
    let file = repository().join("packaging/Containerfile");
    let file = [
        "--file",
        file.to_str().unwrap(),
        "--tag",
        IMGBUILD,
        "context",
    ];
    let host = ["bud", "--isolation", "chroot", "--network", "host"];
    buildah(&[&host[..], &["--quiet", "--pull-never"], &file].concat());
    [(PAUSE, "pause.tar"), (IMGBUILD, "imgbuild.tar")].map(|(name, file)| {
        let archive = dir.join(file);
        let to = format!("docker-archive:{}:{name}", archive.display());
        buildah(&["push", "--quiet", name, &to]);
        (name, archive)
    })
}
