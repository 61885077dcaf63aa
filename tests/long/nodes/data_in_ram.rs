//! No built-in recipe writes data to the root, which is in RAM.

use crate::support::fixtures::inputs::{first_nodes, recipe_copy};
use crate::support::vm::boot_slots;
use crate::support::{imgbuild, repository, run, scratch};

/// Other groups start these anyway, and call `assert_no_data_in_ram`.
const CHECKED_ELSEWHERE: [&str; 11] = [
    "backup-4node",
    "debian-3node",
    "dns-2node",
    "envfile-3node",
    "kubeadm-3node",
    "kubernetes-3node",
    "pi-2node",
    "postgres-3node",
    "static-pod",
    "vm-1node-arm64",
    "vm-3node",
];

/// Boots the recipe's first node with `run --until healthy`.
fn assert_reports_nothing(name: &str) {
    let (_slot, scratch) = (boot_slots::machine(), scratch());
    let dir = scratch.path();
    let mut command = imgbuild();
    let recipe = recipe_copy(dir, name);
    let text = fs_err::read_to_string(&recipe).unwrap();
    fs_err::write(&recipe, first_nodes(&text, 1)).unwrap();
    command.arg("run").arg(recipe);
    command.args(["--until", "healthy", "--memory", "512", "--out"]);
    let output = run(command.arg(dir.join("out")));
    let printed = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{name}: {printed}");
    assert!(!printed.contains("data in RAM"), "{printed}");
}

/// Defines a test for each recipe, and lists them in `BOOTED`.
macro_rules! test_recipes {
    ($($test:ident: $name:literal,)*) => {
        const BOOTED: &[&str] = &[$($name),*];
        $(#[test]
        fn $test() {
            assert_reports_nothing($name);
        })*
    };
}

test_recipes! {
    pi_3node: "pi-3node",
    pi5_3node: "pi5-3node",
    secure_3node: "secure-3node",
    vm_1node: "vm-1node",
}

#[test]
fn every_built_in_recipe_has_a_test() {
    for entry in fs_err::read_dir(repository().join("recipes")).unwrap() {
        let file = entry.unwrap().file_name().into_string().unwrap();
        if let Some(name) = file.strip_suffix(".toml") {
            assert!(
                BOOTED.contains(&name) || CHECKED_ELSEWHERE.contains(&name),
                "{name}"
            );
        }
    }
}
