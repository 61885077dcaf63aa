//! Shared build caches. Machines reuse each other's results on every backend, and no tampering can
//! make a build differ from an uncached one.

mod audit;
mod servers;
mod writers;

use crate::support::fixtures::inputs::{assert_says, files_below, isolate, recipe_copy, sums};
use crate::support::fixtures::shared_cache::Team;
use crate::support::servers::cache_storage::{KEY, nginx, object_storage};
use crate::support::servers::http::Server;
use crate::support::servers::object_storage::{Cloud, shares};
use crate::support::{imgbuild, must, must_fail, run, scratch, tool};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;

#[test]
fn machines_reuse_each_others_results() {
    let team = Team::new();
    let dir = scratch();
    let (web, web_address) = nginx(dir.path());
    let objects = scratch();
    let (storage, endpoint) = object_storage(objects.path());
    let disk = scratch();
    let in_bucket = |command: &mut Command| {
        command.env("AWS_ENDPOINT", &endpoint);
        command.env("AWS_ACCESS_KEY_ID", KEY[0]);
        command.env("AWS_SECRET_ACCESS_KEY", KEY[1]);
    };
    let caches = [
        disk.path().to_str().unwrap(),
        &web_address,
        "s3://bucket/team/cache",
    ];
    for cache in caches {
        let [publisher, other] = [scratch(), scratch()];
        let mut publish = team.publish(publisher.path(), cache);
        in_bucket(&mut publish);
        must(publish.arg("--cache-strict"));
        let mut build = team.build_without_inputs(other.path(), cache);
        in_bucket(&mut build);
        must(build.arg("--cache-strict"));
        team.judge(other.path());
        if cache != web_address {
            // nginx doesn't support WebDAV listings.
            let mut look = team.small.imgbuild(&["cache", "verify", "--cache", cache]);
            look.arg("--cache-key")
                .arg(team.keys[0].with_extension("pub"));
            in_bucket(&mut look);
            assert_says(&must(&mut look), &["all intact"]);
        }
    }
    // A wrong secret key is rejected.
    let stranger = scratch();
    let mut build = team.build_without_inputs(stranger.path(), caches[2]);
    in_bucket(&mut build);
    build
        .env("AWS_SECRET_ACCESS_KEY", "wrong")
        .arg("--cache-strict");
    must_fail(&mut build, 6);
    drop((web, storage));

    // The cache contains no secrets.
    let secret = fs_err::read_to_string(team.small.join("home.secret")).unwrap();
    let secret = secret.lines().last().unwrap().trim();
    let private = aho_corasick::AhoCorasick::new(["PRIVATE KEY", secret]).unwrap();
    for file in files_below(disk.path()) {
        let found = private.find(&fs_err::read(&file).unwrap());
        assert_eq!(found, None, "{}", file.display());
    }
}

/// The other providers need larger tools, and are covered in `tests/long/builds/object_storage.rs`.
#[test]
fn caches_in_google_cloud_storage() {
    shares(&Cloud::google());
}

#[test]
fn read_only_web_cache_gets_few_requests() {
    let team = Team::new();
    let cache = team.cache();
    let server = Server::start(cache.path());
    let machine = scratch();
    must(&mut team.build_without_inputs(machine.path(), &server.url("")));
    team.judge(machine.path());
    let asked = server.asked();
    let of = |directory: &str| asked.iter().filter(|path| path.contains(directory)).count();
    // One record with its layer, plus the etcd binaries that go into an overlay archive.
    assert!((1..=2).contains(&of("ac/")), "{asked:?}");
    assert_eq!(of("ac/") + of("cas/"), asked.len(), "{asked:?}");
    assert!(asked.len() <= 8, "{asked:?}");
}

/// A way to tamper with a cache: description, mutation and expected message.
type Poison = (&'static str, fn(&Path, &Team), &'static str);

fn files(cache: &Path, directory: &str) -> Vec<PathBuf> {
    files_below(&cache.join(directory))
}

fn each(cache: &Path, directory: &str, change: impl Fn(Vec<u8>) -> Vec<u8>) {
    for file in files(cache, directory) {
        let bytes = fs_err::read(&file).unwrap();
        fs_err::write(&file, change(bytes)).unwrap();
    }
}

