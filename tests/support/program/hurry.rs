//! Shortens imgbuild's pauses, for tests in which time is not the subject.

use crate::support::{must, repository, shared_scratch};
use std::process::Command;
use std::sync::LazyLock;

/// Returns the argument of env(1) that preloads `hurry.c`.
pub fn preload() -> &'static str {
    static SETTING: LazyLock<String> = LazyLock::new(|| {
        let library = shared_scratch().join("hurry.so");
        let mut cc = Command::new("cc");
        cc.args(["-shared", "-fPIC", "-o"]).arg(&library);
        must(cc.arg(repository().join("tests/support/program/hurry.c")));
        format!("LD_PRELOAD={}", library.display())
    });
    &SETTING
}
