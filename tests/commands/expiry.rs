//! The validity of certificates, and what commands do once a lock is old.

use crate::support::fixtures::inputs::{assert_says, reference, small_copy, sums};
use crate::support::fixtures::old_lock::{DAY, day, expire, set_epoch, use_one_year};
use crate::support::fixtures::small_cluster::Small;
use crate::support::program::json_output::message;
use crate::support::servers::debian_archive::now;
use crate::support::{build, imgbuild, must, must_fail, run, scratch};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::upkeep::MaintenanceHints;
use std::path::Path;
use std::process::Command;

/// The epoch of [`Small`]'s lock.
const EPOCH: u64 = 1_790_000_000;

fn read(file: &Path) -> String {
    fs_err::read_to_string(file).unwrap()
}

/// Returns the date on which a certificate expires, according to openssl.
fn end(certificate: &Path) -> String {
    let mut openssl = Command::new("openssl");
    openssl.args(["x509", "-noout", "-enddate", "-dateopt", "iso_8601", "-in"]);
    must(openssl.arg(certificate))["notAfter=".len()..][..10].to_owned()
}

/// Builds the recipe with more sections, and asserts the validity in days of files in `admin/`.
#[track_caller]
fn assert_days(home: &Small, sections: &str, expected: &[(&str, u64)]) {
    let recipe = home.join("home.toml");
    let plain = read(&recipe);
    fs_err::write(&recipe, format!("{plain}{sections}")).unwrap();
    must(&mut home.build());
    for (file, days) in expected {
        let found = end(&home.join("images/home/admin").join(file));
        assert_eq!(found, day(EPOCH + days * DAY), "{file} with {sections}");
    }
    fs_err::write(&recipe, plain).unwrap();
}

const SERVICE: &str =
    "[[pki.authority]]\nname = 'web'\n[[pki.client]]\nname = 'app'\nauthority = 'web'\n";

#[test]
fn new_lock_gives_ten_years_unless_the_recipe_sets_less() {
    let home = Small::new();
    let all = [
        ("client.crt", 3650),
        ("ca.crt", 7300),
        ("app.crt", 3650),
        ("web-ca.crt", 7300),
    ];
    assert_days(&home, SERVICE, &all);
    let short = [("client.crt", 90), ("ca.crt", 7300)];
    assert_days(&home, "[pki]\nleaf_days = 90", &short);
    let short = [("client.crt", 1000), ("ca.crt", 1000)];
    assert_days(&home, "[pki]\nca_days = 1000", &short);
}

#[test]
fn older_lock_keeps_one_year_unless_the_recipe_sets_more() {
    let home = Small::new();
    use_one_year(&home.join("home.lock"));
    let all = [
        ("client.crt", 365),
        ("ca.crt", 3650),
        ("app.crt", 365),
        ("web-ca.crt", 3650),
    ];
    assert_days(&home, SERVICE, &all);
    let long = [("client.crt", 3650), ("ca.crt", 3650)];
    assert_days(&home, "[pki]\nleaf_days = 3650", &long);
}

/// Certificates have a different encoding for dates after 2049.
#[test]
fn certificates_are_valid_across_2038_and_2050() {
    let home = Small::new();
    let new_year_2035 = 2_051_222_400;
    set_epoch(&home.join("home.lock"), new_year_2035);
    must(&mut home.build());
    let admin = home.join("images/home/admin");
    assert_eq!(end(&admin.join("ca.crt")), "2054-12-27");
    let is_valid = |days: u64| {
        let mut openssl = Command::new("openssl");
        openssl.current_dir(&admin);
        openssl.args(["verify", "-x509_strict", "-CAfile", "ca.crt", "-attime"]);
        openssl.arg((new_year_2035 + days * DAY).to_string());
        run(openssl.arg("client.crt")).status.success()
    };
    assert!(is_valid(3649) && !is_valid(3651));
}

#[test]
fn default_validity_ends_with_a_custom_ca() {
    let home = Small::new();
    set_epoch(&home.join("home.lock"), now());
    let new = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 500 -subj /CN=own \
               -keyout ca.key -out ca.crt";
    let mut openssl = Command::new("openssl");
    must(openssl.current_dir(home.path()).args(new.split(' ')));
    let build = || {
        let mut build = home.build();
        build.args(["--ca-cert", "ca.crt", "--ca-key", "ca.key"]);
        build
    };
    let (printed, until) = (must(&mut build()), end(&home.join("ca.crt")));
    assert_eq!(end(&home.join("images/home/admin/client.crt")), until);
    assert_says(&printed, &[&until]);

    let recipe = home.join("home.toml");
    fs_err::write(&recipe, read(&recipe) + "[pki]\nleaf_days = 600").unwrap();
    assert_says(&must_fail(&mut build(), 3), &["leaf_days"]);
}

