//! Runs the commands of the examples for releases and CI, for a team that follows docs/teams.md: the
//! secret is pinned, encrypted and committed. The long tests run workflows with act.

use crate::support::fixtures::inputs::{
    assert_says, cloned_store, scratch_beside_store, small_copy, sums,
};
use crate::support::servers::github::GitHub;
use crate::support::{imgbuild, must, must_fail, repository};
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

/// It has Debian's etcd, so that a second build need not compile one.
const RECIPE: &str = "debian-3node";

struct Checkout(tempfile::TempDir);

impl Checkout {
    fn new() -> Self {
        let checkout = Self(scratch_beside_store());
        let dir = checkout.0.path();
        let recipe = small_copy(&dir.join("recipes"), RECIPE);
        let text = fs_err::read_to_string(&recipe).unwrap();
        let (first_node, _) = text.match_indices("[[node]]").nth(1).unwrap();
        let text = text[..first_node].replace("[image]\n", "[image]\nzstd_level = 1\n");
        fs_err::write(&recipe, text).unwrap();
        must(
            imgbuild()
                .current_dir(dir)
                .args(["build", "--quiet", "--out", "expected"]),
        );
        cloned_store(&dir.join(".store"), |_| false);
        must(&mut checkout.shell(
            "ssh-keygen -q -t ed25519 -N '' -f identity
             imgbuild secret pin
             imgbuild secret encrypt --recipient identity.pub
             git init -q && git add -f recipes
             mkdir temp",
        ));
        checkout
    }

    fn read_file(&self, name: &str) -> String {
        fs_err::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn shell(&self, script: &str) -> Command {
        let dir = self.0.path();
        let path = format!(
            "{}:{}:{}",
            find_programs().display(),
            GitHub::new(&dir.join("github")).bin().display(),
            std::env::var("PATH").unwrap()
        );
        let mut shell = Command::new("/bin/bash");
        shell
            .args(["-eo", "pipefail", "-c", script])
            .current_dir(dir);
        shell
            .env("PATH", path)
            .env("HOME", dir)
            .env("RECIPE", RECIPE);
        shell
            .env("RUNNER_TEMP", dir.join("temp"))
            .env("GITHUB_ENV", dir.join("temp/env"))
            .env("IMGBUILD_STORE", dir.join(".store"));
        shell
    }
}

fn find_programs() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_imgbuild")).parent().unwrap()
}

/// Returns the name and the script of each step that has one.
pub(crate) fn list_steps(file: &str) -> Vec<(String, String)> {
    let text = fs_err::read_to_string(repository().join(file)).unwrap();
    let read_step = |step: &str| {
        let (before, script) = step.split_once("run: ")?;
        let indent = " ".repeat(before.len() - before.trim_end_matches(' ').len() + 1);
        let mut lines = script.lines();
        let first = lines.next()?.trim_start_matches('|');
        let rest = lines.take_while(|line| line.starts_with(&indent));
        let script: Vec<&str> = [first].into_iter().chain(rest).collect();
        Some((before.lines().next()?.to_owned(), script.join("\n")))
    };
    text.split("- name: ")
        .skip(1)
        .filter_map(read_step)
        .collect()
}

#[test]
fn examples_work_with_a_pinned_and_encrypted_secret() {
    let checkout = Checkout::new();
    run_release_example(&checkout);
    run_release_workflow(&checkout);
    run_action(&checkout);
    run_workflow_without_private_files(&checkout);
    sign_a_fleet(&checkout);
}

/// `minisign -G` and `imgbuild release` both ask for the key's passphrase.
fn run_release_example(checkout: &Checkout) {
    let page = fs_err::read_to_string(repository().join("docs/guide-release.md")).unwrap();
    let block = page.split("```").nth(1).unwrap();
    let [_, generate, release] = block.lines().collect::<Vec<_>>()[..] else {
        panic!("{block}");
    };
    must(&mut checkout.shell(&format!("printf 'word\\nword\\n' | {generate}")));
    let mut terminal =
        checkout.shell(r#"timeout --foreground 1200 script -qec "$COMMAND" /dev/null"#);
    terminal.env("COMMAND", release.replace("NAME", RECIPE));
    let mut child = terminal
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    writeln!(input, "word").unwrap();
    let output = child.wait_with_output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && printed.contains("Passphrase of"),
        "{printed}"
    );
    must(
        &mut checkout.shell("imgbuild verify releases/$RECIPE --key minisign.pub; rm -r releases"),
    );
}

