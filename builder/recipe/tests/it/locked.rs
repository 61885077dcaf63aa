//! Tests that omitted keys take their values from the lock, so that recipes locked by released
//! versions keep their meaning.

use imgbuild_recipe::resolved::Firmware;
use imgbuild_recipe::{LockInputs, Recipe, RecipeSource, complete, find, load};
use serde::Deserialize;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

#[derive(Deserialize)]
struct Lock {
    inputs: LockInputs,
}

/// Returns the differences between a recipe and its lock's inputs.
fn differences(recipe: &Recipe, lock: &str) -> Vec<String> {
    let lock: Lock = toml::from_str(lock).unwrap();
    let differences = LockInputs::of(recipe).differences(&lock.inputs);
    differences.iter().map(ToString::to_string).collect()
}

#[test]
fn released_recipes_match_their_locks() {
    let released = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/released");
    let mut seen = 0;
    for version in fs_err::read_dir(&released).unwrap() {
        let recipes = version.unwrap().path().join("recipes");
        let Ok(files) = fs_err::read_dir(recipes) else {
            continue;
        };
        let files = files.map(|file| file.unwrap().path());
        for path in files.filter(|path| path.extension().is_some_and(|end| end == "toml")) {
            let source = find(path.to_str().unwrap(), Path::new("")).unwrap();
            let recipe = source.load().unwrap().recipe;
            let lock = fs_err::read_to_string(path.with_extension("lock")).unwrap();
            assert_eq!(differences(&recipe, &lock), [""; 0], "{}", path.display());
            seen += 1;
        }
    }
    assert!(seen >= 4, "only {seen} recipes in {}", released.display());
}

/// A recipe in a temporary directory, with a lock that records `inputs`.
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
        let mut lock = "[inputs]\n\"image.board\" = \"vm\"\n".to_owned();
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
    // A new lock uses the current default.
    let new = locked.source().load_with_current_defaults().unwrap().recipe;
    assert_eq!(essential(&new), [true, true]);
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
fn edit_after_locking(before: &str, now: &str, keep: impl Fn(&str) -> bool) -> Locked {
    let text = fs_err::read_to_string(Locked::new(before, &NODES, &[]).path()).unwrap();
    let inputs = LockInputs::of(&load(&text, "home.toml").unwrap());
    let inputs = inputs
        .iter()
        .filter(|(key, _)| *key != "image.board" && keep(key));
    Locked::new(now, &NODES, &Vec::from_iter(inputs))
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
            let locked = edit_after_locking(line, rest, |_| true);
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
    let next = older.source().load_with_current_defaults().unwrap();
    let inputs = toml::to_string(&LockInputs::of(&next.recipe)).unwrap();
    let lock = older.path().with_extension("lock");
    fs_err::write(lock, format!("[inputs]\n{inputs}")).unwrap();
    fs_err::write(older.path(), text.replace("essential = false", "")).unwrap();
    assert_eq!(essential(&older.recipe()), [true, true]);
}

#[test]
fn added_package_brings_the_essential_ones_and_a_persistent_srv() {
    let minimal = "essential = false";
    let added =
        edit_after_locking(minimal, &format!("{minimal}\npackages = ['git']"), |_| true).recipe();
    assert_eq!(essential(&added), [true, true]);
    let path = "srv/a".parse().unwrap();
    assert!(added.nodes[0].system.is_persistent(&path));

    let one = Locked::new(minimal, &[("a", ""), ("b", "packages = ['git']")], &[]);
    assert_eq!(essential(&one.recipe()), [false, true]);
    let zone = edit_after_locking(
        minimal,
        &format!("{minimal}\ntimezone = 'Europe/Oslo'"),
        |_| true,
    );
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
        let next = with(packages).source().load_with_current_defaults();
        assert_eq!(essential(&next.unwrap().recipe), [true, true]);
    }
    assert_eq!(essential(&with("'curl', 'git'").recipe()), [true, true]);
}