#[test]
fn build_of_an_expired_lock_ends_with_the_remedy() {
    let home = Small::new();
    let lock = home.join("home.lock");
    let epoch = expire(&lock);
    let printed = must(&mut home.build());
    let last = printed.lines().last().unwrap();
    let expired = format!("the certificates expired on {}", day(epoch + 365 * DAY));
    assert!(last.starts_with(&expired), "{printed}");
    for misleading in ["certificates expire on", "next:"] {
        assert!(!printed.contains(misleading), "{printed}");
    }
    let age = format!("the packages were locked on {}, 400 days ago", day(epoch));
    assert_says(&printed, &[&age, "lock home.toml --all"]);

    // The fixture has no Debian mirror.
    let parse = || read(&lock).parse::<toml::Table>().unwrap();
    let before = parse();
    let remedy: Vec<&str> = last.split('`').nth(1).unwrap().split(' ').collect();
    must(home.imgbuild(&remedy[1..]).arg("--offline"));
    let mut after = parse();
    let renewed = after["certificates"].as_integer().unwrap().unsigned_abs();
    after.retain(|key, _| !key.starts_with("certificates"));
    assert_eq!(after, before);
    let valid = format!("certificates expire on {}", day(renewed + 365 * DAY));
    assert_says(&must(&mut home.build()), &[&valid, &age, "next:"]);
}

#[test]
fn commands_that_put_certificates_on_nodes_refuse_expired_ones() {
    let home = Small::new();
    let until = day(expire(&home.join("home.lock")) + 365 * DAY);
    for (line, has_option) in [
        ("deploy home.toml", false),
        ("deploy home.toml --rollback", false),
        ("deploy home.toml --keep-ids", false),
        ("upgrade home.toml 3.6.15", false),
        ("member home.toml add etcd-0", false),
        ("member home.toml replace etcd-0", false),
        ("restore home.toml data.db --confirm home", false),
        ("flash home.toml etcd-0 card.img --yes", true),
        (
            "install home.toml etcd-0 root@127.0.0.1 --ssh-option Port=1",
            true,
        ),
        ("node-layer home.toml etcd-0", true),
        ("release home.toml --with-secrets", true),
        ("run home.toml", true),
    ] {
        let error = must_fail(&mut home.imgbuild(&Vec::from_iter(line.split(' '))), 4);
        assert_says(
            &error,
            &[&format!("expired on {until}"), "lock home.toml --renew"],
        );
        assert_eq!(error.contains("--allow-expired"), has_option, "{line}");
    }
    assert!(!home.join("images").exists());
    must(&mut home.imgbuild(&["show", "home.toml"]));
}

#[test]
fn lock_from_the_future_is_treated_like_an_expired_one() {
    let home = Small::new();
    let (lock, epoch) = (home.join("home.lock"), now() + 30 * DAY);
    set_epoch(&lock, epoch);
    let fault = format!("not valid before {}", day(epoch - DAY));
    let printed = must(&mut home.build());
    assert!(!printed.contains("next:"), "{printed}");
    assert_says(printed.lines().last().unwrap(), &[&fault, "--renew"]);
    assert_says(&must(&mut home.imgbuild(&["pki", "home.toml"])), &[&fault]);
    let warning = run(&mut home.imgbuild(&["check", "home.toml"])).stderr;
    assert_says(&String::from_utf8(warning).unwrap(), &[&fault]);
    for line in ["deploy home.toml", "flash home.toml etcd-0 card.img --yes"] {
        let error = must_fail(&mut home.imgbuild(&Vec::from_iter(line.split(' '))), 4);
        assert_says(&error, &[&fault, "if this clock is right"]);
    }

    must(&mut home.imgbuild(&["lock", "home.toml", "--renew", "--offline"]));
    let renewed: toml::Table = read(&lock).parse().unwrap();
    assert!(renewed["epoch"].as_integer().unwrap().unsigned_abs() <= now());
    assert_says(&must(&mut home.build()), &["next:"]);
    let mut openssl = Command::new("openssl");
    openssl.current_dir(home.join("images/home/admin"));
    must(openssl.args(["verify", "-CAfile", "ca.crt", "client.crt"]));
}

#[test]
fn image_from_the_future_is_not_flashed() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-1node");
    set_epoch(&recipe.with_extension("lock"), now() + 30 * DAY);
    let out = build(recipe.to_str().unwrap(), &dir.path().join("out"));
    let mut flash = imgbuild();
    flash.args(["flash", "--yes", "--image"]);
    flash
        .arg(out.join("etcd-0.img"))
        .arg(dir.path().join("card.img"));
    assert_says(
        &must_fail(&mut flash, 4),
        &["not valid before", "--allow-expired"],
    );
}

