//! Pictures of a build: its steps as a drawing, and a page on how long they took.

use crate::support::fixtures::inputs::{
    assert_says, cloned_store, files_below, isolate, isolated_build, recipe_copy, reference,
    scratch_beside_store, sums,
};
use crate::support::tools::browser::Browser;
use crate::support::{imgbuild, must, must_fail, scratch, tool};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

fn graph(recipe: &Path, store: &Path, words: &[&str]) -> Command {
    let mut graph = imgbuild();
    graph.arg("graph").arg(recipe).args(words);
    isolate(&mut graph, store, None);
    graph
}

#[test]
fn a_drawing_has_every_kind_of_step_with_its_number() {
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let store = dir.path().join("store");
    let formats = ["--image-format", "img,overlay"];
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for line in must(&mut graph(&recipe, &store, &formats)).lines() {
        let names: Vec<&str> = line.split('"').skip(1).step_by(2).collect();
        if let ([name], Some((kind, _))) = (&names[..], line.split_once(':')) {
            assert!(kind.ends_with(name.split(':').next().unwrap()));
            *counts
                .entry(name.split(':').next().unwrap().to_owned())
                .or_default() += 1;
        }
    }
    assert!(counts.len() > 10 && counts["unpack"] > 50, "{counts:?}");

    let draw = || must(graph(&recipe, &store, &formats).args(["--format", "svg"]));
    let drawing = draw();
    assert_eq!(drawing, draw());
    let file = dir.path().join("steps.svg");
    fs_err::write(&file, &drawing).unwrap();
    tool("xmllint", &["--noout", file.to_str().unwrap()]);
    // The texts of boxes come in the order of the boxes: number, kind, what it does.
    let texts: Vec<&str> = drawing
        .split("</text>")
        .filter_map(|text| Some(text.rsplit_once('>')?.1))
        .collect();
    for (kind, count) in &counts {
        let count = count.to_string();
        let is_there = texts.windows(2).any(|pair| pair == [&count, kind]);
        assert!(is_there, "{count} {kind}: {texts:?}");
    }
    assert_eq!(drawing.matches("class=\"box\"").count(), counts.len());
    assert!(!drawing.contains(" s</text>") && !drawing.contains("last build"));

    // What the store remembers is in it.
    fs_err::create_dir_all(&store).unwrap();
    fs_err::write(
        store.join("durations.json"),
        "{\"unpack\": 83.4, \"boot\": 0.25}",
    )
    .unwrap();
    assert_says(&draw(), &[">83 s</text>", ">250 ms</text>", "last build"]);

    let said = must_fail(
        graph(&recipe, &store, &["--format", "pdf"]).arg("--quiet"),
        2,
    );
    assert_says(&said, &["pdf", "dot", "svg"]);
}

#[test]
fn a_page_shows_what_a_build_spent_its_time_on() {
    reference();
    let dir = scratch_beside_store();
    let store = dir.path().join("store");
    cloned_store(&store, |what| what.starts_with("base-layer:"));
    let recipe = recipe_copy(dir.path(), "vm-1node");
    let out = dir.path().join("out");
    let mut build = isolated_build(&recipe, &out, &store, None);
    let built = must(build.args(["--timings", "--json"]));
    let built: Value = serde_json::from_str(built.lines().last().unwrap()).unwrap();
    let page = out.join("timings.html");
    assert_eq!(built["data"]["timings"].as_str(), page.to_str());

    // It loads nothing, and runs nothing.
    let source = fs_err::read_to_string(&page).unwrap();
    assert!(
        !source.contains("://") && !source.contains("<script"),
        "{source}"
    );
    let profile = scratch();
    let shown = Browser::open(&format!("file://{}", page.display()), profile.path()).text();
    assert_says(
        &shown,
        &[
            "The build of vm-1node took ",
            "The critical path",
            "base-layer:amd64",
            "etcd-layer: 1",
        ],
    );
    // The layer was written before the disk that holds it: its bar ends where the other begins, or earlier.
    let bar = |step: &str| {
        let (bar, _) = source.split_once(&format!("<title>{step}, ")).unwrap();
        let (_, bar) = bar.rsplit_once("<rect").unwrap();
        let number = |name: &str| {
            let (_, value) = bar.split_once(&format!(" {name}=\"")).unwrap();
            value.split('"').next().unwrap().parse::<f64>().unwrap()
        };
        (number("x"), number("x") + number("width"))
    };
    assert!(bar("base-layer:amd64").1 <= bar("disk:etcd-0.img").0 + 0.2);

    // It is none of the results, and goes where one says.
    assert!(!sums(&out).contains("timings"));
    let elsewhere = dir.path().join("other.html");
    let mut again = isolated_build(&recipe, &out, &store, None);
    must(again.arg(format!("--timings={}", elsewhere.display())));
    let again = fs_err::read_to_string(&elsewhere).unwrap();
    assert_says(&again, &["<summary>files: 1</summary>etcd-0.img"]);
    let left = files_below(&store);
    assert!(left.iter().all(|file| !file.ends_with("timings.html")));
}
