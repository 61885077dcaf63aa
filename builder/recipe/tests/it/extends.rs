//! Tests for `extends`: merging, and the location of errors.

use imgbuild_recipe::{
    KeyLocations, LoadedRecipe, RecipeErrors, complete, duplicate_cluster_warnings, find, load,
    schema,
};
use miette::{GraphicalReportHandler, GraphicalTheme};
use std::path::Path;

const BASE: &str = r#"# What all sites have.
[image]
board = "vm"
packages = ["htop", "tmux"]

[etcd]
source = "build"
quota = "1G"
[etcd.options]
pre-vote = false
max-txn-ops = 256

[network]
interface = "eth0"
dns = ["10.0.0.2"]
"#;

const SITE: &str = r#"# The site in Bern.
extends = "base.toml"
[cluster]
name = "bern"
[image]
packages = ["vim"]
[etcd.options]
max-txn-ops = 512
[network]
subnet = "10.0.0.0/24"
gateway = "10.0.0.1"
[[node]]
name = "a"
address = "10.0.0.10"
"#;

/// A temporary directory of recipe files.
pub(crate) struct Files(tempfile::TempDir);

impl Files {
    pub(crate) fn new(files: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = dir.path().join(name);
            fs_err::create_dir_all(path.parent().unwrap()).unwrap();
            fs_err::write(path, text).unwrap();
        }
        Self(dir)
    }

    pub(crate) fn settle(&self, name: &str) -> Result<LoadedRecipe, RecipeErrors> {
        let path = self.0.path().join(name);
        let source = find(path.to_str().unwrap(), Path::new("")).unwrap();
        source.load()
    }

    /// Renders the errors, with paths relative to the directory.
    #[track_caller]
    pub(crate) fn mistakes(&self, name: &str) -> String {
        let mut text = String::new();
        GraphicalReportHandler::new_themed(GraphicalTheme::none())
            .with_width(300)
            .render_report(&mut text, &self.settle(name).unwrap_err())
            .unwrap();
        text.replace(&format!("{}/", self.0.path().display()), "")
    }
}

#[track_caller]
pub(crate) fn assert_contains_all(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in\n{text}");
    }
}

#[test]
fn nearest_file_wins_for_each_key() {
    let files = Files::new(&[("base.toml", BASE), ("site.toml", SITE)]);
    let settled = files.settle("site.toml").unwrap();
    let written = r#"
        cluster.name = "bern"
        image = { board = "vm", packages = ["vim"] }
        etcd = { source = "build", quota = "1G", options = { pre-vote = false, max-txn-ops = 512 } }
        network.interface = "eth0"
        network.dns = ["10.0.0.2"]
        network.subnet = "10.0.0.0/24"
        network.gateway = "10.0.0.1"
        node = [{ name = "a", address = "10.0.0.10" }]
    "#;
    assert_eq!(settled.recipe, load(written, "written").unwrap());

    // The merged text, as included in a release, is equivalent and has no `extends`.
    assert_eq!(load(&settled.text, "whole").unwrap(), settled.recipe);
    assert!(settled.text.starts_with("# The site in Bern.\n[cluster]\n"));
    assert!(!settled.text.contains("extends"), "{}", settled.text);
}

#[test]
fn repeated_sections_are_replaced_as_a_whole() {
    let file = |path: &str| format!("[[file]]\npath = \"{path}\"\ncontent = \"\"\n");
    let base = format!("{BASE}{}{}", file("/etc/a"), file("/etc/b"));
    let site = format!("{SITE}{}", file("/etc/c"));
    let files = Files::new(&[
        ("base.toml", &base),
        ("site.toml", &site),
        ("plain.toml", SITE),
    ]);
    let paths = |name: &str| -> Vec<String> {
        let recipe = files.settle(name).unwrap().recipe;
        recipe.nodes[0]
            .system
            .files
            .iter()
            .map(|file| file.path.to_string())
            .collect()
    };
    assert_eq!(paths("site.toml"), ["etc/c"]);
    assert_eq!(paths("plain.toml"), ["etc/a", "etc/b"]);
}