/// Returns the steps of the job that runs for every change, with the variables that earlier ones have set.
fn list_workflow_steps(checkout: &Checkout) -> Vec<(String, Command)> {
    let mut steps = list_steps("docs/examples/release.yml");
    steps.retain(|(_, script)| !script.contains("apt-get"));
    assert_eq!(steps.len(), 4, "{steps:?}");
    fs_err::write(checkout.0.path().join("temp/env"), "").unwrap();
    let prepare = |(name, script)| {
        (
            name,
            checkout.shell(&format!(". \"$GITHUB_ENV\"\n{script}")),
        )
    };
    steps.into_iter().map(prepare).collect()
}

fn run_release_workflow(checkout: &Checkout) {
    for (name, mut step) in list_workflow_steps(checkout) {
        eprintln!("{name}");
        if name.starts_with("Boot") {
            // It gets as far as starting QEMU.
            assert_says(&must_fail(step.env("PATH", find_programs()), 9), &["qemu"]);
        } else {
            let warnings = must_fail(&mut step, 0);
            assert!(!warnings.contains("secret pin"), "{warnings}");
        }
    }
    assert_eq!(checkout.read_file("temp/env"), "");
}

/// The checkout names the key of a CA and a secret that it does not have.
fn run_workflow_without_private_files(checkout: &Checkout) {
    must(&mut checkout.shell(
        r#"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout /dev/null -out recipes/ca.crt
        sed -i "s/^\[pki\]/&\nca_cert = 'ca.crt'\nca_key = 'ca.key'/" recipes/$RECIPE.toml
        printf '%s\n' '[[secret]]' "name = 'token'" "source = 'token.txt'" >>recipes/$RECIPE.toml"#,
    ));
    for (_, mut step) in list_workflow_steps(checkout) {
        must(&mut step);
    }
    assert_eq!(checkout.read_file("temp/env"), "PUBLIC_ONLY=yes\n");

    let steps = list_steps("action.yml");
    let (_, script) = steps
        .iter()
        .find(|(name, _)| name.starts_with("Publish"))
        .unwrap();
    let mut step = checkout.shell(script);
    step.env("SIGN_KEY", checkout.read_file(".minisign/minisign.key"));
    must(
        step.env("IMGBUILD_SIGN_PASSPHRASE", "word")
            .env("TAG", "v1"),
    );
    must(&mut checkout.shell("imgbuild verify github/v1 --key minisign.pub"));
}

fn sign_a_fleet(checkout: &Checkout) {
    let mut fleet = checkout.shell(
        r#"sed -i "s/^\[image\]/&\nformats = ['vhd', 'gcp', 'qcow2']/" recipes/$RECIPE.toml
        imgbuild fleet build recipes --public --sign-key .minisign/minisign.key --out fleet
        imgbuild verify fleet/$RECIPE --key minisign.pub"#,
    );
    must(fleet.env("IMGBUILD_SIGN_PASSPHRASE", "word"));
    let sums = checkout.read_file(&format!("fleet/{RECIPE}/SHA256SUMS"));
    let has = |suffix| sums.lines().any(|line| line.ends_with(suffix));
    assert_eq!([".qcow2", ".vhd", ".tar.gz"].map(has), [true, false, false]);
}

fn run_action(checkout: &Checkout) {
    let (_, script) = list_steps("action.yml").pop().unwrap();
    let mut step = checkout.shell(&script);
    step.env("IDENTITY", checkout.read_file("identity"))
        .env("OUT", "images");
    must(step.env("SECRET", "").env("ARGUMENTS", "--quiet"));
    let [built, expected] = ["images", "expected"].map(|out| sums(&checkout.0.path().join(out)));
    assert_eq!(built, expected);
}
