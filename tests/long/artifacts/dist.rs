//! Checks that the binary is self-contained and works outside its repository.
//!
//! By default this uses a copy of the binary under test. `make dist-test` runs the same tests on
//! the static binary from `make dist`, which would take many minutes to compile here.

use crate::support::fixtures::fresh_host::{Distribution, NewMachine, archive, program};
use crate::support::fixtures::inputs::{assert_says, reference, sha256};
use crate::support::{must, must_fail, repository, scratch, shared_store};
use std::path::Path;
use std::process::Command;

/// Returns a command for a copy of the binary in a separate directory, with an empty home and a
/// cleared environment.
fn alone(dir: &Path) -> Command {
    let program = dir.join("bin/imgbuild");
    if !program.exists() {
        for part in ["bin", "home", "work"] {
            fs_err::create_dir(dir.join(part)).unwrap();
        }
        fs_err::copy(self::program(), &program).unwrap();
    }
    let mut command = Command::new(program);
    command
        .env_clear()
        .env("HOME", dir.join("home"))
        .current_dir(dir.join("work"));
    command
}

#[test]
fn runs_without_the_repository() {
    // Populate the shared store for the build below.
    reference();
    let dir = scratch();
    let listed = must(alone(dir.path()).arg("recipes"));
    for recipe in ["pi-2node", "vm-1node"] {
        let line = listed.lines().find(|line| line.starts_with(recipe));
        assert!(
            line.is_some_and(|line| line.contains("built in")),
            "{listed}"
        );
    }
    let shown = must(alone(dir.path()).args(["show", "pi-2node"]));
    assert_says(&shown, &["controller-0", "armhf", "steps to run"]);

    // Overlays are embedded too, so an offline build works when the store has all inputs.
    let mut build = alone(dir.path());
    build.args(["--recipe", "vm-1node", "--offline", "--store"]);
    must(build.arg(shared_store()));
    let image = dir.path().join("work/images/vm-1node/etcd-0.img");
    assert!(image.exists());
    must(Command::new("sfdisk").arg("--verify").arg(&image));

    // A built-in recipe has a built-in lock. Relocking requires a copy of the recipe.
    let error = must_fail(alone(dir.path()).args(["lock", "vm-1node"]), 4);
    assert_says(&error, &["built into imgbuild", "init --from vm-1node"]);
}

/// Runs `make install` as in the README, but with a different prefix.
#[test]
fn make_install_installs_binary_man_pages_and_completions() {
    let dir = scratch();
    let mut make = Command::new("make");
    make.current_dir(repository()).arg("install");
    make.arg(format!("IMGBUILD={}", env!("CARGO_BIN_EXE_imgbuild")));
    must(make.arg(format!("PREFIX={}", dir.path().display())));
    let at = |path: &str| dir.path().join(path);
    assert_says(
        &must(Command::new(at("bin/imgbuild")).arg("--version")),
        &["imgbuild"],
    );
    must(
        Command::new("man")
            .arg("--where")
            .arg(at("share/man/man1/imgbuild.1")),
    );
    let completions = at("share/bash-completion/completions/imgbuild");
    must(Command::new("bash").arg("-n").arg(completions));
    for file in [
        "zsh/site-functions/_imgbuild",
        "fish/vendor_completions.d/imgbuild.fish",
    ] {
        assert!(fs_err::metadata(at("share").join(file)).unwrap().len() > 100);
    }
}

/// The archive is reproducible, and a fresh machine needs nothing else.
#[test]
fn archive_is_sufficient_on_a_fresh_machine() {
    let dir = scratch();
    let machine = NewMachine::install(&Distribution::DEBIAN_13, &[]);
    assert_eq!(sha256(&archive(dir.path())), sha256(&machine.archive()));
    let output = machine.work("ls /usr/local/share/man/man1/imgbuild.1");
    assert_says(&output, &["imgbuild.1"]);
    machine.build();
}

/// Without a cross compiler, `make dist` suggests suitable ones and how to install them.
#[test]
fn make_dist_reports_a_missing_cross_compiler() {
    let dir = scratch();
    let bin = dir.path().join("bin");
    fs_err::create_dir(&bin).unwrap();
    // Simulate a machine that has a shell, but neither cross nor zigbuild.
    for tool in ["bash", "dirname", "env"] {
        let found = must(Command::new("sh").args(["-c", &format!("command -v {tool}")]));
        std::os::unix::fs::symlink(found.trim(), bin.join(tool)).unwrap();
    }
    let mut dist = Command::new(repository().join("packaging/dist"));
    let error = must_fail(dist.env("PATH", &bin), 1);
    assert_says(
        &error,
        &[
            "no C compiler",
            "pip install cargo-zigbuild",
            "cargo install cross",
        ],
    );
}
