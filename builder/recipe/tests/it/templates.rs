//! `[vars]`, `nodes`, and the keys for templates, trees and links.

use crate::common::{GOOD, rendered};
use imgbuild_recipe::values::Var;
use imgbuild_recipe::{
    KeyLocations, LoadedRecipe, LockedDefaults, complete, find, load, masked_text,
};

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

/// Loads `home.toml` from a directory with the given files.
fn settle(files: &[(&str, &str)]) -> LoadedRecipe {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs_err::write(dir.path().join(name), text).unwrap();
    }
    let path = dir.path().join("home.toml");
    find(path.to_str().unwrap(), dir.path())
        .unwrap()
        .load()
        .unwrap()
}

#[test]
fn tables_keep_their_order_when_merged_and_printed() {
    let base =
        two_nodes("vars.t = { b = 4, y = 4 }\n[vars.t]\nz = 1\ny = 1\nx = [{ q = 1, p = 1 }]");
    let own = "extends = 'base.toml'\ninclude = ['part.toml']\n[vars]\nt.m = 2\nt.z = 2";
    let loaded = settle(&[
        ("home.toml", own),
        ("base.toml", &base),
        ("part.toml", "vars.t.c = 3"),
    ]);
    assert!(loaded.places["vars.t.z"].file.ends_with("home.toml"));
    let shown = complete(&loaded.text, "home.toml", &loaded.places, &loaded.defaults).unwrap();
    for recipe in [loaded.recipe, load(&shown, "home.toml").unwrap()] {
        assert_eq!(
            serde_json::to_string(&recipe.nodes[1].system.vars).unwrap(),
            r#"{"t":{"z":2,"y":4,"x":[{"q":1,"p":1}],"m":2,"c":3,"b":4}}"#
        );
    }
}

#[test]
fn include_keeps_repeated_entries_of_vars() {
    let own = format!("include = ['part.toml', 'again.toml']\n{GOOD}\n[vars]\nx = ['-l', 'a']");
    let LoadedRecipe { recipe, .. } = settle(&[
        ("home.toml", &own),
        ("part.toml", "vars.x = ['-l', 'b']"),
        ("again.toml", "include = ['part.toml']"),
    ]);
    let found = serde_json::to_string(&recipe.vars.get("x")).unwrap();
    assert_eq!(found, r#"["-l","a","-l","b"]"#);
}

#[test]
fn windows_line_endings_give_the_same_recipe() {
    let own = format!("include = ['part.toml']\n{GOOD}\n[vars]\nx = \"\"\"\na\\r\nb\n\"\"\"\n");
    let part = "[[file]]\npath = '/etc/x'\ncontent = \"\"\"\na\nb\n\"\"\"\n";
    let [unix, windows] = ["\n", "\r\n"].map(|end| {
        settle(&[
            ("home.toml", &own.replace('\n', end)),
            ("part.toml", &part.replace('\n', end)),
        ])
        .recipe
    });
    assert_eq!(windows, unix);
    assert_eq!(
        windows.vars.get("x"),
        Some(&Var::Text("a\r\nb\n".to_owned()))
    );
}

#[test]
fn warns_of_tags_outside_templates() {
    for (text, warns) in [
        ("{{ node.address }}:80", true),
        ("{{vars[0]}}", true),
        ("{{ 1 + vars.port }}", true),
        ("{% for peer in nodes %}", true),
        (
            "{{ $labels.node }} {{ $node.Name }} {{ .cluster.name }}",
            false,
        ),
        (
            "{{node}} node.name ${{ vars.NAME }} {{ range nodes }}",
            false,
        ),
    ] {
        for place in [
            "vars.list = [{ a = 'TEXT' }]",
            "[[file]]\npath = '/etc/x'\ncontent = 'TEXT'",
            "[[admin.file]]\npath = 'x'\ncontent = 'TEXT'",
            "[[unit]]\nname = 'etcd.service'\ndrop_in = 'x'\ncontent = \"[Unit]\\n# TEXT\"",
        ] {
            let recipe = load(&two_nodes(&place.replace("TEXT", text)), "home.toml").unwrap();
            let count = recipe
                .warning_messages()
                .concat()
                .matches("Jinja tag")
                .count();
            assert_eq!(count, usize::from(warns), "{text} in {place}");
        }
    }
}
