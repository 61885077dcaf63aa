//! Tests for `include`, in a recipe and in its nodes.

use crate::extends::{Files, assert_contains_all};
use imgbuild_recipe::{Recipe, find_base_files, load};
use std::path::{Path, PathBuf};

const CLUSTER: &str = "cluster.name = \"home\"\nimage.board = \"vm\"\n\
                       network.subnet = \"10.0.0.0/24\"\n";
const NODES: &str = "[[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n";

fn file(path: &str, content: &str) -> String {
    format!("[[file]]\npath = \"{path}\"\ncontent = \"{content}\"\n")
}

/// Asserts that main.toml among `files` means the same as the single file `expected`.
#[track_caller]
fn assert_merges_to(files: &[(&str, &str)], expected: &str) {
    let merged = Files::new(files).settle("main.toml").unwrap();
    let expected: Recipe = load(expected, "expected").unwrap();
    assert_eq!(merged.recipe, expected, "{}", merged.text);
    assert_eq!(load(&merged.text, "merged").unwrap(), expected);
}

#[test]
fn sections_and_lists_add_up() {
    let (own, web, common) = (
        file("/etc/a", "a"),
        file("/etc/b", "b"),
        file("/etc/c", "c"),
    );
    let main = format!(
        "include = [\"parts/web.toml\", \"parts/db.toml\"]\n{CLUSTER}\
         image.packages = [\"vim\"]\n{own}"
    );
    let web_part = format!(
        "include = [\"common.toml\"]\nimage.packages = [\"nginx\", \"vim\"]\nimage.size = \"1G\"\n{web}"
    );
    let db_part = format!("include = [\"common.toml\"]\nimage.size = \"1G\"\n{NODES}");
    assert_merges_to(
        &[
            ("main.toml", &main),
            ("parts/web.toml", &web_part),
            ("parts/db.toml", &db_part),
            ("parts/common.toml", &common),
        ],
        &format!(
            "{CLUSTER}image.packages = [\"vim\", \"nginx\"]\nimage.size = \"1G\"\n\
             {own}{web}{common}{NODES}"
        ),
    );
}

#[test]
fn including_file_overrides_values_and_sections() {
    let own = format!(
        "{CLUSTER}image.size = \"3G\"\n{}{NODES}",
        file("/etc/a", "own")
    );
    let one = format!("image.size = \"1G\"\n{}", file("/etc/a", "part"));
    assert_merges_to(
        &[
            (
                "main.toml",
                &format!("include = [\"1.toml\", \"2.toml\"]\n{own}"),
            ),
            ("1.toml", &one),
            ("2.toml", "image.size = \"2G\""),
        ],
        &own,
    );
}

#[test]
fn conflicts_between_parts_show_both_places() {
    let main = |parts: &str| format!("include = [{parts}]\n{CLUSTER}{NODES}");
    let files = Files::new(&[
        ("values.toml", &main("\"1.toml\", \"2.toml\"")),
        ("1.toml", "image.size = \"1G\""),
        ("2.toml", "\nimage.size = \"2G\""),
        ("sections.toml", &main("\"3.toml\", \"4.toml\"")),
        ("3.toml", &file("/etc/a", "3")),
        ("4.toml", &file("/etc/a", "4")),
    ]);
    assert_contains_all(
        &files.mistakes("values.toml"),
        &[
            "`image.size` has two different values",
            "[1.toml:1:14]",
            "[2.toml:2:14]",
        ],
    );
    assert_contains_all(
        &files.mistakes("sections.toml"),
        &["/etc/a is defined twice", "[3.toml:2:8]", "[4.toml:2:8]"],
    );
}

#[test]
fn parts_add_to_the_base_and_have_their_own_directory() {
    let base = format!("{CLUSTER}{}{NODES}", file("/etc/a", "a"));
    let copied = |source: &str| format!("[[file]]\npath = \"/etc/b\"\nsource = \"{source}\"\n");
    assert_merges_to(
        &[
            (
                "main.toml",
                "extends = \"base.toml\"\ninclude = [\"parts/b.toml\"]",
            ),
            ("base.toml", &base),
            ("parts/b.toml", &copied("b.conf")),
        ],
        &format!("{base}{}", copied("parts/b.conf")),
    );
}

