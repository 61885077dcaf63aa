//! Checks that a recipe's secrets do not leak into the published recipe or the output of `show`.

use crate::common::GOOD;
use imgbuild_recipe::{
    KeyLocations, LockInputs, LockedDefaults, complete, load, masked_text, public_recipe,
};

/// Returns a recipe in which every secret contains "s3cret" and every other private value contains
/// "private".
fn with_secrets() -> String {
    let hash = format!("$6$s3cret${}", "a".repeat(86));
    format!(
        r#"# A private comment.
[cluster]
name = "home"
token = "private"

[image]
board = "raspberry-pi"
mirrors = ["https://user:s3cret@private.example.org/debian"]

[etcd]
environment.TOKEN = "private"

[network]
subnet = "10.0.0.0/24"
domain = "private.example.org"
wifi = {{ country = "DE", ssid = "private", passphrase_file = "private" }}

[access]
console = "login"
root_password_hash = "{hash}"

[snapshots]
every = "daily"
url = "https://user:s3cret@private.example.org/bucket"
credentials = "private"

[updates]
url = "https://user:s3cret@private.example.org/home"
key = "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3"
checks = ["test private"]

[kernel]
sysctl.kernel.core_pattern = "private"

[[repository]]
name = "vendor"
url = "https://user:s3cret@example.org/apt"
suite = "stable"
components = ["main"]
signed_by = "vendor.asc"

[[user]]
name = "private"
password_hash = "{hash}"

[[file]]
path = "/etc/private"
content = "s3cret"
mode = "0600"

[[file]]
path = "/etc/sudoers.d/own"
content = "s3cret ALL=(ALL) ALL\n"

[[file]]
path = "/etc/motd"
content = "private, but any user on the node can read it"

[[unit]]
name = "own.service"
content = "[Service]\nExecStart=/bin/echo private\n"

[[node]]
name = "a"
address = "10.0.0.10"
hostname = "private"
access.root_password_hash = "{hash}"
file = [{{ path = "/etc/own", content = "one\ns3cret\n", mode = "0640" }}]
"#
    )
}

fn public(text: &str) -> String {
    public_recipe(text, &load(text, "home.toml").unwrap()).unwrap()
}

#[test]
fn public_recipe_has_no_private_values() {
    let text = public(&with_secrets());
    for private in ["s3cret", "private", "10.0.0."] {
        assert!(!text.contains(private), "{private} in\n{text}");
    }
    assert_eq!(public(&text), text);
}

#[test]
fn public_recipe_has_the_same_lock_inputs() {
    for full in [GOOD.to_owned(), with_secrets().replace("user:s3cret@", "")] {
        let reduced = load(&public(&full), "home.toml").unwrap();
        let full = load(&full, "home.toml").unwrap();
        assert_eq!(LockInputs::of(&reduced), LockInputs::of(&full));
        assert_eq!(
            reduced.all_nodes().has_all_modules(),
            full.all_nodes().has_all_modules()
        );
    }
}

#[test]
fn masking_hides_secrets_and_keeps_the_rest() {
    let text = with_secrets().replace(
        "[etcd]",
        "debconf.\"slapd/password1\" = \"s3cret\"\ndebconf.\"slapd/domain\" = \"visible\"\n[etcd]",
    );
    let (places, defaults) = (KeyLocations::new(), LockedDefaults::default());
    let shown = masked_text(&complete(&text, "home.toml", &places, &defaults).unwrap()).unwrap();
    let json = serde_json::to_string(&load(&text, "home.toml").unwrap().masked()).unwrap();
    for output in [&shown, &json] {
        assert!(!output.contains("s3cret"), "{output}");
        assert!(output.contains("visible"), "{output}");
    }
    assert!(shown.contains("any user on the node"), "{shown}");
    assert_eq!(shown.matches("\n# content = \"<hidden>\"").count(), 3);
    assert!(load(&shown, "home.toml").is_err());
}

/// A key that becomes public shows up here, in review.
#[test]
fn only_these_keys_are_public() {
    fn list(section: &'static imgbuild_recipe::language::Section) -> Vec<String> {
        let own = section.keys().filter(|key| key.spec.is_public);
        let own = own.map(|key| format!("{}.{}", section.name, key.spec.name));
        own.chain(section.sections().flat_map(list)).collect()
    }
    insta::assert_snapshot!(list(&imgbuild_recipe::RECIPE).join("\n"));
}
