//! The commands of `docs/guide-sites.md`: flat releases, a second builder, and the locks of sites.
//! `tests/long/operations/sites.rs` updates running sites.

use crate::support::fixtures::appliance::{Appliance, GUIDE};
use crate::support::fixtures::inputs::{assert_says, replace_in};
use crate::support::fixtures::manual::find_block;
use crate::support::program::json_output::message;
use crate::support::servers::github::{GitHub, RELEASES};
use crate::support::{must, must_fail, scratch};
use std::path::Path;

/// The second kind of node differs only in its boot files.
const SECOND_KIND: &str =
    "[[node]]\nname = 'quiet'\naddress = '10.0.0.11'\nkernel.args = ['quiet']\n";

#[test]
fn sites_follow_a_release_on_github_once_two_builders_agree() {
    let dir = scratch();
    let server = GitHub::new(&dir.path().join("github")).serve("127.0.0.1:0");
    let appliance = Appliance::new(dir.path(), &server.url(""), SECOND_KIND);
    appliance.publish("2027-01");
    appliance.add_site("bern", 1, 3);
    let latest = &server.url(&format!("{RELEASES}/latest/download"));
    refuses_one_signature(&appliance, latest);
    countersigns(&appliance, latest);
    locks_and_flashes_a_site(&appliance);
    refuses_sites_that_differ(&appliance);
    keeps_the_ids_of_an_existing_site(&appliance);
    follows_the_next_release(&appliance);
    names_flat_for_missing_directories(&appliance);
}

fn read_lock(appliance: &Appliance, name: &str) -> toml::Table {
    let text = fs_err::read_to_string(appliance.recipe(name).with_extension("lock"));
    text.unwrap().parse().unwrap()
}

fn refuses_one_signature(appliance: &Appliance, latest: &str) {
    let lacks = format!(
        "lacks the signature of the key {}",
        appliance.read_key_id("second")
    );
    must(&mut appliance.shell(&format!("imgbuild verify {latest} --key minisign.pub")));
    for command in [
        format!("verify {latest} --key second.pub --key minisign.pub"),
        "lock bern".to_owned(),
        format!("build appliance --from {latest} --key minisign.pub"),
    ] {
        let refusal = must_fail(&mut appliance.installer(&format!("imgbuild {command}")), 6);
        assert_says(&refusal, &[&lacks, "--countersign"]);
    }
}

fn countersigns(appliance: &Appliance, latest: &str) {
    let commands = find_block(GUIDE, "--countersign");
    let with_first_key = commands.replace("second.key", "minisign.key");
    assert_says(
        &must_fail(&mut appliance.shell(&with_first_key), 2),
        &["is the first signer's"],
    );
    let with_json = commands.replace("--flat", "--flat --json");
    let printed = must(&mut appliance.shell(&with_json));
    assert_eq!(message(printed.trim())["type"], "cosignature");
    let judge =
        "cd github/2027-01; minisign -V -p ../../second.pub -m SHA256SUMS -x SHA256SUMS.*.minisig";
    must(&mut appliance.shell(judge));
    for place in [latest, "github/2027-01"] {
        let verify = format!("imgbuild verify {place} --key second.pub --key minisign.pub");
        assert_says(
            &must(&mut appliance.shell(&verify)),
            &["signed by the keys"],
        );
    }
    must(&mut appliance.shell("imgbuild verify github/2027-01 --rebuild"));
    // Writing an unchanged release again must not delete the second builder's signature.
    must(&mut appliance.shell(
        "mv SHA256SUMS.*.minisig releases/appliance
         imgbuild release appliance --flat --sign-key minisign.key
         diff -r releases/appliance github/2027-01",
    ));
}

fn locks_and_flashes_a_site(appliance: &Appliance) {
    let quiet = "\"10.1.0.13\", kernel.args = ['quiet']";
    replace_in(&appliance.recipe("bern"), "\"10.1.0.13\"", quiet);
    let commands = find_block(GUIDE, "imgbuild flash").replace("/dev/sdX", "card --yes");
    must(&mut appliance.installer(&format!("truncate --size 2G card\n{commands}")));
    let card = must(&mut appliance.shell("imgbuild inspect card"));
    assert_says(&card, &["bern-1", "10.1.0.11"]);

    let (site, product) = (
        read_lock(appliance, "bern"),
        read_lock(appliance, "appliance"),
    );
    assert_eq!(site["epoch"], product["epoch"]);
    assert_eq!(site["ids"]["packages"], product["ids"]["packages"]);
    assert!(site["certificates"].as_integer() > product["epoch"].as_integer());
    assert!(site.contains_key("secret"));
    let follows = |node: &str| site["release"]["node"][node]["follows"].as_str().unwrap();
    assert_eq!(
        ["bern-1", "bern-2", "bern-3"].map(follows),
        ["server", "server", "quiet"]
    );

    must(&mut appliance.installer("imgbuild lock bern; imgbuild check bern"));
    assert_eq!(read_lock(appliance, "bern"), site);
    must(&mut appliance.installer("imgbuild lock bern --renew; imgbuild check bern"));
    for (command, code, says) in [
        (
            "lock bern --all",
            4,
            "takes its pins from the releases of appliance",
        ),
        ("release bern", 3, "follows that of appliance"),
    ] {
        let refusal = must_fail(&mut appliance.shell(&format!("imgbuild {command}")), code);
        assert_says(&refusal, &[says]);
    }
}

