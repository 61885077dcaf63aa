//! Shell completion of commands, options, recipes and nodes. The tests source the output of
//! `imgbuild completions` in a real bash and check the candidates.

use crate::support::{commands, imgbuild, must, repository, scratch};
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// Script that calls imgbuild's completion function the way bash would. Its arguments are the words
/// on the command line; the last one is being completed.
const COMPLETE_SCRIPT: &str = r#"
source <(imgbuild completions bash)
registered=$(complete -p imgbuild)
[[ $registered =~ -F\ ([^ ]+) ]]
COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)) COMP_LINE="$*" COMP_POINT=${#COMP_LINE} COMP_TYPE=9
"${BASH_REMATCH[1]}" imgbuild "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD - 1]}"
printf '%s\n' "${COMPREPLY[@]}"
"#;

/// Returns bash's completions for the last of `words`.
#[track_caller]
fn completions_for(dir: &Path, words: &[&str]) -> BTreeSet<String> {
    let program = Path::new(env!("CARGO_BIN_EXE_imgbuild"));
    let path = std::env::var("PATH").unwrap();
    let mut bash = Command::new("bash");
    bash.args(["--norc", "-c", COMPLETE_SCRIPT, "bash"])
        .args(words)
        .current_dir(dir)
        .env(
            "PATH",
            format!("{}:{path}", program.parent().unwrap().display()),
        );
    must(&mut bash).lines().map(str::to_owned).collect()
}

fn set(words: &[&str]) -> BTreeSet<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

#[test]
fn completes_recipe_arguments() {
    let dir = scratch();
    fs_err::create_dir(dir.path().join("recipes")).unwrap();
    let own = "# Mine\n[cluster]\nname = \"vm-mine\"\n[image]\nboard = \"vm\"\n[network]\n\
               subnet = \"10.0.0.0/24\"\n[[node]]\nname = \"alpha\"\naddress = \"10.0.0.7\"\n\
               [[node]]\nname = \"beta\"\naddress = \"10.0.0.8\"\n";
    fs_err::write(dir.path().join("recipes/vm-mine.toml"), own).unwrap();
    let vms = set(&["vm-1node", "vm-1node-arm64", "vm-3node", "vm-mine"]);
    for line in [
        &["imgbuild", "--recipe", "vm-"][..],
        &["imgbuild", "-r", "vm-"],
        &["imgbuild", "build", "vm-"],
        &["imgbuild", "lock", "vm-"],
        &["imgbuild", "show", "vm-"],
        &["imgbuild", "run", "vm-"],
        &["imgbuild", "pki", "vm-"],
        &["imgbuild", "release", "vm-"],
        &["imgbuild", "reproduce", "vm-"],
        &["imgbuild", "node-layer", "vm-"],
        &["imgbuild", "flash", "vm-"],
        &["imgbuild", "store", "gc", "--forget", "vm-"],
        &["imgbuild", "run", "--until", "healthy", "vm-"],
    ] {
        assert_eq!(completions_for(dir.path(), line), vms, "{line:?}");
    }
    assert_eq!(
        completions_for(dir.path(), &["imgbuild", "build", "./rec"]),
        set(&["./recipes/"])
    );
    let file = ["imgbuild", "build", "./recipes/vm-mine.toml", "--node", ""];
    assert_eq!(completions_for(dir.path(), &file), set(&["alpha", "beta"]));
    let named = ["imgbuild", "build", "vm-mine", "--node", "b"];
    assert_eq!(completions_for(dir.path(), &named), set(&["beta"]));
}

#[test]
fn completes_nodes_of_the_given_recipe() {
    let etcds = set(&["etcd-0", "etcd-1", "etcd-2"]);
    for line in [
        &["imgbuild", "build", "vm-3node", "--node", ""][..],
        &["imgbuild", "--recipe", "vm-3node", "--node", "etcd"],
        // This is how bash splits `--recipe=vm-3node`.
        &["imgbuild", "--recipe", "=", "vm-3node", "--node", ""],
        &["imgbuild", "run", "vm-3node", "--powered-off", "e"],
        &[
            "imgbuild",
            "run",
            "--json",
            "vm-3node",
            "--powered-off",
            "e",
        ],
        &["imgbuild", "node-layer", "vm-3node", "e"],
        &["imgbuild", "flash", "vm-3node", "e"],
        &["imgbuild", "logs", "vm-3node", "e"],
        &["imgbuild", "ssh", "vm-3node", "e"],
        &["imgbuild", "run", "vm-3node", "--forward", "e"],
    ] {
        assert_eq!(completions_for(&repository(), line), etcds, "{line:?}");
    }
    let pi = ["imgbuild", "-r", "pi-2node", "--node", ""];
    assert_eq!(
        completions_for(&repository(), &pi),
        set(&["controller-0", "controller-1"])
    );
    let unknown = ["imgbuild", "build", "no-such", "--node", ""];
    assert_eq!(completions_for(&repository(), &unknown), set(&[""]));
}

#[test]
fn completes_commands_options_and_values() {
    let commands: BTreeSet<String> = commands(&[]).into_iter().collect();
    let known = completions_for(&repository(), &["imgbuild", ""]);
    assert!(commands.is_subset(&known), "{commands:?} {known:?}");
    let shells = ["bash", "elvish", "fish", "powershell", "zsh"];
    let known = completions_for(&repository(), &["imgbuild", "completions", ""]);
    assert!(set(&shells).is_subset(&known), "{known:?}");
    let fish = completions_for(&repository(), &["imgbuild", "completions", "fi"]);
    assert_eq!(fish, set(&["fish"]));
    let store = completions_for(&repository(), &["imgbuild", "store", "gc", "--dry"]);
    assert_eq!(store, set(&["--dry-run"]));
}

/// The scripts for the other shells call back into imgbuild just like the bash one.
#[test]
fn generates_a_script_for_every_shell() {
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        let script = must(imgbuild().args(["completions", shell]));
        assert!(script.contains("IMGBUILD_COMPLETE"), "{shell}: {script}");
        assert!(
            script.contains("_CLAP_COMPLETE_INDEX") || script.contains("--"),
            "{shell}"
        );
    }
}