#[test]
fn values_are_annotated_with_their_source_location() {
    let files = Files::new(&[("base.toml", BASE), ("site.toml", SITE)]);
    let settled = files.settle("site.toml").unwrap();
    let shown = complete(
        &settled.text,
        "site.toml",
        &settled.places,
        &settled.defaults,
    )
    .unwrap();
    let shown = shown.replace(&format!("{}/", files.0.path().display()), "");
    assert_contains_all(
        &shown,
        &[
            "board = \"vm\"  # base.toml:3\n",
            "packages = [\"vim\"]  # site.toml:6\n",
            "options.pre-vote = false  # base.toml:10\n",
            "options.max-txn-ops = 512  # site.toml:8\n",
            "[[node]]  # site.toml:12\nname = \"a\"\n",
            // Defaults have no location.
            "arch = \"amd64\"\n",
        ],
    );
    // A single file needs no locations.
    let alone = Files::new(&[("alone.toml", &settled.text)]);
    assert_eq!(
        alone.settle("alone.toml").unwrap().places,
        KeyLocations::new()
    );
}

#[test]
fn errors_point_into_the_file_that_contains_them() {
    let base = BASE.replace("\"1G\"", "\"1 elephant\"");
    let site = SITE.replace("10.0.0.10", "10.0.7.10");
    let files = Files::new(&[("base.toml", &base), ("site.toml", &site)]);
    let shown = files.mistakes("site.toml");
    assert_contains_all(
        &shown,
        &[
            "site.toml has 2 errors",
            "[site.toml:14:11]",
            "address = \"10.0.7.10\"",
            "[base.toml:8:9]",
            "quota = \"1 elephant\"",
        ],
    );

    // Syntax errors in both files are also reported in one run.
    let files = Files::new(&[
        ("base.toml", "[image]\nboard = vm\n"),
        ("site.toml", &SITE.replace("\"vim\"", "vim")),
    ]);
    assert_contains_all(
        &files.mistakes("site.toml"),
        &["[site.toml:6:13]", "[base.toml:2:9]"],
    );
}

#[test]
fn error_across_two_files_shows_both() {
    let base = format!("{BASE}gateway = \"10.0.0.10\"\n");
    let site = SITE.replace("gateway = \"10.0.0.1\"\n", "");
    let files = Files::new(&[("base.toml", &base), ("site.toml", &site)]);
    assert_contains_all(
        &files.mistakes("site.toml"),
        &["[site.toml:13:11]", "Advice:", "[base.toml:16:11]"],
    );
}

#[test]
fn missing_key_is_reported_in_the_extending_recipe() {
    let site = SITE.replace("[image]\npackages = [\"vim\"]\n", "");
    let base = BASE.replace("board = \"vm\"\n", "");
    let files = Files::new(&[("base.toml", &base), ("site.toml", &site)]);
    assert_contains_all(
        &files.mistakes("site.toml"),
        &[
            "`image.board` is missing",
            "[site.toml:2:11]",
            "in a section [image] of this recipe, add `board = ",
        ],
    );
    // A repeated section must be complete in the file that defines it.
    let base = format!("{BASE}[[file]]\npath = \"/etc/a\"\nmode = \"0644\"\n[[package]]\n");
    let files = Files::new(&[("base.toml", &base), ("site.toml", SITE)]);
    assert_contains_all(
        &files.mistakes("site.toml"),
        &[
            "`file.content` is missing",
            "`package.name` is missing",
            "[base.toml:19:1]",
        ],
    );
}

