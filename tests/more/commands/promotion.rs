//! `lock --from`: production takes the pins that staging has run.

use crate::downloads::printed;
use crate::pins::Home;
use crate::support::fixtures::inputs::{assert_says, package, replace_in};
use crate::support::{must, must_fail};

const PROMOTE: &str = "lock prod.toml --from home.toml";

/// Returns a directory in which home.toml is staging, and prod.toml has the same pins.
fn two_clusters() -> Home {
    let home = Home::new();
    fs_err::copy(home.path("home.toml"), home.path("prod.toml")).unwrap();
    replace_in(&home.path("prod.toml"), "\"home\"", "\"prod\"");
    for name in ["home", "prod"] {
        must(&mut home.imgbuild(&format!("lock {name}.toml")));
        must(&mut home.imgbuild(&format!("build {name}.toml --format layers")));
    }
    home
}

fn read_lock(home: &Home, name: &str) -> toml::Table {
    fs_err::read_to_string(home.path(name))
        .unwrap()
        .parse()
        .unwrap()
}

#[test]
fn takes_the_tested_pins_after_the_mirror_has_moved_on() {
    let home = two_clusters();
    let zlib = home.locked("zlib1g");
    let tested = home.supersede(&zlib);
    home.archive.put_new("extra");
    home.publish();
    must(&mut home.imgbuild("lock home.toml --all"));
    home.take_snapshot();
    let pin = home.locked("zlib1g");
    home.archive.withdraw(&pin);
    home.archive.put_version("zlib1g", "9:9", "");
    home.publish();
    home.forget(&[&pin]);

    replace_in(
        &home.path("prod.toml"),
        "packages = [",
        "packages = [\"extra\"",
    );
    let (before, staging) = (read_lock(&home, "prod.lock"), home.text());
    let output = printed(&mut home.imgbuild(PROMOTE));
    assert_eq!(package(&home.path("prod.lock"), "zlib1g").version, tested);
    let (_, untested) = output.split_once("not tested by").unwrap();
    assert!(
        untested.contains("extra") && !untested.contains("zlib1g"),
        "{output}"
    );
    assert_eq!(home.text(), staging);

    let (after, other) = (read_lock(&home, "prod.lock"), read_lock(&home, "home.lock"));
    assert_eq!(after["secret"], before["secret"]);
    assert_ne!(after["secret"], other["secret"]);
    assert_eq!(after.get("ids"), before.get("ids"));
    must(&mut home.imgbuild("build prod.toml --format layers"));
    must(&mut home.imgbuild(PROMOTE));
    assert_eq!(read_lock(&home, "prod.lock"), after);
}

#[test]
fn downgrade_needs_a_flag() {
    let home = two_clusters();
    home.take_snapshot();
    let zlib = home.locked("zlib1g");
    let newer = home.supersede(&zlib);
    home.publish();
    must(&mut home.imgbuild("lock prod.toml --all"));
    let before = read_lock(&home, "prod.lock");
    let error = must_fail(&mut home.imgbuild(PROMOTE), 4);
    let change = format!("zlib1g from {newer} to {}", zlib.version);
    assert_says(&error, &[&change, "--allow-downgrade"]);
    assert_eq!(read_lock(&home, "prod.lock"), before);
    must(home.imgbuild(PROMOTE).arg("--allow-downgrade"));
    assert_eq!(
        package(&home.path("prod.lock"), "zlib1g").version,
        zlib.version
    );
}

#[test]
fn production_keeps_its_keys_after_either_has_replaced_them() {
    let home = two_clusters();
    let read_ca = || {
        must(&mut home.imgbuild("build prod.toml --format layers --out built"));
        let ca = home.path("built/admin/ca.crt");
        crate::support::tool(
            "openssl",
            &["x509", "-noout", "-pubkey", "-in", ca.to_str().unwrap()],
        )
    };
    for name in ["home", "prod"] {
        // As a finished `renew --ca` leaves it.
        let lock = home.path(&format!("{name}.lock"));
        let keys = format!(
            "\n[keys]\nexchanged = 1\nauthority = {}\n",
            2 + usize::from(name == "prod")
        );
        fs_err::write(&lock, fs_err::read_to_string(&lock).unwrap() + &keys).unwrap();
        let before = read_ca();
        must(&mut home.imgbuild(PROMOTE));
        assert_eq!(read_ca(), before);
    }
}