#[test]
fn srv_persists_only_from_the_next_lock_on() {
    let persists = |recipe: &Recipe| {
        let path = "srv/a".parse().unwrap();
        recipe.nodes[0].system.is_persistent(&path)
    };
    let essential = ("image.essential", "yes");
    for own in ["", "[[directory]]\npath = '/srv'"] {
        let older = Locked::new(own, &NODES, &[essential]);
        assert!(!persists(&older.recipe()));
        assert_eq!(LockInputs::of(&older.recipe()).get("directory.srv"), None);
        let next = older.source().load_with_current_defaults().unwrap();
        let inputs = LockInputs::of(&next.recipe);
        let srv = ("directory.srv", inputs.get("directory.srv").unwrap());
        assert!(persists(
            &Locked::new(own, &NODES, &[essential, srv]).recipe()
        ));
    }
}

#[test]
fn next_lock_keeps_the_default_validity_of_certificates() {
    for (inputs, days) in [(&[][..], 365), (&[("pki.leaf_days", "3650")], 3650)] {
        let locked = Locked::new("", &NODES, inputs);
        let next = locked.source().load_with_current_defaults().unwrap();
        assert_eq!(next.recipe.pki.leaf.days, days);
        let recorded = LockInputs::of(&next.recipe);
        assert_eq!(recorded.get("pki.leaf_days"), inputs.first().map(|it| it.1));
    }
}

#[test]
fn lock_records_the_default_validity_and_not_the_recipes() {
    let locked = Locked::new(
        "[pki]\nleaf_days = 90",
        &NODES,
        &[("pki.leaf_days", "3650")],
    );
    let recipe = locked.recipe();
    assert_eq!(recipe.pki.leaf.days, 90);
    assert_eq!(LockInputs::of(&recipe).get("pki.leaf_days"), Some("3650"));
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
    for result in [
        source.source().load(),
        source.source().load_with_current_defaults(),
    ] {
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

/// GRUB cannot pass a backslash through. Images without GRUB, as built by released versions, can
/// still use one.
#[test]
fn backslash_in_kernel_args_is_rejected_once_lock_adds_grub() {
    let args = "[kernel]\nargs = ['probe=a\\b']";
    let locked = Locked::new(args, &NODES, &[]);
    assert_eq!(
        locked.recipe().nodes[0].system.kernel.args[0].as_str(),
        "probe=a\\b"
    );
    assert!(locked.source().load_with_current_defaults().is_err());
    let uefi = format!("firmware = \"uefi\"\n{args}");
    let locked = Locked::new(&uefi, &NODES, &[]);
    locked.source().load_with_current_defaults().unwrap();
}

#[test]
fn physical_hardware_overrides_a_locked_cloud_kernel() {
    let locked = Locked::new("hardware = \"physical\"", &[("a", "")], &[]);
    let path = locked.dir.path().join("home.toml");
    let source = find(path.to_str().unwrap(), Path::new("")).unwrap();
    let changes = differences(&source.load().unwrap().recipe, &locked.lock).join("\n");
    for key in [
        "hardware is \"physical\"",
        "microcode is \"amd\"",
        "kernel is \"generic\"",
    ] {
        assert!(changes.contains(key), "{changes}");
    }
}

#[test]
fn physical_pcs_lose_the_serial_console_only_with_the_next_lock() {
    let has_serial = |recipe: &Recipe| recipe.has_serial_console(&recipe.nodes[0]);
    for (hardware, recorded) in [("virtual", None), ("physical", Some("screen"))] {
        let own = format!("hardware = '{hardware}'");
        let older = Locked::new(&own, &NODES, &[]);
        assert!(has_serial(&older.recipe()));
        let next = older.source().load_with_current_defaults().unwrap();
        assert_eq!(LockInputs::of(&next.recipe).get("kernel.console"), recorded);
        let inputs = Vec::from_iter(recorded.map(|value| ("kernel.console", value)));
        let newer = Locked::new(&own, &NODES, &inputs);
        assert_eq!(has_serial(&newer.recipe()), recorded.is_none());
    }
}