#[test]
fn part_of_a_node_applies_to_that_node_alone() {
    let server = "[[pki.server]]\nname = \"web\"\ndir = \"/etc/web\"\n";
    let part = format!(
        "image.packages = [\"nginx\"]\nkernel.modules = [\"tun\"]\nupdates.checks = [\"true\"]\n\
         {server}{}",
        file("/etc/web.conf", "web")
    );
    let node = |name: &str, host: u8, more: &str| {
        format!("[[node]]\nname = \"{name}\"\naddress = \"10.0.0.{host}\"\n{more}")
    };
    let nodes = |more: &str| [node("a", 10, more), node("b", 11, ""), node("c", 12, more)].concat();
    let cluster = format!("{CLUSTER}kernel.modules = [\"dummy\"]\n");
    let main = format!("{cluster}{}", nodes("include = [\"web.toml\"]\n"));
    let expected = nodes(
        "packages = [\"nginx\"]\nchecks = [\"true\"]\nkernel.modules = [\"dummy\", \"tun\"]\n\
         [[node.file]]\npath = \"/etc/web.conf\"\ncontent = \"web\"\n",
    );
    assert_merges_to(
        &[("main.toml", &main), ("web.toml", &part)],
        &format!("{cluster}{server}nodes = [\"a\", \"c\"]\n{expected}"),
    );
}

#[test]
fn part_of_a_node_cannot_change_the_cluster() {
    let files = Files::new(&[
        (
            "main.toml",
            &format!("{CLUSTER}{NODES}include = [\"part.toml\"]\n"),
        ),
        (
            "part.toml",
            "image.suite = \"trixie\"\n[[user]]\nname = \"admin\"\n",
        ),
    ]);
    assert_contains_all(
        &files.mistakes("main.toml"),
        &[
            "`image.suite` cannot be set for one node",
            "`user` cannot be set for one node",
            "[part.toml:1:7]",
        ],
    );
}

#[test]
fn rejects_cycles_missing_parts_and_errors_in_parts() {
    let main = |part: &str| format!("include = [\"{part}\"]\n{CLUSTER}{NODES}");
    let long = format!("{}# {}\n", main("typo.toml"), "x".repeat(70_000));
    let files = Files::new(&[
        ("cycle.toml", &main("parts/back.toml")),
        ("parts/back.toml", "include = [\"../cycle.toml\"]"),
        ("lost.toml", &main("parts/bak.toml")),
        ("long.toml", &long),
        ("typo.toml", "[image]\npackges = []"),
    ]);
    assert_contains_all(
        &files.mistakes("cycle.toml"),
        &["a cycle: cycle.toml includes parts/back.toml includes cycle.toml"],
    );
    assert_contains_all(&files.mistakes("lost.toml"), &["did you mean back.toml?"]);
    assert_contains_all(
        &files.mistakes("long.toml"),
        &["[typo.toml:2:1]", "did you mean `packages`?"],
    );
}

#[test]
fn extends_warns_when_it_drops_sections_of_the_base() {
    let site = |rest: &str| format!("extends = \"base.toml\"\n{rest}");
    let files = Files::new(&[
        (
            "base.toml",
            &format!("{CLUSTER}{}{NODES}", file("/etc/a", "a")),
        ),
        ("drops.toml", &site(&file("/etc/b", "b"))),
        ("redefines.toml", &site(&file("/etc/a", "new"))),
        ("clears.toml", &site("file = []")),
        ("nodes.toml", &site(&NODES.replace("\"a\"", "\"b\""))),
    ]);
    let warnings = |name: &str| {
        files
            .settle(name)
            .unwrap()
            .recipe
            .warning_messages()
            .join("\n")
    };
    assert_contains_all(
        &warnings("drops.toml"),
        &["[[file]] at ", "drops.toml:2", "base.toml:4", "`include`"],
    );
    for name in ["redefines.toml", "clears.toml", "nodes.toml"] {
        assert_eq!(warnings(name), "", "{name}");
    }
}

#[test]
fn parts_are_not_clusters() {
    let main = format!("include = [\"all.toml\"]\n{NODES}include = [\"one.toml\"]");
    let files = [("main.toml", &*main), ("all.toml", ""), ("one.toml", "")];
    let found = find_base_files(files.map(|(path, text)| (Path::new(path), text)));
    assert_eq!(found, ["all.toml", "one.toml"].map(PathBuf::from).into());
}
