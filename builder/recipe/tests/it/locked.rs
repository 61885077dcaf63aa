//! Tests that omitted keys take their values from the lock, so that recipes locked by released
//! versions keep their meaning.

use imgbuild_recipe::resolved::Firmware;
use imgbuild_recipe::{
    LockInputs, PinnedDefaults, ReadLockError, Recipe, RecipeSource, complete, find, load,
    read_lock,
};
use serde::{Deserialize, Serialize};
use std::assert_matches;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

#[derive(Debug, Serialize, Deserialize)]
struct Lock {
    version: u32,
    inputs: LockInputs,
    #[serde(default)]
    defaults: PinnedDefaults,
}

/// Returns the differences between a recipe and its lock's inputs.
fn differences(recipe: &Recipe, lock: &str) -> Vec<String> {
    let lock: Lock = read_lock(lock, "").unwrap();
    let differences = LockInputs::of(recipe).differences(&lock.inputs);
    differences.iter().map(ToString::to_string).collect()
}

#[test]
fn version_is_read_before_anything_else() {
    for rest in ["", "inputs = 1", "new = [", "[inputs]"] {
        let error = read_lock::<Lock>(&format!("version = 3\n{rest}"), "").unwrap_err();
        assert_matches!(error, ReadLockError::Newer(3), "{rest}: {error}");
    }
}

#[test]
fn migration_moves_a_held_kernel_and_drops_solved_problems() {
    let old = r#"version = 1
        inputs."image.board" = "vm"
        [machine."raspberry-pi/arm64".debian]
        kernel-snapshot = "1"
        package = [{ name = "linux-image-6", path = "a" }, { name = "libc6", path = "b" }]
        set = [{}]
        problem = [
            { reason = "/usr/sbin/locale-gen, line 3" },
            { reason = "c", left-out = { commands = ["d"], services = ["e"], directories = ["f"] } },
        ]"#;
    let expected = r#"earlier-snapshots.1 = ["a"]
        package = [{ name = "linux-image-6", path = "a" }, { name = "libc6", path = "b" }]
        set = [{ inputs = { "image.essential" = "no", "image.kernel" = "generic" } }]
        problem = [{ reason = "c", left-out.commands = ["d"] }]"#;
    let new: toml::Table = read_lock(old, "").unwrap();
    let debian = new["machine"]["raspberry-pi/arm64"]["debian"].as_table();
    assert_eq!(debian, Some(&expected.parse().unwrap()));
}

/// A recipe in a temporary directory, with a lock of version 1 that records `inputs`.
struct Locked {
    dir: tempfile::TempDir,
    lock: String,
}

impl Locked {
    fn new(image: &str, nodes: &[(&str, &str)], inputs: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut text = format!(
            "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n{image}\n[network]\n\
             subnet = \"10.0.0.0/24\"\n"
        );
        for (at, (name, rest)) in nodes.iter().enumerate() {
            write!(
                text,
                "[[node]]\nname = \"{name}\"\naddress = \"10.0.0.1{at}\"\n{rest}\n"
            )
            .unwrap();
        }
        let mut lock = "version = 1\n[inputs]\n\"image.board\" = \"vm\"\n".to_owned();
        for (key, value) in inputs {
            writeln!(lock, "\"{key}\" = \"{value}\"").unwrap();
        }
        fs_err::write(dir.path().join("home.toml"), text).unwrap();
        fs_err::write(dir.path().join("home.lock"), &lock).unwrap();
        Self { dir, lock }
    }

    fn path(&self) -> PathBuf {
        self.dir.path().join("home.toml")
    }

    fn source(&self) -> RecipeSource {
        find(self.path().to_str().unwrap(), Path::new("")).unwrap()
    }

    fn recipe(&self) -> Recipe {
        self.source().load().unwrap().recipe
    }

