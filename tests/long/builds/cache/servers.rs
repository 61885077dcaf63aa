//! Cache servers that redirect or never finish responding, and caches that don't exist.

use super::{Team, files};
use crate::support::fixtures::inputs::assert_says;
use crate::support::servers::http::{Manner, Server};
use crate::support::{must_fail, run, scratch};
use std::time::{Duration, Instant};

/// However a server misbehaves, the build finishes promptly with the same output as without a
/// cache.
#[test]
fn misbehaving_server_does_not_affect_the_build() {
    let team = Team::new();
    let cache = team.cache();
    let strange = scratch();
    let elsewhere = Server::start(strange.path());
    elsewhere.always("x", Manner::Other(b"something else".to_vec()));
    for (directory, manner, says) in [
        ("ac", Manner::Endless, "it sent more than"),
        ("cas", Manner::Endless, "has different content"),
        ("ac", Manner::Trickle, "not using the cache"),
        ("cas", Manner::Trickle, "bytes in 10 seconds"),
        (
            "ac",
            Manner::Redirect("file:///etc/passwd".to_owned()),
            "not using the cache",
        ),
        (
            "cas",
            Manner::Redirect("file:///etc/passwd".to_owned()),
            "not using the cache",
        ),
        ("ac", Manner::Redirect(elsewhere.url("x")), "the record of"),
        (
            "cas",
            Manner::Redirect(elsewhere.url("x")),
            "has different content",
        ),
    ] {
        let server = Server::start(cache.path());
        for file in files(cache.path(), directory) {
            let name = file.strip_prefix(cache.path()).unwrap();
            server.always(name.to_str().unwrap(), manner.clone());
        }
        let machine = scratch();
        let began = Instant::now();
        let built = run(&mut team.build(machine.path(), &server.url("")));
        let took = began.elapsed();
        let output = String::from_utf8_lossy(&built.stderr);
        assert!(built.status.success(), "{directory} {manner:?}: {output}");
        assert!(output.contains(says), "{directory} {manner:?}: {output}");
        assert!(!output.contains("root:"), "{output}");
        assert!(
            took < Duration::from_mins(1),
            "{directory} {manner:?}: {took:?}"
        );
        team.judge(machine.path());
    }
}

/// An unmounted or mistyped directory must not be treated as an empty cache.
#[test]
fn reports_a_missing_cache_directory() {
    let team = Team::new();
    let machine = scratch();
    let nowhere = machine.path().join("none");
    let cache = nowhere.to_str().unwrap();
    let built = run(&mut team.build(machine.path(), cache));
    assert!(built.status.success());
    let output = String::from_utf8_lossy(&built.stderr);
    assert_says(&output, &["not using the cache", "no such directory"]);
    must_fail(team.build(machine.path(), cache).arg("--cache-strict"), 6);
    for command in ["du", "verify", "gc"] {
        let mut look = team.small.imgbuild(&["cache", command, "--cache", cache]);
        assert_says(&must_fail(&mut look, 7), &["does not exist"]);
    }
    assert!(!nowhere.exists());
    let mut push = team.small.build();
    let output = must_fail(push.arg("--cache-push"), 2);
    assert_says(&output, &["needs a cache", "--cache URL"]);
}