const POISONS: [Poison; 8] = [
    (
        "a flipped bit in every object",
        |cache, _| {
            each(cache, "cas", |mut bytes| {
                let middle = bytes.len() / 2;
                bytes[middle] ^= 1;
                bytes
            });
        },
        "has different content",
    ),
    (
        "objects cut short",
        |cache, _| each(cache, "cas", |bytes| bytes[..bytes.len() / 2].to_vec()),
        "has different content",
    ),
    (
        "longer objects",
        |cache, _| each(cache, "cas", |bytes| [&bytes[..], b"x"].concat()),
        "has different content",
    ),
    (
        "no objects",
        |cache, _| fs_err::remove_dir_all(cache.join("cas")).unwrap(),
        "",
    ),
    (
        "records that are no records",
        |cache, _| each(cache, "ac", |_| b"\x1b[2J\n".to_vec()),
        "invalid signature",
    ),
    (
        "a changed record",
        |cache, _| {
            each(cache, "ac", |bytes| {
                let text = String::from_utf8(bytes).unwrap();
                text.replace("\"len\":", "\"len\":1").into_bytes()
            });
        },
        "invalid signature",
    ),
    (
        "records of other steps",
        |cache, _| {
            let records = files(cache, "ac");
            assert!(records.len() > 1, "{records:?}");
            let texts: Vec<Vec<u8>> = records
                .iter()
                .map(|one| fs_err::read(one).unwrap())
                .collect();
            for (at, file) in records.iter().enumerate() {
                fs_err::write(file, &texts[(at + 1) % texts.len()]).unwrap();
            }
        },
        "it belongs to ",
    ),
    (
        "a stranger's signature under the publisher's name",
        |cache, team| {
            for file in files(cache, "ac") {
                let text = fs_err::read_to_string(&file).unwrap();
                let line = text.lines().next().unwrap();
                let signed = cache.join("line");
                fs_err::write(&signed, line).unwrap();
                let key = team.keys[1].to_str().unwrap();
                let name = signed.to_str().unwrap();
                tool("minisign", &["-S", "-W", "-s", key, "-m", name]);
                let signature = fs_err::read_to_string(cache.join("line.minisig")).unwrap();
                fs_err::write(&file, format!("{line}\n{signature}")).unwrap();
            }
        },
        "it was made with the key",
    ),
];

#[test]
fn poisoned_cache_does_not_affect_the_build() {
    let team = Team::new();
    for (what, poison, says) in POISONS {
        let cache = team.cache();
        let address = cache.path().to_str().unwrap();
        poison(cache.path(), &team);
        let machine = scratch();
        let built = run(&mut team.build(machine.path(), address));
        let output = String::from_utf8_lossy(&built.stderr);
        assert!(built.status.success(), "{what}: {output}");
        assert!(
            output.contains(says) && !output.contains('\x1b'),
            "{what}: {output}"
        );
        team.judge(machine.path());
        if !says.is_empty() {
            let strict = scratch();
            let mut build = team.build(strict.path(), address);
            let output = must_fail(build.arg("--cache-strict"), 6);
            assert!(output.contains(says), "{what}: {output}");
        }
    }
}

#[test]
fn unreachable_cache_only_causes_a_warning() {
    let team = Team::new();
    let closed = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let machine = scratch();
    let built = run(&mut team.build(machine.path(), &format!("http://{closed}/")));
    let output = String::from_utf8_lossy(&built.stderr);
    assert!(built.status.success(), "{output}");
    assert_eq!(output.matches("not using the cache").count(), 1, "{output}");
    team.judge(machine.path());

    // A server that accepts the connection but never responds.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}/", silent.local_addr().unwrap());
    let machine = scratch();
    let built = run(&mut team.build(machine.path(), &address));
    let output = String::from_utf8_lossy(&built.stderr);
    assert!(built.status.success(), "{output}");
    assert_eq!(output.matches("not using the cache").count(), 1, "{output}");
    team.judge(machine.path());

    // Pushing requires a signing key, and the cache URL must be valid.
    let mut push = team.build(machine.path(), "/srv/cache");
    assert_says(
        &must_fail(push.arg("--cache-push"), 2),
        &["--cache-sign-key"],
    );
    let wrong = team
        .build(machine.path(), "ftp://example.org")
        .output()
        .unwrap();
    let output = String::from_utf8_lossy(&wrong.stderr);
    assert_says(&output, &["expected https://"]);
}

#[test]
fn pushes_only_to_the_first_cache() {
    let team = Team::new();
    let (machine, second) = (scratch(), scratch());
    let first = machine.path().join("not-a-directory");
    fs_err::write(&first, "").unwrap();
    let mut push = team.publish(machine.path(), first.to_str().unwrap());
    let pushed = run(push.arg("--cache").arg(second.path()));
    let output = String::from_utf8_lossy(&pushed.stderr);
    assert!(pushed.status.success(), "{output}");
    assert_eq!(files_below(second.path()), Vec::<PathBuf>::new());
    assert_says(&output, &["not uploading results", "not-a-directory"]);
}

