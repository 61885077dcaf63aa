//! Tests for resolving a recipe name to a file.

use imgbuild_recipe::{RecipeOrigin, ambiguity_warning, find, list};
use std::assert_matches;

#[test]
fn finds_recipes_by_path_by_name_and_built_in() {
    let dir = tempfile::tempdir().unwrap();
    let recipes = dir.path().join("recipes");
    fs_err::create_dir(&recipes).unwrap();
    fs_err::write(recipes.join("vm-1node.toml"), "# mine\n").unwrap();
    fs_err::write(recipes.join("home.toml"), "# at home\n").unwrap();

    let mine = find("vm-1node", dir.path()).unwrap();
    assert_eq!(
        (mine.summary(), mine.file_name().as_str()),
        ("mine", "recipes/vm-1node.toml")
    );
    assert_eq!(
        mine.lock_path().unwrap().to_str(),
        Some("recipes/vm-1node.lock")
    );
    assert_eq!(find("recipes/home.toml", dir.path()).unwrap().name, "home");
    let builtin = find("pi-2node", dir.path()).unwrap();
    assert_matches!(builtin.origin, RecipeOrigin::Builtin { .. });

    let names: Vec<String> = list(dir.path())
        .unwrap()
        .into_iter()
        .map(|one| one.name)
        .collect();
    assert_eq!(
        names,
        [
            "backup-4node",
            "debian-3node",
            "dns-2node",
            "envfile-3node",
            "home",
            "kubeadm-3node",
            "kubernetes-3node",
            "pi-2node",
            "pi-3node",
            "pi5-3node",
            "postgres-3node",
            "secure-3node",
            "static-pod",
            "vm-1node",
            "vm-1node-arm64",
            "vm-3node"
        ]
    );

    let error = find("pi-2nodes", dir.path()).unwrap_err();
    assert_eq!(error.to_string(), "there is no recipe \"pi-2nodes\"");
    let help = miette::Diagnostic::help(&error).unwrap().to_string();
    assert_eq!(
        help,
        "did you mean pi-2node? available: backup-4node, debian-3node, dns-2node, envfile-3node, \
         home, kubeadm-3node, kubernetes-3node, pi-2node, pi-3node, pi5-3node, postgres-3node, secure-3node, static-pod, vm-1node, vm-1node-arm64, vm-3node"
    );
    let missing = find("./none.toml", dir.path()).unwrap_err();
    assert_eq!(missing.to_string(), "there is no recipe \"./none.toml\"");
    // A bare file name falls back to recipes/ if there is no such file in the directory.
    let below = find("home.toml", dir.path()).unwrap();
    assert_eq!(below.file_name(), "recipes/home.toml");
    fs_err::write(dir.path().join("home.toml"), "# here\n").unwrap();
    assert_eq!(find("home.toml", dir.path()).unwrap().summary(), "here");
}

#[test]
fn local_recipe_shadows_built_in_one() {
    let dir = tempfile::tempdir().unwrap();
    let write = |path: &str, text: &str| {
        let path = dir.path().join(path);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(path, text).unwrap();
    };
    let output = |name: &str| {
        let found = find(name, dir.path()).unwrap();
        let ambiguity_warning = ambiguity_warning(name, dir.path(), &found);
        (
            found.file_name(),
            ambiguity_warning.map(|ambiguity_warning| ambiguity_warning.to_string()),
        )
    };
    assert_eq!(output("vm-3node").0, "vm-3node.toml (built in)");
    let recipe = "# mine\n[cluster]\nname = \"mine\"\n[[node]]\nname = \"a\"\n";
    write("vm-3node.toml", recipe);
    let surprise = "using vm-3node.toml in this directory, not the built-in recipe vm-3node";
    let mine = || "vm-3node.toml".to_owned();
    assert_eq!(output("vm-3node"), (mine(), Some(surprise.to_owned())));
    // A lock file shows that the shadowing is intentional.
    write("vm-3node.lock", "");
    assert_eq!(output("vm-3node"), (mine(), None));
    let listed = list(dir.path())
        .unwrap()
        .into_iter()
        .map(|one| one.file_name())
        .collect::<Vec<_>>();
    assert!(listed.contains(&mine()), "{listed:?}");

    // recipes/ still takes precedence.
    write("recipes/vm-3node.toml", "# below\n");
    let choice = "using recipes/vm-3node.toml; to use ./vm-3node.toml, pass its path";
    let below = "recipes/vm-3node.toml".to_owned();
    assert_eq!(output("vm-3node"), (below, Some(choice.to_owned())));
    assert_eq!(
        output("./vm-3node.toml"),
        ("./vm-3node.toml".to_owned(), None)
    );

    // Other programs' files are not listed, and are identified if passed explicitly.
    write("package.toml", "[package]\nname = \"x\"\n");
    write("etcd.conf.yml", "name: a\ndata-dir: /var/lib/etcd\n");
    assert!(
        list(dir.path())
            .unwrap()
            .iter()
            .all(|one| one.name != "package")
    );
    let error = find("etcd.conf.yml", dir.path()).unwrap_err().to_string();
    assert_eq!(
        error,
        "etcd.conf.yml is an etcd configuration, not a recipe"
    );
}
