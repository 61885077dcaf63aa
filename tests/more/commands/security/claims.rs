//! Tests security claims in other documentation pages that the security model's tables do not
//! cover.

use crate::etcd_tls::{identity, recipe, start, today, unpack, words};
use crate::support::fixtures::inputs::{secret, small_copy};
use crate::support::nodes::key_holders::Holder;
use crate::support::{any_image, build, imgbuild, must, scratch};
use imgbuild_base::Epoch;
use imgbuild_cluster::{Composer, RecipeFiles};
use imgbuild_pki::Authority;
use std::process::Command;

/// See "Your own CA" in docs/certificates.md.
#[test]
fn members_reject_clients_signed_by_the_parent_ca() {
    let dir = scratch();
    let path = |name: &str| dir.path().join(name);
    let new = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 900";
    let by_top = "-CA top.crt -CAkey top.key";
    let client = "-addext basicConstraints=CA:FALSE -addext extendedKeyUsage=clientAuth";
    for (name, more) in [
        ("top", String::new()),
        ("own", by_top.to_owned()),
        ("sibling", format!("{by_top} {client}")),
        ("child", format!("-CA own.crt -CAkey own.key {client}")),
    ] {
        let line = format!("{new} -subj /CN={name} -keyout {name}.key -out {name}.crt {more}");
        let mut openssl = Command::new("openssl");
        must(openssl.current_dir(&dir).args(line.split_whitespace()));
    }
    let read = |name: &str| fs_err::read_to_string(path(name)).unwrap();
    let now = Epoch::from_u32(today());
    let chain = read("own.crt") + &read("top.crt");
    let authority = Authority::from_external(&chain, &read("own.key"), now).unwrap();
    let (recipe, secret, files) = (recipe("", ""), secret(), RecipeFiles::default());
    let composer =
        Composer::with_authority(&recipe, &secret, now.into(), &files, authority).unwrap();
    let overlay = composer
        .build_overlay(recipe.members().next().unwrap())
        .unwrap();
    unpack(&overlay, &path("node"));

    let mut etcd = start(&recipe, dir.path());
    etcd.wait_until_healthy(&words(&identity(&path("top.crt"), dir.path(), "child")));
    let url = format!("https://127.0.0.1:{}/health", etcd.client);
    let is_served = |key: &str| {
        Holder::of("a", path(key)).gets_with(Command::new("curl"), &path("top.crt"), &url)
    };
    assert!(is_served("child.key") && !is_served("sibling.key"));
}

/// See `inspect --report` in docs/cards.md.
#[test]
fn board_report_omits_names_addresses_and_keys() {
    let dir = scratch();
    let recipe = small_copy(&dir.path().join("recipe"), "vm-1node");
    let image = any_image(&build(recipe.to_str().unwrap(), &dir.path().join("out")));
    let report = must(imgbuild().arg("inspect").arg(image).arg("--report"));
    assert!(report.contains("amd64"), "{report}");
    let text = fs_err::read_to_string(recipe).unwrap();
    let recipe = imgbuild_recipe::load(&text, "vm-1node.toml").unwrap();
    let node = &recipe.nodes[0];
    let address = node.address.to_string();
    for private in ["vm-1node", node.name.as_str(), &address, "BEGIN", "CN="] {
        assert!(!report.contains(private), "{private}: {report}");
    }
}
