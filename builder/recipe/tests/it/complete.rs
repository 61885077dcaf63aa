//! Tests that [`imgbuild_recipe::complete()`] prints an equivalent recipe with its defaults filled
//! in.

use imgbuild_recipe::{KeyLocations, LockedDefaults, builtin, load};
use std::path::Path;

fn complete(text: &str, name: &str) -> Result<String, imgbuild_recipe::RecipeErrors> {
    imgbuild_recipe::complete(text, name, &KeyLocations::new(), &LockedDefaults::default())
}

/// Returns the built-in recipes and the test recipes, which use many more keys.
fn all() -> Vec<(String, String)> {
    let mut all: Vec<_> = builtin::ALL
        .iter()
        .map(|one| one.to_source())
        .map(|one| (one.name.clone(), one.load().unwrap().text))
        .collect();
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/recipes");
    for entry in fs_err::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|end| end == "toml") {
            let name = path.file_name().unwrap().to_string_lossy().into_owned();
            let source = imgbuild_recipe::find(path.to_str().unwrap(), Path::new("")).unwrap();
            all.push((name, source.load().unwrap().text));
        }
    }
    assert!(all.len() > builtin::ALL.len() + 2);
    all
}

#[test]
fn completed_recipe_loads_as_the_original() {
    for (name, text) in all() {
        let shown = complete(&text, &name).unwrap();
        let again = load(&shown, &name).unwrap_or_else(|error| panic!("{name}: {error}\n{shown}"));
        assert_eq!(again, load(&text, &name).unwrap(), "{name}:\n{shown}");
        assert_eq!(complete(&shown, &name).unwrap(), shown, "{name}");
    }
}

#[test]
fn defaults_are_printed_once_for_all_nodes() {
    let text = format!(
        "{}\n[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n",
        crate::common::GOOD
    );
    let shown = complete(&text, "home.toml").unwrap();
    for line in [
        "arch = \"amd64\"",
        "zstd_level = 9",
        "heartbeat_ms = 100",
        "leaf_days = 3650",
        "dir = \"/etc/kubernetes/pki\"",
        "mode = \"static\"",
        "console = \"log\"",
    ] {
        let times = shown.lines().filter(|it| *it == line).count();
        assert_eq!(times, 1, "{line} in\n{shown}");
    }
    // The default size grows with the content, so writing it out would change the recipe.
    assert!(!shown.contains("\nsize = "), "{shown}");
    assert!(shown.lines().count() < 110, "more than a page:\n{shown}");
    let end = "[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n";
    assert!(shown.ends_with(end), "{shown}");
}

/// Covers names that are not valid bare keys, and dotted names.
#[test]
fn quotes_user_defined_keys() {
    let text = format!(
        "{}\n[kernel.sysctl]\n\"net.ipv4.conf.eth0/1.rp_filter\" = 1\nvm.swappiness = 10\n",
        crate::common::GOOD
    );
    let shown = complete(&text, "home.toml").unwrap();
    assert!(shown.contains("sysctl.vm.swappiness = 10"), "{shown}");
    assert_eq!(load(&shown, "x").unwrap(), load(&text, "x").unwrap());
}
