//! Commands suggested in messages must work when pasted into the calling shell, even in a different
//! directory, with spaces in every path, and with options that override default locations.

use crate::support::fixtures::inputs::{
    assert_says, cloned_store, link, reference, scratch_beside_store, small_copy, sums,
};
use crate::support::{imgbuild, must, must_fail, run, scratch};
use imgbuild_base::AnyError;
use imgbuild_engine::project::Project;
use std::os::unix::fs::{chown, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_imgbuild");
const NOBODY: u32 = 65_534;

/// Fixture with a recipe, lock, secret and store at paths that contain spaces. The shell runs in a
/// separate directory.
struct Case {
    dir: tempfile::TempDir,
    recipe: PathBuf,
    _store: tempfile::TempDir,
}

impl Case {
    fn new() -> Self {
        reference();
        let dir = scratch();
        let copy = small_copy(&dir.path().join("my recipes"), "vm-1node");
        let recipe = copy.with_file_name("home lab.toml");
        for extension in ["toml", "lock"] {
            let from = copy.with_extension(extension);
            fs_err::rename(from, recipe.with_extension(extension)).unwrap();
        }
        fs_err::rename(copy.with_extension("secret"), dir.path().join("a secret")).unwrap();
        fs_err::create_dir(dir.path().join("here")).unwrap();
        let store = scratch_beside_store();
        let clone = store.path().join("the store");
        cloned_store(&clone, |_| false);
        symlink(clone, dir.path().join("the store")).unwrap();
        Self {
            dir,
            recipe,
            _store: store,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Returns an imgbuild command that runs in the user's working directory, away from the recipe.
    fn imgbuild(&self, words: &[&str]) -> Command {
        let mut command = imgbuild();
        command
            .env_remove("IMGBUILD_STORE")
            .env("HOME", self.path("nobody"));
        command.current_dir(self.path("here")).args(words);
        command
    }

    /// Returns a command that runs `line` as if pasted into the user's shell.
    fn paste(&self, line: &str) -> Command {
        let mut shell = self.imgbuild(&[]);
        let mut command = Command::new("/bin/sh");
        command.args(["-c", line]).current_dir(self.path("here"));
        for (name, value) in shell.env("LC_ALL", "C.UTF-8").get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        command
    }
}

/// Extracts the imgbuild commands from `text`, either in backticks or running to the end of a line.
fn suggested_commands(text: &str) -> Vec<String> {
    let quoted = text
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(|part| part.contains(PROGRAM))
        .map(str::to_owned);
    let lines = text
        .lines()
        .filter(|line| !line.contains('`'))
        .filter_map(|line| Some(line[line.find(PROGRAM)?..].to_owned()));
    quoted.chain(lines).collect()
}

#[track_caller]
pub(crate) fn one(text: &str, word: &str) -> String {
    let line = suggested_commands(text)
        .into_iter()
        .find(|line| line.contains(word));
    line.unwrap_or_else(|| panic!("no command with {word:?} in:\n{text}"))
}

#[test]
fn build_hints_work_outside_the_recipe_directory() {
    let case = Case::new();
    let output = must(&mut case.imgbuild(&[
        "build",
        "../my recipes/home lab.toml",
        "--store=../the store",
        "--secret",
        "../a secret",
        "--out",
        "the images",
    ]));
    assert_eq!(sums(&case.path("here/the images")), reference());

    // The command finds all build outputs and fails only because QEMU is missing.
    let line = one(&output, " run ");
    let error = must_fail(case.paste(&line).env("PATH", "/nowhere"), 9);
    assert_says(&error, &["qemu"]);
    // The images, and the .gitignore for them.
    assert_eq!(fs_err::read_dir(case.path("here")).unwrap().count(), 2);

    assert!(!output.contains("renew"), "{output}");

    let line = one(&output, " status ");
    assert!(
        line.contains(" --watch") && output.trim_end().ends_with(&line),
        "{output}"
    );
    // Its options also let `etcdctl` find the secret, and it needs no etcdctl on the host.
    let line = line
        .replace(" status ", " etcdctl ")
        .replace(" --watch", "");
    let mut version = case.paste(&format!("{line} version"));
    let version = must(version.env("PATH", "/nowhere"));
    assert!(version.contains("etcdctl version: 3."), "{version}");
}

#[test]
fn error_hints_can_be_pasted() {
    let case = Case::new();
    let recipe = case.recipe.to_str().unwrap();
    let store = ["--store", "../the store"];
    let error = must_fail(case.imgbuild(&["why", recipe, "base-layer"]).args(store), 2);
    assert_says(&error, &["did you mean base-layer:amd64?"]);
    let steps = must(&mut case.paste(&one(&error, " graph ")));
    assert!(steps.contains("base-layer:amd64"), "{steps}");

    fs_err::remove_file(case.recipe.with_extension("lock")).unwrap();
    let error = must_fail(case.imgbuild(&["build", recipe]).args(store), 4);
    let line = one(&error, " lock ");
    let error = must_fail(&mut case.paste(&format!("{line} --offline")), 5);
    assert_says(&error, &["trixie", "omit --offline"]);

    // Starting afresh after a merge conflict would lose the lock's keys.
    let lock = case.recipe.with_extension("lock");
    fs_err::write(&lock, "<<<<<<< HEAD\n").unwrap();
    let error = must_fail(case.imgbuild(&["build", recipe]).args(store), 4);
    assert_says(&error, &["version control", "the side that the nodes run"]);
    assert!(!error.contains("rename it"), "{error}");
    fs_err::remove_file(lock).unwrap();
    let error = must_fail(
        &mut case.paste(&format!("{} --offline", one(&error, " lock "))),
        5,
    );
    assert_says(&error, &["trixie"]);

    // `show` works on an unlocked recipe and suggests the next step.
    let shown = must(case.imgbuild(&["show", recipe]).args(store));
    assert_eq!(one(&shown, " lock "), line);
    let again = case.path("here/again.toml");
    fs_err::write(&again, &shown).unwrap();
    let words = ["show", "again.toml", "--store", "../the store"];
    let body = |text: &str| text.split_once('\n').unwrap().1.replace("again.toml", "X");
    let again = must(&mut case.imgbuild(&words));
    assert_eq!(
        body(&again).split("# it cannot").next(),
        body(&shown).split("# it cannot").next()
    );
}

#[test]
fn hints_for_flashing_to_a_file_can_be_pasted() {
    let case = Case::new();
    let recipe = case.recipe.to_str().unwrap();
    let card = "../the card.img";
    let words = ["flash", recipe, "etcd-0", card, "--yes", "--store"];
    let flash = || {
        let mut command = case.imgbuild(&words);
        command.args(["../the store", "--secret", "../a secret"]);
        command
    };
    // The file is first missing, then too small, and finally large enough.
    for says in ["../the card.img does not exist", "but the image needs"] {
        let error = must_fail(&mut flash(), 10);
        assert_says(&error, &[says]);
        let (_, line) = error.split_once("truncate ").unwrap();
        let line = format!("truncate {}", line.lines().next().unwrap());
        must(&mut case.paste(&line));
        if says.ends_with("does not exist") {
            must(&mut case.paste("truncate --size=5M '../the card.img'"));
        }
    }
    must(&mut flash());
    // A directory of images is not an image.
    fs_err::create_dir(case.path("here/dir")).unwrap();
    fs_err::write(case.path("here/dir/a b.img"), "").unwrap();
    let error = must_fail(&mut case.imgbuild(&["inspect", "dir"]), 2);
    assert_says(&error, &["dir is a directory", "'dir/a b.img'"]);
}

#[test]
fn hints_for_new_users_can_be_pasted() {
    let case = Case::new();
    let error = must_fail(&mut case.imgbuild(&[]), 2);
    assert_says(&error, &["there are no recipes here yet"]);
    let listed = must(&mut case.paste(&one(&error, " recipes")));
    assert!(listed.contains("vm-3node"), "{listed}");
    let example = one(&error, " build ");
    let shown = run(&mut case.paste(&example.replace(" build ", " show ")));
    assert!(shown.status.success(), "{example}: {shown:?}");
    let error = must_fail(&mut case.imgbuild(&["init"]), 2);
    assert_says(&error, &["--name"]);
}

#[test]
fn upgrade_of_debians_etcd_asks_for_a_different_source() {
    let project = Project::find("debian-3node").unwrap();
    let error = project.with_etcd("3.6".parse().unwrap()).unwrap_err();
    let hint = AnyError::from(error).class().hint.unwrap();
    assert_says(&hint, &["change `source` first"]);
}

#[test]
fn hint_with_sudo_passes_on_the_identity_from_the_environment() {
    let dir = scratch();
    // The user may not be able to reach the build directory.
    let program = dir.path().join("imgbuild");
    link(PROGRAM.as_ref(), &program);
    let mut install = Command::new(program);
    if must(Command::new("id").arg("-u")).trim() == "0" {
        chown(&dir, Some(NOBODY), None).unwrap();
        install.uid(NOBODY);
    }
    install.current_dir(&dir).env_clear();
    install.envs([("IMGBUILD_STORE", "store"), ("IMGBUILD_IDENTITY", "my key")]);
    install.args(["install", "pi-3node", "pi-0", "root@127.0.0.1"]);
    assert_says(
        &must_fail(&mut install, 3),
        &["flash pi-3node pi-0 --store store --identity 'my key'"],
    );
}

#[test]
fn missing_user_is_reported_with_its_section() {
    reference();
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-1node");
    let text = fs_err::read_to_string(&recipe).unwrap();
    let client = "[[pki.client]]\nname = 'app'\ndir = '/etc/app'\nowner = 'ghost'\n";
    fs_err::write(&recipe, text + client).unwrap();
    let mut build = imgbuild();
    build.current_dir(&dir).arg("build").arg(&recipe);
    assert_says(
        &must_fail(&mut build, 3),
        &["no such user ghost for the [[pki.client]] app"],
    );
}
