//! `[vars]`, `nodes`, and the keys for templates, trees and links.

use crate::common::{GOOD, rendered};
use imgbuild_recipe::values::Var;
use imgbuild_recipe::{KeyLocations, LockedDefaults, complete, load, masked_text};

fn two_nodes(sections: &str) -> String {
    format!("{GOOD}\n[[node]]\nname = \"b\"\naddress = \"10.0.0.11\"\n{sections}")
}

#[test]
fn nodes_select_files_and_units() {
    let text = two_nodes(
        "[[file]]\npath = \"/etc/x\"\ntemplate = \"a.j2\"\nnodes = [\"a\"]\n\
         [[file]]\npath = \"/etc/x\"\nsource = \"tree/\"\nnodes = [\"b\"]\n\
         [[unit]]\nname = \"x.service\"\ntemplate = \"x.j2\"\nenable = true\nnodes = [\"b\"]\n",
    );
    let recipe = load(&text, "home.toml").unwrap();
    let read = recipe.nodes.iter().map(|node| {
        let paths = node.system.sources().chain(node.system.trees());
        paths.map(ToString::to_string).collect::<Vec<_>>().join(" ")
    });
    assert_eq!(read.collect::<Vec<_>>(), ["a.j2", "x.j2 tree"]);
}

#[test]
fn show_keeps_vars_and_hides_passwords() {
    let text = two_nodes(
        "vars.db.port = 2\n[vars]\ndb = { port = 1, password = \"hunter2\" }\nratio = 1.5\n\
         users = [{ name = \"anna\", token = \"hunter2\" }]\n\
         [[admin.file]]\npath = \"key\"\ncontent = \"hunter2\"\n",
    );
    let recipe = load(&text, "home.toml").unwrap();
    let Some(Var::Table(db)) = recipe.nodes[1].system.vars.get("db") else {
        panic!("{recipe:?}");
    };
    assert_eq!(db.get("port"), Some(&Var::Integer(2)));
    assert_eq!(db.get("password"), Some(&Var::Text("hunter2".to_owned())));

    let defaults = LockedDefaults::default();
    let complete = complete(&text, "home.toml", &KeyLocations::new(), &defaults).unwrap();
    assert_eq!(load(&complete, "home.toml").unwrap(), recipe);
    let masked = masked_text(&complete).unwrap();
    for shown in [&masked, &serde_json::to_string(&recipe.masked()).unwrap()] {
        assert!(
            shown.contains("anna") && !shown.contains("hunter2"),
            "{shown}"
        );
    }
    assert!(rendered(&masked).contains("masked by `imgbuild show`"));
}

#[test]
fn reports_invalid_sections() {
    insta::assert_snapshot!(rendered(&two_nodes(
        r#"
[vars]
my-port = 1
large = inf

[[file]]
path = "/etc/a"
content = ""
template = "a.j2"
nodes = ["c"]

[[file]]
path = "/etc/b"
link = "a"
mode = "0600"

[[file]]
path = "/etc/b"
source = "b"
nodes = ["b"]

[[unit]]
name = "a.service"
mask = true
nodes = []

[[admin.file]]
path = "../a"
template = "a.j2"
"#
    )));
}