    /// Saves the lock as `imgbuild lock` would, and returns the recipe that it then gives.
    fn lock_again(&self) -> Recipe {
        let loaded = self.source().load_for_new_lock().unwrap();
        let mut lock: Lock = read_lock(&self.lock, &loaded.text).unwrap();
        lock.inputs = LockInputs::of(&loaded.recipe);
        let text = toml::to_string(&lock).unwrap();
        fs_err::write(self.path().with_extension("lock"), text).unwrap();
        self.recipe()
    }

    /// Returns the differences between the recipe and the lock for the `[image]` keys.
    fn differences(&self) -> Vec<String> {
        let mut all = differences(&self.recipe(), &self.lock);
        all.retain(|one| {
            ["essential", "firmware", "kernel"]
                .iter()
                .any(|key| one.contains(key))
        });
        all
    }
}

fn essential(recipe: &Recipe) -> Vec<bool> {
    recipe
        .nodes
        .iter()
        .map(|node| node.system.base.essential)
        .collect()
}

const NODES: [(&str, &str); 2] = [("a", ""), ("b", "")];

#[test]
fn key_missing_from_lock_gets_the_former_default() {
    let locked = Locked::new("", &NODES, &[]);
    assert_eq!(essential(&locked.recipe()), [false, false]);
    assert_eq!(locked.differences(), [""; 0]);
    assert_eq!(locked.recipe(), locked.lock_again());
}

#[test]
fn key_recorded_in_lock_gets_the_locked_value() {
    let inputs = [
        ("image.essential", "yes"),
        ("image.firmware", "hybrid"),
        ("image.kernel", "generic"),
    ];
    let locked = Locked::new("", &NODES, &inputs);
    let recipe = locked.recipe();
    assert_eq!(locked.differences(), [""; 0]);
    assert_eq!(essential(&recipe), [true, true]);
    assert_eq!(recipe.nodes[1].image.firmware, Firmware::Hybrid);
    let kernel = &recipe.nodes[0].system.base.kernel_package;
    assert_eq!(kernel.to_string(), "generic");

    // The printed recipe shows the locked values too.
    let settled = locked.source().load().unwrap();
    let (text, places) = (&settled.text, &settled.places);
    let shown = complete(text, "home.toml", places, &settled.defaults).unwrap();
    for line in [
        "essential = true",
        "firmware = \"hybrid\"",
        "kernel = \"generic\"",
    ] {
        assert!(shown.contains(line), "no {line} in\n{shown}");
    }
}

/// Returns a recipe with `now` in `[image]`, whose lock was created with `before` there.
fn edit_after_locking(before: &str, now: &str) -> Locked {
    let text = fs_err::read_to_string(Locked::new(before, &NODES, &[]).path()).unwrap();
    let inputs = toml::to_string(&LockInputs::of(&load(&text, "home.toml").unwrap())).unwrap();
    let locked = Locked::new(now, &NODES, &[]);
    let lock = format!("version = 2\n[inputs]\n{inputs}");
    fs_err::write(locked.path().with_extension("lock"), &lock).unwrap();
    Locked { lock, ..locked }
}

#[test]
fn deleting_a_line_is_like_never_having_written_it() {
    for line in [
        "essential = false",
        "kernel = 'cloud'",
        "kernel = 'linux-image-rt-amd64'",
        "kernel_modules = 'needed'",
        "kernel_modules = 'all'",
        "firmware = 'uefi'",
        "size = '384M'",
        "[pki]\nleaf_days = 365",
    ] {
        for rest in ["", "hardware = 'physical'"] {
            let locked = edit_after_locking(line, rest);
            let text = fs_err::read_to_string(locked.path()).unwrap();
            let never = load(&text, "home.toml").unwrap();
            assert_eq!(locked.recipe(), never, "{line} {rest}");
        }
    }
}

#[test]
fn deleting_a_line_works_once_a_lock_of_the_first_releases_is_updated() {
    let older = Locked::new("essential = false", &NODES, &[]);
    let text = fs_err::read_to_string(older.path()).unwrap();
    older.lock_again();
    fs_err::write(older.path(), text.replace("essential = false", "")).unwrap();
    assert_eq!(essential(&older.recipe()), [true, true]);
}