#[test]
fn expired_image_is_reproducible_and_flashed_only_on_request() {
    let dir = scratch();
    let recipe = small_copy(dir.path(), "vm-1node");
    expire(&recipe.with_extension("lock"));
    let name = recipe.to_str().unwrap();
    let out = build(name, &dir.path().join("out"));
    assert_eq!(sums(&out), sums(&build(name, &dir.path().join("again"))));
    let (image, card) = (out.join("etcd-0.img"), dir.path().join("card.img"));
    let size = fs_err::metadata(&image).unwrap().len();
    fs_err::File::create(&card).unwrap().set_len(size).unwrap();
    let mut flash = imgbuild();
    flash
        .args(["flash", "--yes", "--image"])
        .arg(image)
        .arg(&card);
    assert_says(
        &must_fail(&mut flash, 4),
        &["expired on", "--allow-expired"],
    );
    must_fail(imgbuild().arg("inspect").arg(&card), 6);
    let mut flash = imgbuild();
    flash.args(["flash", name, "etcd-0"]).arg(&card);
    must(flash.args(["--yes", "--allow-expired"]));
    must(imgbuild().arg("inspect").arg(&card));
}

#[test]
fn copy_of_a_built_in_recipe_renews_the_same_cluster() {
    reference();
    let dir = scratch();
    let command = |line: &str| {
        let mut command = imgbuild();
        command.current_dir(&dir).args(line.split(' '));
        command
    };
    let build = "build vm-3node --format overlay --node etcd-0";
    let hints = [
        "init --from vm-3node`, then run",
        "renew NAME` if the cluster",
    ];
    let upkeep = MaintenanceHints::of(&Project::find("vm-3node").unwrap());
    assert_says(&upkeep.renew_hint(), &hints);
    must(&mut command(build));
    let (admin, old_ca) = (
        dir.path().join("images/vm-3node/admin"),
        dir.path().join("old.crt"),
    );
    fs_err::copy(admin.join("ca.crt"), &old_ca).unwrap();
    let old_client = read(&admin.join("client.crt"));

    let renew = "lock vm-3node --renew --offline";
    assert_says(
        &must_fail(&mut command(renew), 4),
        &["init --from vm-3node"],
    );
    must(&mut command("init --from vm-3node"));
    must(&mut command(renew));
    must(&mut command(build));
    assert_ne!(read(&admin.join("client.crt")), old_client);
    let mut verify = Command::new("openssl");
    verify.args(["verify", "-CAfile"]).arg(old_ca);
    must(verify.arg(admin.join("client.crt")));

    // A copy with a different name is a different cluster.
    must(&mut command("init --from vm-3node --name other"));
    for file in ["other.secret", "other.lock"] {
        assert!(!dir.path().join("recipes").join(file).exists(), "{file}");
    }
}

#[test]
fn status_reports_the_age_of_the_lock_after_three_months() {
    let home = Small::new();
    must(&mut home.build());
    for (days, is_reported) in [(80, false), (100, true)] {
        let epoch = now() - days * DAY;
        set_epoch(&home.join("home.lock"), epoch);
        let words = ["status", "home.toml", "--json", "--endpoints"];
        let output = run(home.imgbuild(&words).arg("https://127.0.0.1:1"));
        let printed = String::from_utf8(output.stdout).unwrap();
        let status = message(printed.lines().next().unwrap())["data"].clone();
        assert_eq!(status["packages_locked"], epoch);
        let mut to_do = status["to_do"].as_array().unwrap().iter();
        let age = to_do.find(|it| it["finding"].as_str().unwrap().contains("were locked"));
        assert_eq!(age.is_some(), is_reported, "{status:#}");
        assert!(age.is_none_or(|age| age["urgent"] == false), "{status:#}");
    }
}

#[test]
fn days_of_a_client_certificate_count_from_now() {
    let home = Small::new();
    set_epoch(&home.join("home.lock"), now() - 100 * DAY - 5000);
    must(&mut home.build());
    let before = now();
    let words = ["pki", "home", "client", "anna", "--days", "90", "--json"];
    let issued = message(&must(&mut home.imgbuild(&words)));
    let start = issued["data"]["until"].as_u64().unwrap() - 90 * DAY;
    assert!((before..=now()).contains(&start), "{issued}");

    // It is also valid for a node whose clock still has the lock's time.
    let mut verify = Command::new("openssl");
    verify.current_dir(home.join("images/home/clients"));
    verify.args(["verify", "-CAfile", "ca.crt", "-attime"]);
    must(verify.arg((before - 100 * DAY).to_string()).arg("anna.crt"));
}

#[test]
fn build_mentions_renewing_only_when_that_is_near() {
    let home = Small::new();
    for (days_left, is_near) in [(100, false), (20, true)] {
        set_epoch(&home.join("home.lock"), now() - (3650 - days_left) * DAY);
        let output = run(&mut home.build());
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_says(&printed, &["certificates expire on"]);
        assert_eq!(printed.contains("--renew"), is_near, "{printed}");
    }
}