#[test]
fn gc_removes_only_what_imgbuild_uploaded() {
    let team = Team::new();
    let (ours, foreign) = (team.cache(), scratch());
    let object = format!("cas/{}", "0".repeat(64));
    let others = [
        ours.path().join("ac/notes.txt"),
        ours.path().join("cas/notes.txt"),
        foreign.path().join(object),
    ];
    for file in &others {
        fs_err::create_dir_all(file.parent().unwrap()).unwrap();
        fs_err::write(file, "").unwrap();
    }
    for cache in [ours.path(), foreign.path()] {
        for file in files_below(cache) {
            tool("touch", &["-d", "2020-01-01", file.to_str().unwrap()]);
        }
        must(team.small.imgbuild(&["cache", "gc", "--cache"]).arg(cache));
    }
    assert!(others.iter().all(|file| file.exists()));
    assert_eq!(files_below(ours.path()).len(), 3, "with the version file");
}

#[test]
fn cache_maintenance_and_key_revocation() {
    let team = Team::new();
    let cache = team.cache();
    let address = cache.path().to_str().unwrap();
    let on_cache = |words: &[&str]| {
        let mut command = team.small.imgbuild(&[&["cache"], words].concat());
        command.args(["--cache", address, "--cache-key"]);
        command.arg(team.keys[0].with_extension("pub"));
        command
    };
    assert_says(&must(&mut on_cache(&["du"])), &["results and", "objects"]);
    // Recent entries are kept.
    let before = files_below(cache.path()).len();
    let output = must(&mut on_cache(&["gc", "--older-than", "1h"]));
    assert_says(&output, &["removed 0 results"]);
    assert_eq!(files_below(cache.path()).len(), before);
    for file in files_below(cache.path()) {
        tool("touch", &["-d", "2020-01-01", file.to_str().unwrap()]);
    }
    let tried = must(&mut on_cache(&["gc", "--dry-run"]));
    assert_says(&tried, &["would remove"]);
    assert_eq!(files_below(cache.path()).len(), before);

    // After revoking the key, a machine discards the results it fetched and rebuilds them.
    let machine = scratch();
    must(&mut team.build_without_inputs(machine.path(), address));
    let mut revoke = team.small.imgbuild(&["cache", "revoke"]);
    revoke.arg(team.keys[0].with_extension("pub"));
    revoke.arg("--store").arg(machine.path().join("store"));
    assert!(!must(&mut revoke).contains("discarded 0 "));
    let mut alone = team.small.build();
    alone.arg("--store").arg(machine.path().join("store"));
    alone
        .args(["--json", "--out"])
        .arg(machine.path().join("out"));
    let built: serde_json::Value = serde_json::from_str(must(&mut alone).trim()).unwrap();
    assert_ne!(built["data"]["steps"]["done"], 0, "{built}");
    team.judge(machine.path());

    // `verify` detects corruption, and `gc` removes old entries.
    each(cache.path(), "cas", |bytes| [&bytes[..], b"x"].concat());
    assert_says(
        &must_fail(&mut on_cache(&["verify"]), 6),
        &["content does not match the name"],
    );
    for file in files_below(cache.path()) {
        tool("touch", &["-d", "2020-01-01", file.to_str().unwrap()]);
    }
    must(&mut on_cache(&["gc"]));
    assert_eq!(files_below(cache.path()).len(), 1, "only its mark is left");
}

/// All of vm-3node must come from the cache, since no packages, compiler or sources are available.
#[test]
fn empty_store_fetches_only_layers_and_boot_files() {
    let (dir, cache) = (scratch(), scratch());
    let recipe = recipe_copy(dir.path(), "vm-3node");
    let [public, key] = ["key.pub", "key"].map(|name| dir.path().join(name));
    let files = [public.to_str().unwrap(), key.to_str().unwrap()];
    tool("minisign", &["-G", "-W", "-p", files[0], "-s", files[1]]);
    let build = |out: &str, cache: &str| {
        let mut build = imgbuild();
        build
            .arg("build")
            .arg(&recipe)
            .arg("--out")
            .arg(dir.path().join(out));
        build.args(["--cache", cache, "--cache-key", files[0]]);
        build
    };
    let mut publish = build("publisher", cache.path().to_str().unwrap());
    must(publish.args(["--cache-push", "--cache-sign-key", files[1]]));

    let server = Server::start(cache.path());
    let mut other = build("other", &server.url(""));
    isolate(&mut other, &dir.path().join("store"), None);
    must(other.arg("--cache-strict"));
    assert_eq!(
        sums(&dir.path().join("publisher")),
        sums(&dir.path().join("other"))
    );
    let asked = server.asked();
    let of = |directory: &str| asked.iter().filter(|path| path.contains(directory)).count();
    // The three shared layers, and the boot partition's files along with the BIOS boot code.
    assert_eq!((of("ac/"), of("cas/")), (4, 6), "{asked:?}");
    let size = |path: &String| fs_err::metadata(cache.path().join(path)).unwrap().len();
    let bytes: u64 = asked
        .iter()
        .filter(|path| path.contains('/'))
        .map(size)
        .sum();
    eprintln!("{bytes} bytes in {} answers", asked.len());
    assert!(bytes < 70 << 20, "{bytes} bytes: {asked:?}");
}
