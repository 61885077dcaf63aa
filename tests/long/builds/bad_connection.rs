//! The README's first build, from an empty store, over a connection that breaks.

use crate::support::fixtures::inputs::{
    files_below, isolated_build, mirror, recipe_copy, scratch_beside_store, sums,
};
use crate::support::servers::http::{Manner, Route, Server, decode};
use crate::support::{build, must, run, tool};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Serves the files in `site`. Those below `go/` are fetched from this machine's module proxy when they are first requested.
fn start_caching_proxy(site: PathBuf) -> Server {
    let proxies = tool("go", &["env", "GOPROXY"]);
    let upstream = proxies.trim().split([',', '|']).next().unwrap().to_owned();
    Server::routed(move |path| {
        let file = site.join(decode(path));
        if let Some(module) = path.strip_prefix("go/")
            && !file.exists()
        {
            fetch_file(&format!("{upstream}/{module}"), &file);
        }
        Route::File(file)
    })
}

fn fetch_file(url: &str, file: &Path) {
    let output = run(Command::new("curl").args(["--fail", "--location", "--retry", "3", url]));
    if output.status.success() {
        fs_err::create_dir_all(file.parent().unwrap()).unwrap();
        fs_err::write(file, output.stdout).unwrap();
    }
}

#[test]
fn first_build_survives_a_proxy_that_cuts_every_tenth_transfer() {
    let dir = scratch_beside_store();
    let path = |name: &str| dir.path().join(name);
    let recipe = recipe_copy(&path("recipe"), "pi-2node");
    let expected = sums(&build(recipe.to_str().unwrap(), &path("expected")));
    mirror(&path("site"), &recipe.with_extension("lock"));
    let proxy = start_caching_proxy(path("site"));
    proxy.every(10, Manner::CutInHalf);

    let mut first = isolated_build(
        &recipe,
        &path("out"),
        &path("store"),
        Some(&proxy.url("debian")),
    );
    must(first.env("GOPROXY", proxy.url("go")));
    assert_eq!(sums(&path("out")), expected);

    let asked = proxy.asked();
    let requested: BTreeSet<PathBuf> = asked.iter().map(|name| path("site").join(name)).collect();
    let mut files = files_below(&path("site"));
    files.retain(|file| requested.contains(file));
    let needed: u64 = files
        .iter()
        .map(|file| fs_err::metadata(file).unwrap().len())
        .sum();
    let sent = u64::try_from(proxy.bytes_sent()).unwrap();
    eprintln!(
        "{} requests sent {sent} bytes, for {} files with {needed}",
        asked.len(),
        files.len()
    );
    assert!(
        files.len() > 100 && sent > needed,
        "nothing was fetched twice"
    );
    assert!(sent * 10 <= needed * 13);
}
