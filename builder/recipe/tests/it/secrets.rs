//! `[[secret]]`, etcd's passwords, `[[pki.authority]]` and certificates for each node.

use crate::common::{GOOD, rendered};
use imgbuild_recipe::{KeyLocations, LockedDefaults, Recipe, complete, load};

fn text(sections: &str) -> String {
    format!("{GOOD}[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\nmember = false\n{sections}")
}

fn recipe(sections: &str) -> Recipe {
    load(&text(sections), "home.toml").unwrap()
}

#[test]
fn rejects_invalid_secrets() {
    insta::assert_snapshot!(rendered(&text(
        r#"
[[secret]]
name = "a-b"
kind = "p256"
length = 16
[[secret]]
name = "a_b"
source = "token"
generation = 2
per_node = true
[[secret]]
name = "My Token"
source = "{name}.age"
"#
    )));
}

#[test]
fn rejects_unusable_etcd_passwords() {
    insta::assert_snapshot!(rendered(&text(
        r#"
[[secret]]
name = "key"
kind = "bytes"
[[secret]]
name = "each"
per_node = true
[[etcd.user]]
name = "one"
password = { secret = "kye" }
[[etcd.user]]
name = "two"
password = { secret = "key" }
[[etcd.user]]
name = "three"
password = { secret = "each" }
[[etcd.user]]
name = "node:{name}"
password = { secret = "each" }
"#
    )));
}

#[test]
fn rejects_invalid_uses_of_an_authority() {
    insta::assert_snapshot!(rendered(&text(
        r#"
[[pki.authority]]
name = "mesh"
days = 30
[[pki.client]]
name = "mesh-ca"
authority = "mseh"
[[pki.client]]
name = "agent"
common_name = "{name}"
admin = true
[[pki.server]]
name = "web"
dir = "/etc/web"
authority = "mesh"
days = 31
[[pki.server]]
name = "wild"
dir = "/etc/web"
sans = ["*.lan", "w*.Home.arpa"]
"#
    )));
}

#[test]
fn placeholders_give_each_node_a_certificate_and_a_user() {
    let sections = r#"
[[secret]]
name = "each"
per_node = true
[[pki.client]]
name = "app"
common_name = "app-{name}"
dir = "/etc/app"
[[pki.client]]
name = "gateway"
common_name = ""
[[etcd.user]]
name = "app-{name}"
password = { secret = "each" }
"#;
    let recipe = recipe(sections);
    assert_eq!(recipe.warning_messages(), Vec::<String>::new());
    let on_b: Vec<_> = recipe.pki.clients_of(&recipe.nodes[1].name).collect();
    let [(client, _)] = on_b[..] else {
        panic!("{on_b:?}")
    };
    assert_eq!(client.common_name.as_ref().unwrap().as_str(), "app-b");
    let users = &recipe.rights.as_ref().unwrap().users;
    let names: Vec<&str> = users.iter().map(|user| user.name.as_str()).collect();
    assert_eq!(names, ["app-a", "app-b"]);

    let (places, defaults) = (KeyLocations::new(), LockedDefaults::default());
    let shown = complete(&text(sections), "home.toml", &places, &defaults).unwrap();
    assert_eq!(load(&shown, "home.toml").unwrap(), recipe);
}

#[test]
fn warns_of_clients_that_the_gateway_would_refuse() {
    let warnings = |client: &str, user: &str| {
        let sections = format!(
            "packages = [\"patroni\"]\n[[secret]]\nname = \"db\"\n\
             [[pki.client]]\nname = \"db\"\ndir = \"/etc/db\"\n{client}\n[[etcd.user]]\nname = \"db\"\n{user}"
        );
        recipe(&sections).warning_messages().join("\n")
    };
    let (nameless, password) = ("common_name = \"\"", "password.secret = \"db\"");
    assert!(warnings("", "").starts_with("b: patroni uses etcd's JSON gateway"));
    assert!(warnings("", password).contains("refuses all of the recipe's certificates"));
    assert!(warnings(nameless, "").contains("has no common name"));
    assert_eq!(warnings(nameless, password), "");
}