/// Runs `act` while `file` has this further text.
fn with_appended(file: &Path, text: &str, act: impl FnOnce()) {
    let before = fs_err::read_to_string(file).unwrap();
    fs_err::write(file, format!("{before}{text}\n")).unwrap();
    act();
    fs_err::write(file, before).unwrap();
}

fn refuses_sites_that_differ(appliance: &Appliance) {
    let lock = read_lock(appliance, "bern");
    for (setting, checked, locked) in [
        ("kernel.args = ['nosmt']", "would undo them", "nosmt"),
        ("image.packages = ['jq']", "image.packages", "jq"),
        (
            "file = [{ path = '/etc/product', content = 'ours', public = true }]",
            "would undo them",
            "a public file",
        ),
        (
            "updates.release = 'other'",
            "updates.release",
            "is a release of appliance",
        ),
    ] {
        with_appended(&appliance.recipe("bern"), setting, || {
            let refusal = |command| must_fail(&mut appliance.installer(command), 4);
            assert_says(&refusal("imgbuild check bern"), &[checked]);
            assert_says(&refusal("imgbuild lock bern"), &[locked]);
        });
    }
    assert_eq!(read_lock(appliance, "bern"), lock);
}

fn keeps_the_ids_of_an_existing_site(appliance: &Appliance) {
    let file = appliance.add_site("chur", 2, 1).with_extension("lock");
    let mut lock = read_lock(appliance, "appliance");
    lock["ids"]["packages"]["users"]["sshd"] = 777.into();
    fs_err::write(&file, lock.to_string()).unwrap();
    let refusal = must_fail(&mut appliance.installer("imgbuild lock chur"), 4);
    assert_says(
        &refusal,
        &["chur cannot follow", "sshd has the UID 777 here"],
    );
    assert_eq!(read_lock(appliance, "chur"), lock);

    fs_err::write(&file, read_lock(appliance, "appliance").to_string()).unwrap();
    must(&mut appliance.installer("imgbuild lock chur"));
    assert_eq!(
        read_lock(appliance, "chur")["inputs"]["updates.release"],
        "appliance".into()
    );
}

fn follows_the_next_release(appliance: &Appliance) {
    let (recipe, before) = (appliance.recipe("appliance"), read_lock(appliance, "bern"));
    let mut lock = read_lock(appliance, "appliance");
    lock["epoch"] = (lock["epoch"].as_integer().unwrap() + 1).into();
    fs_err::write(recipe.with_extension("lock"), lock.to_string()).unwrap();
    appliance.publish("2027-02");
    // The signature of the earlier release does not count.
    must(&mut appliance.shell("gh release upload 2027-02 github/2027-01/SHA256SUMS.*.minisig"));
    must_fail(&mut appliance.installer("imgbuild lock bern"), 6);
    appliance.cosign_by_hand("2027-02");
    must(&mut appliance.installer("imgbuild lock bern"));
    let after = read_lock(appliance, "bern");
    assert_eq!(
        (&after["epoch"], &after["secret"]),
        (&lock["epoch"], &before["secret"])
    );

    let older = "imgbuild lock bern --from github/2027-01";
    assert_says(
        &must_fail(&mut appliance.installer(older), 4),
        &["--allow-downgrade"],
    );
    must(&mut appliance.installer(&format!("{older} --allow-downgrade")));
}

fn names_flat_for_missing_directories(appliance: &Appliance) {
    must(&mut appliance.shell(
        "imgbuild release appliance --sign-key minisign.key
         gh release create nested $(find releases/appliance -type f)",
    ));
    appliance.cosign_by_hand("nested");
    let url = format!("https://github.com/{RELEASES}/download/nested");
    for command in [
        format!("verify {url}"),
        format!("build appliance --from {url}"),
    ] {
        let refusal = must_fail(&mut appliance.installer(&format!("imgbuild {command}")), 6);
        assert_says(&refusal, &["lacks its subdirectories", "--flat"]);
    }
}
