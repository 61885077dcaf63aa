//! Tests for the redirect policy.

use crate::server::{Reply, Server};
use crate::{BODY, faults, fetch, item};
use imgbuild_fetch::MirrorFault;

#[test]
fn follows_redirects() {
    let server = Server::start([
        ("/old", vec![Reply::Redirect("/new")]),
        ("/new", vec![Reply::Whole(BODY)]),
    ]);
    assert_eq!(fetch(item(vec![server.at("old")])).unwrap(), BODY);
}

#[test]
fn stops_after_too_many_redirects() {
    let server = Server::start([("/round", vec![Reply::Redirect("/round")])]);
    let seen = faults(fetch(item(vec![server.at("round")])));
    let [MirrorFault::Redirect { why, .. }] = &seen[..] else {
        panic!("{seen:?}");
    };
    assert_eq!(why, "there were more than 10 redirects");
    assert_eq!(server.paths().len(), 11, "it is not asked again");
}

#[test]
fn rejects_redirects_to_non_http_schemes() {
    let dir = tempfile::tempdir().unwrap();
    fs_err::write(dir.path().join("fox"), BODY).unwrap();
    for to in [
        format!("file://{}/fox", dir.path().display()),
        format!("FILE://localhost{}/fox", dir.path().display()),
        "ftp://host/fox".to_owned(),
        "data:,fox".to_owned(),
    ] {
        let to: &'static str = to.leak();
        let server = Server::start([("/fox", vec![Reply::Redirect(to)])]);
        let error = fetch(item(vec![server.at("fox")])).unwrap_err().to_string();
        assert!(
            error.contains("only http and https are followed"),
            "{to}: {error}"
        );
    }
}

/// Tests cannot reach a public host, so a loopback server acts as a proxy for one. Proxies are
/// configured through the environment, so the test re-executes itself with one set.
#[test]
fn only_internal_urls_may_redirect_to_internal_hosts() {
    const PLACE: &str = "FETCH_TEST_PLACE";
    if let Ok(place) = std::env::var(PLACE) {
        match fetch(item(vec![place.parse().unwrap()])) {
            Ok(_) => println!("it came"),
            Err(error) => println!("{error}"),
        }
        return;
    }
    let inside = Server::start([("/fox", vec![Reply::Whole(BODY)])]);
    let to: &'static str = inside.at("fox").to_string().leak();
    let proxy = Server::start([
        ("http://198.51.100.7/fox", vec![Reply::Redirect(to)]),
        ("http://10.9.8.7/fox", vec![Reply::Redirect(to)]),
    ]);
    let run = |place: &str| {
        let output = std::process::Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "--nocapture"])
            .arg("redirects::only_internal_urls_may_redirect_to_internal_hosts")
            .env(PLACE, place)
            .env("http_proxy", proxy.base().to_string())
            .env("no_proxy", "127.0.0.1")
            .output()
            .unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let refused = run("http://198.51.100.7/fox");
    assert!(
        refused.contains("on this machine or a private network"),
        "{refused}"
    );
    assert!(refused.contains(to), "{refused}");
    assert!(inside.asked().is_empty(), "it was asked");
    let came = run("http://10.9.8.7/fox");
    assert!(came.contains("it came"), "{came}");
}