#[test]
fn rejects_cyclic_missing_and_too_deep_extends() {
    let files = Files::new(&[
        ("a.toml", "extends = \"b/b.toml\"\n"),
        ("b/b.toml", "extends = \"../c.toml\"\n"),
        ("c.toml", "extends = \"./a.toml\"\n"),
        ("lost.toml", "extends = \"bse.toml\"\n"),
        ("base.toml", BASE),
    ]);
    assert_contains_all(
        &files.mistakes("a.toml"),
        &[
            "a cycle: a.toml extends b/b.toml extends c.toml extends a.toml",
            "[c.toml:1:11]",
        ],
    );
    assert_contains_all(
        &files.mistakes("lost.toml"),
        &[
            "bse.toml does not exist",
            "[lost.toml:1:11]",
            "did you mean base.toml?",
        ],
    );
    let absolute = Files::new(&[("a.toml", "extends = \"/base.toml\"\n")]);
    assert_contains_all(
        &absolute.mistakes("a.toml"),
        &["did you mean \"base.toml\"?"],
    );

    // A chain of eight base files is allowed, but not nine.
    let names: Vec<String> = (0..10).map(|number| format!("{number}.toml")).collect();
    let texts: Vec<String> = (1..10)
        .map(|next| format!("extends = \"{next}.toml\"\n"))
        .collect();
    let mut chain: Vec<(&str, &str)> = names
        .iter()
        .zip(&texts)
        .map(|(name, text)| (&**name, &**text))
        .collect();
    chain.push(("9.toml", BASE));
    let site = SITE.replace("base.toml", "2.toml");
    chain.push(("site.toml", &site));
    let files = Files::new(&chain);
    assert_eq!(files.settle("site.toml").unwrap().recipe.nodes.len(), 1);
    assert_contains_all(
        &files.mistakes("0.toml"),
        &["more than 8 levels", "[8.toml:1:11]"],
    );
}

#[test]
fn recipe_from_a_string_cannot_extend() {
    let error = load(SITE, "text").unwrap_err();
    assert!(
        error.mistakes()[0].message.contains("is not a file"),
        "{error:?}"
    );
}

#[test]
fn paths_are_relative_to_the_file_that_contains_them() {
    let base = format!(
        "{BASE}[pki]\nca_cert = \"ca.crt\"\n[[file]]\npath = \"/etc/a\"\nsource = \"files/a\"\n"
    );
    let site = SITE.replace("base.toml", "../shared/base.toml");
    let files = Files::new(&[("shared/base.toml", &base), ("sites/bern.toml", &site)]);
    let settled = files.settle("sites/bern.toml").unwrap();
    let sources: Vec<String> = settled.recipe.nodes[0]
        .system
        .sources()
        .map(ToString::to_string)
        .collect();
    assert_eq!(sources, ["../shared/files/a"]);
    assert_contains_all(&settled.text, &["ca_cert = \"../shared/ca.crt\""]);
    assert_eq!(load(&settled.text, "whole").unwrap(), settled.recipe);
}

#[test]
fn shared_cluster_name_warns_about_siblings_but_not_the_base() {
    let base = format!("{BASE}[cluster]\nname = \"bern\"\n");
    let site = SITE.replace("[cluster]\nname = \"bern\"\n", "");
    let files = Files::new(&[("base.toml", &base), ("a.toml", &site), ("b.toml", &site)]);
    let path = files.0.path().join("a.toml");
    let source = find(path.to_str().unwrap(), Path::new("")).unwrap();
    let name = source.load().unwrap().recipe.cluster.name;
    let warnings = duplicate_cluster_warnings(&source, &name);
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert_contains_all(&warnings[0].to_string(), &["b.toml"]);
}

#[test]
fn schema_allows_missing_keys_with_extends() {
    let validator = jsonschema::draft202012::new(&schema()).unwrap();
    let is_valid = |text: &str| {
        let table: toml::Table = text.parse().unwrap();
        validator.is_valid(&serde_json::to_value(table).unwrap())
    };
    let site = SITE.replace("subnet = \"10.0.0.0/24\"\n", "");
    assert!(is_valid(&site));
    assert!(!is_valid(&site.replace("extends = \"base.toml\"\n", "")));
    // A node must be complete in the file that defines it.
    assert!(!is_valid(&site.replace("address = \"10.0.0.10\"\n", "")));
}
