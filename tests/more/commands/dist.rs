//! The program alone, outside its repository: what it needs is in it.
//!
//! The binary is the one that the tests drive, copied elsewhere; `make dist-test` has these tests
//! drive the static one of `make dist`, which would take many minutes to compile here.

use crate::support::fixtures::fresh_host::{Distribution, NewMachine, archive, program};
use crate::support::fixtures::inputs::{assert_says, reference, sha256};
use crate::support::{must, must_fail, repository, scratch, shared_store};
use std::path::Path;
use std::process::Command;

/// The program in its own directory, with an empty home and nothing of the caller's.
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
fn the_program_needs_no_repository() {
    // The shared store then has what the build below needs.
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

    // Overlays are built in too: a build offline, all of whose inputs are in the store.
    let mut build = alone(dir.path());
    build.args(["--recipe", "vm-1node", "--offline", "--store"]);
    must(build.arg(shared_store()));
    let image = dir.path().join("work/images/vm-1node/etcd-0.img");
    assert!(image.exists());
    must(Command::new("sfdisk").arg("--verify").arg(&image));

    // What is built in has its lock built in; a new one is the user's.
    let error = must_fail(alone(dir.path()).args(["lock", "vm-1node"]), 4);
    assert_says(&error, &["built into imgbuild", "recipes/vm-1node.toml"]);
}

/// `make install` as the README has it, into another directory.
#[test]
fn make_install_brings_the_program_with_its_manual_pages_and_completions() {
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

/// The same program gives the same archive, and that is all that a new machine needs.
#[test]
fn an_archive_is_all_that_a_new_machine_needs() {
    let dir = scratch();
    let machine = NewMachine::install(&Distribution::DEBIAN_13, &[]);
    assert_eq!(sha256(&archive(dir.path())), sha256(&machine.archive()));
    let said = machine.work("ls /usr/local/share/man/man1/imgbuild.1");
    assert_says(&said, &["imgbuild.1"]);
    machine.build();
}

/// Without a compiler for other targets, `make dist` says which would do and how to get it.
#[test]
fn make_dist_says_what_is_missing() {
    let dir = scratch();
    let bin = dir.path().join("bin");
    fs_err::create_dir(&bin).unwrap();
    // A machine with a shell, and neither cross nor zigbuild.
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
