//! Cache writers that run concurrently or are killed.

use super::Team;
use crate::support::fixtures::inputs::{assert_says, files_below};
use crate::support::{must, scratch, tool};
use std::process::Stdio;

#[test]
fn concurrent_or_killed_writers_leave_a_consistent_cache() {
    let team = Team::new();
    let cache = scratch();
    let address = cache.path().to_str().unwrap();
    let whole = files_below(team.cache().path()).len();
    let mut hits = 0;
    for most in 0..whole {
        let _ = fs_err::remove_dir_all(cache.path().join("cas"));
        let _ = fs_err::remove_dir_all(cache.path().join("ac"));
        let machine = scratch();
        let mut writer = team.publish(machine.path(), address);
        let mut writer = writer
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        while files_below(cache.path()).len() < most && writer.try_wait().unwrap().is_none() {
            std::thread::yield_now();
        }
        let _ = writer.kill();
        hits += usize::from(!writer.wait().unwrap().success());
        assert_cache_intact(&team, address);
    }
    assert!(
        hits > whole / 2,
        "only {hits} of {whole} kills hit a writer at work"
    );

    let _ = fs_err::remove_dir_all(cache.path().join("cas"));
    let machines = [(); 3].map(|()| scratch());
    let writers = machines.each_ref().map(|machine| {
        let mut writer = team.publish(machine.path(), address);
        writer
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap()
    });
    for mut writer in writers {
        assert!(writer.wait().unwrap().success());
    }
    assert_cache_intact(&team, address);
    let reader = scratch();
    must(
        team.build_without_inputs(reader.path(), address)
            .arg("--cache-strict"),
    );
    team.judge(reader.path());

    // Backdate everything, then run `gc` while a build is reading from the cache.
    for file in files_below(cache.path()) {
        tool("touch", &["-d", "2020-01-01", file.to_str().unwrap()]);
    }
    let reader = scratch();
    let mut build = team.build(reader.path(), address);
    let mut build = build
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    must(&mut team.small.imgbuild(&["cache", "gc", "--cache", address]));
    assert!(build.wait().unwrap().success());
    team.judge(reader.path());
}

/// Asserts that every cache entry matches its name and signature.
#[track_caller]
fn assert_cache_intact(team: &Team, address: &str) {
    let mut verify = team
        .small
        .imgbuild(&["cache", "verify", "--cache", address, "--cache-key"]);
    assert_says(
        &must(verify.arg(team.keys[0].with_extension("pub"))),
        &["all intact"],
    );
}
