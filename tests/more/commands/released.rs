//! Backward compatibility with the files, scripts and nodes that users have from released versions.
//! `tests/released/make` records the fixtures for each version.

use crate::support::fixtures::released_files::kept;
use crate::support::program::json_output::message;
use crate::support::{imgbuild, must, repository, scratch, tool};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

/// A field's constraints in a schema.
#[derive(Debug, Default)]
struct Field {
    types: BTreeSet<String>,
    words: BTreeSet<String>,
    is_required: bool,
}

/// The fields of a schema, keyed by path so that type names don't matter.
struct Fields<'s> {
    root: &'s Value,
    all: BTreeMap<String, Field>,
}

impl<'s> Fields<'s> {
    fn of(root: &'s Value) -> BTreeMap<String, Field> {
        let all = BTreeMap::new();
        let mut fields = Self { root, all };
        fields.add(root, "");
        fields.all
    }

    fn resolved(&self, schema: &'s Value) -> &'s Value {
        match schema["$ref"].as_str() {
            Some(name) => self.resolved(&self.root["$defs"][name.rsplit('/').next().unwrap()]),
            None => schema,
        }
    }

    fn add(&mut self, schema: &'s Value, path: &str) {
        let schema = self.resolved(schema);
        let list = |key: &str| schema[key].as_array().into_iter().flatten();
        let field = self.all.entry(path.to_owned()).or_default();
        let types = schema["type"]
            .as_str()
            .into_iter()
            .chain(list("type").filter_map(Value::as_str));
        field.types.extend(types.map(str::to_owned));
        let words = schema.get("const").into_iter().chain(list("enum"));
        field.words.extend(words.map(ToString::to_string));
        for one in list("anyOf") {
            self.add(one, path);
        }
        for one in list("oneOf") {
            // Variants are distinguished by their constant tag.
            let fields = self.resolved(one)["properties"].as_object();
            let mut word = fields
                .into_iter()
                .flatten()
                .filter_map(|(_, field)| field["const"].as_str());
            let word = word.next().map(|word| format!("({word})"));
            self.add(one, &format!("{path}{}", word.unwrap_or_default()));
        }
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let path = format!("{path}.{name}");
            self.add(field, &path);
            let is_required = list("required").any(|one| one == name);
            self.all.get_mut(&path).unwrap().is_required |= is_required;
        }
        for (key, mark) in [("items", "[]"), ("additionalProperties", ".*")] {
            if schema[key].is_object() {
                self.add(&schema[key], &format!("{path}{mark}"));
            }
        }
    }
}

/// Returns the released fields that were removed, or for which `is_broken(old, new)` is true.
fn broken(schema: &str, is_broken: impl Fn(&Field, &Field) -> bool) -> Vec<String> {
    let read = |path: &Path| -> Value {
        serde_json::from_str(&fs_err::read_to_string(path).unwrap()).unwrap()
    };
    // A separate test checks that this file is up to date.
    let new = read(&repository().join("docs").join(schema));
    let new = Fields::of(&new);
    let mut broken = Vec::new();
    for file in kept(schema) {
        let old = read(&file);
        let old = Fields::of(&old);
        assert!(
            old.len() > 200,
            "{}: only {} fields",
            file.display(),
            old.len()
        );
        for (path, old) in old {
            match new.get(&path) {
                Some(new) if !is_broken(&old, new) => {}
                new => broken.push(format!("{path}: was {old:?}, is {new:?}")),
            }
        }
    }
    broken
}

#[test]
fn fixtures_hold_each_file_once() {
    let mut find = Command::new("find");
    find.arg(repository().join("tests/released"));
    let mut seen = BTreeMap::new();
    for path in must(find.args(["-type", "f"])).lines() {
        if let Some(other) = seen.insert(fs_err::read(path).unwrap(), path.to_owned()) {
            panic!("{path} is a copy of {other}: replace the newer one with a symbolic link");
        }
    }
    assert!(seen.len() > 50, "only {} files", seen.len());
}

#[test]
fn json_output_is_backward_compatible() {
    let found = broken("output.schema.json", |old, new| {
        !new.types.is_subset(&old.types) || (old.is_required && !new.is_required)
    });
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn recipe_schema_is_backward_compatible() {
    let found = broken("recipe.schema.json", |old, new| {
        let fewer_words = !new.words.is_empty() && !old.words.is_subset(&new.words);
        let any_word = old.words.is_empty() && !new.words.is_empty();
        let required = new.is_required && !old.is_required;
        !old.types.is_subset(&new.types) || fewer_words || any_word || required
    });
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn released_recipes_and_locks_can_be_built() {
    for dir in kept("recipes") {
        let copy = scratch();
        must(
            Command::new("cp")
                .arg("-rL")
                .arg(dir.join("."))
                .arg(copy.path()),
        );
        let files = fs_err::read_dir(copy.path())
            .unwrap()
            .map(|file| file.unwrap().path());
        for recipe in files.filter(|file| file.extension().is_some_and(|end| end == "toml")) {
            // The changelog's only step for these recipes.
            let text = fs_err::read_to_string(&recipe).unwrap();
            fs_err::write(
                &recipe,
                text.replace("plain_local_listener", "insecure_local_listener"),
            )
            .unwrap();
            let mut show = imgbuild();
            show.args(["show", "--json"]).arg(&recipe);
            let shown = message(&must(&mut show))["data"].clone();
            let name = recipe.display();
            assert_eq!(shown["unlocked"], Value::Null, "{name}");
            assert!(
                shown["steps"]["disk"]["all"].as_u64() > Some(0),
                "{name}: {shown}"
            );
        }
    }
}

/// The etcd binaries for this fixture exist only in its store and its cache.
#[test]
fn released_secrets_stores_and_caches_still_work() {
    for archive in kept("home.tar.xz") {
        let dir = scratch();
        let (from, to) = (archive.to_str().unwrap(), dir.path().to_str().unwrap());
        tool("tar", &["-C", to, "-xJf", from]);
        let home = dir.path().join("home");
        let program = |words: &[&str]| {
            let mut program = imgbuild();
            program.current_dir(&home).args(words);
            for name in ["IMGBUILD_STORE", "IMGBUILD_CACHE", "IMGBUILD_CACHE_KEY"] {
                program.env_remove(name);
            }
            program
        };
        let build = |words: &[&str]| -> Command {
            let build = ["build", "home.toml", "--format", "overlay"];
            program(&[&build[..], words].concat())
        };
        must(&mut build(&["--store", "store", "--offline"]));
        // Clients with the old CA certificate trust newly issued certificates.
        let verify = ["verify", "-attime", "1790100000", "-CAfile"];
        let mut openssl = Command::new("openssl");
        openssl.current_dir(&home).args(verify);
        must(openssl.args(["ca.crt", "images/home/admin/client.crt"]));
        must(&mut program(&["store", "verify", "--store", "store"]));

        if !home.join("cache").exists() {
            assert!(archive.to_str().unwrap().contains("305cd8f"));
            continue;
        }
        let nowhere = format!("file://{}", home.join("nowhere").display());
        let cache = home.join("cache").display().to_string();
        let words = ["--store", "new", "--etcd-mirror", &nowhere];
        let trusted = [
            "--cache",
            &cache,
            "--cache-key",
            "cache.pub",
            "--cache-strict",
        ];
        must(&mut build(&[&words[..], &trusted].concat()));
    }
}
