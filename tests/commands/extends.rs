//! Recipe inheritance: build, lock, release and show all operate on the merged recipe.

use crate::support::fixtures::inputs::{assert_says, small_copy, write_secret};
use crate::support::fixtures::small_cluster::Small;
use crate::support::{build, imgbuild, must, must_fail, scratch};
use std::path::Path;

/// Writes `text` to `site.toml`, along with a secret and a copy of the `vm-1node` lock.
fn site(dir: &Path, text: &str) -> String {
    let recipe = dir.join("site.toml");
    fs_err::write(&recipe, text).unwrap();
    fs_err::copy(dir.join("vm-1node.lock"), dir.join("site.lock")).unwrap();
    write_secret(&dir.join("site.secret"));
    recipe.to_str().unwrap().to_owned()
}

#[test]
fn extending_recipe_builds_the_same_images_as_a_flat_one() {
    const OWN: &str = "[cluster]\nname = \"bern\"\n[network]\nsubnet = \"10.7.0.0/24\"\n\
                       gateway = \"10.7.0.1\"\n[[node]]\nname = \"bern-0\"\naddress = \"10.7.0.10\"\n";
    let dirs = [scratch(), scratch()];
    let [short, long] = dirs.each_ref().map(|dir| dir.path());
    let base = small_copy(short, "vm-1node");
    small_copy(long, "vm-1node");
    let text = fs_err::read_to_string(&base).unwrap();
    let (_, shared) = text.split_once("[image]").unwrap();
    let (shared, _) = shared.split_once("[network]").unwrap();

    let recipe = site(short, &format!("extends = \"vm-1node.toml\"\n{OWN}"));
    let written = site(long, &format!("[image]{shared}{OWN}"));
    let sums = |recipe: &str, dir: &Path| {
        let out = build(recipe, &dir.join("out"));
        fs_err::read_to_string(out.join("SHA256SUMS")).unwrap()
    };
    assert_eq!(sums(&recipe, short), sums(&written, long));

    // A release can be rebuilt without the base recipe.
    let release = short.join("release");
    must(imgbuild().args(["release", &recipe, "--out"]).arg(&release));
    fs_err::remove_file(&base).unwrap();
    let output = must(imgbuild().arg("verify").arg(&release).arg("--rebuild"));
    assert_says(
        &output,
        &["from the store: bit-for-bit identical", "--store DIR"],
    );
}

/// Creates a directory with two sites that extend a base derived from `home.toml`.
fn fleet() -> Small {
    let small = Small::new();
    let text = fs_err::read_to_string(small.join("home.toml")).unwrap();
    let (base, nodes) = text.split_once("[[node]]").unwrap();
    let base = base.replace("[image]\n", "[image]\nformats = [\"overlay\"]\n");
    let dir = small.join("recipes");
    fs_err::create_dir(&dir).unwrap();
    fs_err::write(dir.join("base.toml"), base).unwrap();
    for name in ["bern", "thun"] {
        let site = format!("extends = \"base.toml\"\ncluster.name = \"{name}\"\n\n[[node]]{nodes}");
        fs_err::write(dir.join(format!("{name}.toml")), site).unwrap();
        fs_err::copy(small.join("home.lock"), dir.join(format!("{name}.lock"))).unwrap();
    }
    small
}

#[test]
fn base_is_not_a_cluster_and_its_changes_affect_every_site() {
    let small = fleet();
    let plan = must(&mut small.imgbuild(&["fleet", "plan", "recipes"]));
    assert_says(&plan, &["bern", "thun"]);
    assert!(!plan.contains("base"), "{plan}");
    let listed = must(&mut small.imgbuild(&["recipes"]));
    assert!(
        listed.contains("bern") && !listed.contains("base"),
        "{listed}"
    );
    let output = must(&mut small.imgbuild(&["fleet", "build", "recipes"]));
    assert!(!output.contains("same name"), "{output}");

    let base = small.join("recipes/base.toml");
    let text = fs_err::read_to_string(&base).unwrap();
    fs_err::write(&base, text.replace("3.6.14", "3.6.15")).unwrap();
    for name in ["bern", "thun"] {
        let error = must_fail(&mut small.imgbuild(&["build", name]), 4);
        assert_says(&error, &["etcd.version", "3.6.15", "imgbuild lock"]);
    }
}

#[test]
fn show_reports_the_source_of_each_value() {
    let small = fleet();
    let shown = must(&mut small.imgbuild(&["show", "bern"]));
    assert_says(
        &shown,
        &[
            "name = \"bern\"  # recipes/bern.toml:2\n",
            "version = \"3.6.14\"  # recipes/base.toml:12\n",
            "[[node]]  # recipes/bern.toml:4\n",
        ],
    );
    let told = must(&mut small.imgbuild(&["show", "bern", "--json"]));
    let told: serde_json::Value = serde_json::from_str(told.trim()).unwrap();
    let place = &told["data"]["places"]["etcd.version"];
    assert_eq!(place["file"], "recipes/base.toml");
    assert_eq!(place["line"], 12);
}
