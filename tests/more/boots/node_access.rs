//! Checks `logs`, `ssh` and `run --forward` on a booted node.

use crate::support::fixtures::inputs::{assert_says, new_ssh_key};
use crate::support::program::json_output::message;
use crate::support::vm::cluster::Cluster;
use crate::support::{imgbuild, must, run};
use std::path::Path;
use std::process::Command;

/// The value of `--forward`. `run` also forwards this port on its own, and both must work at once.
pub(crate) const FORWARD: &str = "alone:2379";

/// Returns the recipe's lines for a user with a new key in `dir`.
pub(crate) fn recipe_lines(dir: &Path) -> String {
    let key = fs_err::read_to_string(new_ssh_key(dir, "key") + ".pub").unwrap();
    format!("[[user]]\nname = 'bert'\nssh_keys = ['{}']\n", key.trim())
}

pub(crate) fn assert_reachable(cluster: &Cluster, recipe: &str, out: &Path) {
    let command = |name: &str, words: &str| {
        let mut command = imgbuild();
        command.current_dir(Path::new(recipe).parent().unwrap());
        command
            .args([name, recipe, "--out"])
            .arg(out)
            .args(words.split(' '));
        // Both commands give up quickly, and an emulated node may be slow to start its first session.
        let first = run(&mut command);
        if first.status.success() {
            return String::from_utf8(first.stdout).unwrap();
        }
        must(&mut command)
    };
    let entry = message(&command("logs", "alone wanted --lines 1 --json"));
    assert_eq!(entry["data"]["unit"], "wanted.service");
    assert_says(
        entry["data"]["message"].as_str().unwrap(),
        &["Wanted by the recipe"],
    );
    let login = "bert@alone -- -F none -o IdentityAgent=none -i key id -un";
    assert_eq!(command("ssh", login), "bert\n");

    let node = cluster.node("alone");
    assert_eq!(node.forwards[0]["port"], 2379);
    let url = format!("https://{}", node.forwards[0]["address"].as_str().unwrap());
    assert_ne!(url, node.endpoint);
    let mut curl = Command::new("curl");
    curl.current_dir(out.join("admin"));
    curl.args("--fail --noproxy * --cacert ca.crt --cert client.crt --key client.key".split(' '));
    assert_says(&must(curl.arg(format!("{url}/version"))), &["etcdserver"]);
}
