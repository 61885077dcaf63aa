//! Build visualizations: the step graph and the timings page.

use crate::support::fixtures::inputs::{
    assert_says, cloned_store, files_below, isolate, isolated_build, reference,
    scratch_beside_store, small_copy, sums,
};
use crate::support::tools::browser::Browser;
use crate::support::{imgbuild, must, scratch};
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
fn graph_has_the_steps_of_the_chosen_formats() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-3node");
    let store = dir.path().join("store");
    let formats = ["--format", "img,overlay"];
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
    assert_eq!((counts["disk"], counts["overlay"]), (3, 3));
}

#[test]
fn timings_page_shows_where_the_build_spent_its_time() {
    reference();
    let dir = scratch_beside_store();
    let store = dir.path().join("store");
    cloned_store(&store, |what| what.starts_with("base-layer:"));
    let recipe = small_copy(dir.path(), "vm-1node");
    let out = dir.path().join("out");
    let mut build = isolated_build(&recipe, &out, &store, None);
    let built = must(build.args(["--timings", "--json"]));
    let built: Value = serde_json::from_str(built.lines().last().unwrap()).unwrap();
    let page = out.join("timings.html");
    assert_eq!(built["data"]["timings"].as_str(), page.to_str());

    // The page has no external resources or scripts.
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
    // The layer is written before the disk that contains it, so its bar ends no later than the
    // disk's begins.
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

    // The page is not in the checksums, and its path is configurable.
    assert!(!sums(&out).contains("timings"));
    let elsewhere = dir.path().join("other.html");
    let mut again = isolated_build(&recipe, &out, &store, None);
    must(again.arg(format!("--timings={}", elsewhere.display())));
    let again = fs_err::read_to_string(&elsewhere).unwrap();
    assert_says(&again, &["<summary>files: 1</summary>etcd-0.img"]);
    let left = files_below(&store);
    assert!(left.iter().all(|file| !file.ends_with("timings.html")));
}