#[test]
fn added_package_brings_the_essential_ones_and_a_persistent_srv() {
    let minimal = "essential = false";
    let added = edit_after_locking(minimal, &format!("{minimal}\npackages = ['git']")).recipe();
    assert_eq!(essential(&added), [true, true]);
    let path = "srv/a".parse().unwrap();
    assert!(added.nodes[0].system.is_persistent(&path));

    let one = Locked::new(minimal, &[("a", ""), ("b", "packages = ['git']")], &[]);
    assert_eq!(essential(&one.recipe()), [false, true]);
    let zone = edit_after_locking(minimal, &format!("{minimal}\ntimezone = 'Europe/Oslo'"));
    assert_eq!(essential(&zone.recipe()), [false, false]);
}

#[test]
fn packages_that_were_locked_without_the_essential_ones_stay_so_until_the_next_lock() {
    let with = |packages: &str| {
        let image = format!("essential = false\npackages = [{packages}]");
        Locked::new(&image, &NODES, &[("image.packages", "curl less")])
    };
    for packages in ["'curl', 'less'", "'curl'"] {
        assert_eq!(essential(&with(packages).recipe()), [false, false]);
        let next = with(packages).source().load_for_new_lock();
        assert_eq!(essential(&next.unwrap().recipe), [true, true]);
    }
    assert_eq!(essential(&with("'curl', 'git'").recipe()), [true, true]);
}

#[test]
fn migration_keeps_srv_the_console_and_the_validity_of_certificates() {
    let observe = |recipe: &Recipe| {
        let node = &recipe.nodes[0];
        let srv = node.system.is_persistent(&"srv/a".parse().unwrap());
        (srv, recipe.has_serial_console(node), recipe.pki.leaf.days)
    };
    let shared = [
        ("image.essential", "yes"),
        ("image.hardware", "physical"),
        ("image.kernel", "generic"),
    ];
    for (inputs, expected) in [
        (&[][..], (false, true, 365)),
        (&[("pki.leaf_days", "3650")], (false, true, 3650)),
        (
            &[("defaults", "1"), ("directory.srv", "persistent")],
            (true, true, 365),
        ),
        (&[("kernel.console", "screen")], (false, false, 365)),
    ] {
        for own in ["", "[[directory]]\npath = '/srv'"] {
            let image = format!("hardware = 'physical'\n{own}");
            let locked = Locked::new(&image, &NODES, &[&shared[..], inputs].concat());
            assert_eq!(observe(&locked.recipe()), expected, "{inputs:?}");
            assert_eq!(observe(&locked.lock_again()), expected, "{inputs:?}");
        }
    }
}

#[test]
fn first_edition_lists_exactly_the_files_that_may_differ() {
    let file = |keys: &str| format!("[[file]]\n{}\n", keys.replace("; ", "\n"));
    let accounts = "[[user]]\nname = 'anna'\n[[secret]]\nname = 'key'\n";
    for (keys, expected) in [
        ("path = '/etc/a'; content = 'a'", ""),
        (
            "path = '/etc/a'; source = 'a'; replace = true; user = 'root'; group = 'root'; mode = '0644'",
            "",
        ),
        ("path = '/opt/app'; source = 'tree/'", ""),
        ("path = '/etc/a'; secret = 'key'", ""),
        ("path = '/etc/a'; template = 'a.j2'", "a.j2 is now rendered"),
        (
            "path = '/etc/a'; content = 'a'; replace = true",
            "/etc/a now keeps the owner",
        ),
        ("path = '/home'; source = 'tree/'", "home directories"),
        (
            "path = '/etc/a'; secret = 'key'; group = 'anna'",
            "/etc/a is now readable",
        ),
        ("path = '/etc/motd'; content = 'a'", "kernel_modules"),
    ] {
        let image = format!("kernel_modules = 'auto'\n{accounts}{}", file(keys));
        let list = |recipe: Recipe| Vec::from_iter(recipe.list_edition_changes());
        let locked = Locked::new(&image, &NODES, &[]);
        let changes = list(locked.recipe());
        assert_eq!(
            changes.len(),
            usize::from(!expected.is_empty()),
            "{keys}: {changes:?}"
        );
        assert!(changes.concat().contains(expected), "{keys}: {changes:?}");

        let text = fs_err::read_to_string(locked.path()).unwrap();
        let with_edition =
            |number: u8| text.replace("[cluster]", &format!("[cluster]\nedition = {number}"));
        assert_eq!(list(load(&with_edition(1), "home.toml").unwrap()), changes);
        fs_err::write(locked.path(), with_edition(2)).unwrap();
        assert_eq!(list(locked.recipe()), [""; 0]);
    }
}

