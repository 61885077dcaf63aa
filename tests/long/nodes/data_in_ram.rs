//! No built-in recipe writes data to the root, which is in RAM.

use crate::support::fixtures::inputs::{first_nodes, recipe_copy};
use crate::support::vm::boot_slots;
use crate::support::vm::walkthrough::{KUBEADM, Kubeadm};
use crate::support::{imgbuild, repository, run, scratch};
use std::path::Path;

/// These need all their nodes, so `services` checks them in containers.
const SERVICES: [&str; 2] = ["kubernetes-3node", "postgres-3node"];

/// Returns the warnings of `run --until healthy` about data in RAM.
fn boot_first_node(name: &str, dir: &Path) -> Vec<String> {
    let mut command = imgbuild();
    // It serves etcd's archive for as long as it exists.
    let kubeadm = (name == KUBEADM.recipe).then(|| Kubeadm::new(&KUBEADM.alone(), dir));
    if let Some(Kubeadm { recipe, server }) = &kubeadm {
        command
            .arg("run")
            .arg(recipe)
            .args(["--etcd-mirror", &server.url("")]);
    } else {
        let recipe = recipe_copy(dir, name);
        let text = fs_err::read_to_string(&recipe).unwrap();
        fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
        command.arg("run").arg(recipe);
    }
    command.args(["--until", "healthy", "--memory", "512", "--out"]);
    let output = run(command.arg(dir.join("out")));
    let printed = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{name}: {printed}");
    let lines = printed
        .lines()
        .skip_while(|line| !line.contains("data in RAM"));
    lines.map(|line| format!("{name}: {line}")).collect()
}

#[test]
fn built_in_recipes_report_nothing() {
    let _slot = boot_slots::machine();
    let files = fs_err::read_dir(repository().join("recipes")).unwrap();
    let files = files.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = files
        .filter_map(|file| Some(file.strip_suffix(".toml")?.to_owned()))
        .collect();
    names.retain(|name| !SERVICES.contains(&name.as_str()));
    names.sort();
    assert!(names.len() > 10, "{names:?}");
    let boot = |name: &String| {
        let warnings = boot_first_node(name, scratch().path());
        eprintln!("{name}: {warnings:#?}");
        warnings
    };
    let warnings: Vec<String> = names.iter().flat_map(boot).collect();
    assert!(warnings.is_empty(), "{}", warnings.join("\n"));
}
