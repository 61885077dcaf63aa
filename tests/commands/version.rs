//! `imgbuild --version`.

use crate::support::{imgbuild, must, repository};
use std::process::Command;

#[test]
fn version_shows_the_commit_if_it_is_known() {
    let commit = match option_env!("IMGBUILD_COMMIT") {
        Some(commit) => commit.to_owned(),
        None if repository().join(".git").exists() => {
            let mut git = Command::new("git");
            must(git.current_dir(repository()).args(["rev-parse", "HEAD"]))
        }
        None => String::new(),
    };
    let version = env!("CARGO_PKG_VERSION");
    let expected = match commit.as_str() {
        "" => format!("imgbuild {version}\n"),
        _ => format!("imgbuild {version} ({commit:.8})\n"),
    };
    assert_eq!(must(imgbuild().arg("--version")), expected);
}