#[test]
fn printed_recipe_has_the_validity_of_an_older_lock() {
    for pki in [
        "[[pki.authority]]\nname = 'web'",
        "[pki]\nca_days = 100",
        "[pki]\nca_cert = 'ca.crt'",
    ] {
        let locked = Locked::new(pki, &NODES, &[]);
        let settled = locked.source().load().unwrap();
        let shown = complete(
            &settled.text,
            "home.toml",
            &settled.places,
            &settled.defaults,
        );
        let shown = imgbuild_recipe::load(&shown.unwrap(), "home.toml").unwrap();
        assert_eq!(shown.pki, settled.recipe.pki, "{pki}");
    }
}

#[test]
fn only_the_recipe_can_change_the_locked_suite() {
    let inputs = [("image.suite", "forky")];
    let source = Locked::new("", &NODES, &inputs);
    for result in [source.source().load(), source.source().load_for_new_lock()] {
        let error = format!("{:?}", result.unwrap_err());
        assert!(error.contains("forky") && error.contains("lock"), "{error}");
    }
    let explicit = Locked::new("suite = 'trixie'", &NODES, &inputs);
    assert_eq!(explicit.recipe().image.suite.as_str(), "trixie");
}

#[test]
fn lock_never_overrides_an_explicit_value() {
    let locked = Locked::new("essential = true", &NODES, &[]);
    assert_eq!(essential(&locked.recipe()), [true, true]);
    assert_eq!(
        locked.differences(),
        ["image.essential is \"yes\" in the recipe and \"no\" in the lock"]
    );
}

#[test]
fn nodes_without_overrides_keep_their_locked_values() {
    // The lock's unprefixed keys hold the first node's values.
    let own = ("a", "image.essential = false");
    let locked = Locked::new("", &[own, ("b", "")], &[("node.b.image.essential", "yes")]);
    assert_eq!(essential(&locked.recipe()), [false, true]);
    assert_eq!(locked.differences(), [""; 0]);

    let own = ("a", "image.kernel = \"generic\"");
    let inputs = [("image.kernel", "generic"), ("node.b.image.kernel", "no")];
    let locked = Locked::new("", &[own, ("b", "")], &inputs);
    let kernels = locked.recipe();
    let kernels = kernels
        .nodes
        .iter()
        .map(|node| node.system.base.kernel_package.to_string());
    assert_eq!(kernels.collect::<Vec<_>>(), ["generic", "cloud"]);
    assert_eq!(locked.differences(), [""; 0]);

    // For firmware, the lock records only whether any node boots from a BIOS.
    let own = ("a", "image.firmware = \"hybrid\"");
    let locked = Locked::new("", &[own, ("b", "")], &[("image.firmware", "hybrid")]);
    assert_eq!(locked.recipe().nodes[1].image.firmware, Firmware::Uefi);
}

/// GRUB cannot pass a backslash through.
#[test]
fn backslash_in_kernel_args_stays_valid_with_a_lock_without_grub() {
    let locked = Locked::new("[kernel]\nargs = ['probe=a\\b']", &NODES, &[]);
    let text = fs_err::read_to_string(locked.path()).unwrap();
    assert!(load(&text, "home.toml").is_err());
    let recipe = locked.lock_again();
    assert_eq!(recipe.nodes[0].system.kernel.args[0].as_str(), "probe=a\\b");
}
