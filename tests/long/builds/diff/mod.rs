//! Real builds judge `diff` over seeded edits of every section of a recipe.

use crate::support::fixtures::checkout::{Checkout, RECIPE};
use crate::support::fixtures::inputs::{files_below, sha256};
use crate::support::servers::apt_repository::{Made, Repository};
use crate::support::servers::debian_archive::now;
use crate::support::servers::http::Server;
use crate::support::{must, repository, run};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use std::collections::BTreeMap;
use std::path::PathBuf;
use toml::{Table, Value};

const BASE: &str = "
cluster.name = 'home'
etcd.source = 'debian'
access.deploy = true
network.subnet = '10.40.0.0/24'
node = [{ name = 'one', address = '10.40.0.10' }]
image = { board = 'vm', essential = false, kernel_modules = 'needed', size = 'fit', zstd_level = 1 }
";

const FILES: [(&str, &str); 11] = [
    ("app/go.mod", "module example.org/app\n\ngo 1.24\n"),
    (
        "app/main.go",
        "package main\n\nvar version string\n\nfunc main() { println(version) }\n",
    ),
    ("handed.j2", "{{ secret.handed }}\n"),
    ("login.j2", "{{ vars.password | upper }}\n"),
    ("part.private", "vars.word = 'planted42-var'\n"),
    (
        "rendered.j2",
        "{{ vars.number }} {{ vars.word | b64encode }}\n",
    ),
    ("template.private", "planted42-template\n"),
    ("tree/env.private", "planted42-tree\n"),
    ("tree/key.crypt", "planted42-filtered\n"),
    ("upload.private", "planted42-id:planted42-key\n"),
    ("wifi.private", "planted42-wifi\n"),
];
const DIGITS: [u8; 3] = [4, 5, 7];

fn list_edits() -> Vec<&'static str> {
    include_str!("edits.txt").split("\n\n").skip(1).collect()
}

fn merge(table: &mut Table, more: Table) {
    for (key, value) in more {
        match (table.get_mut(&key), value) {
            (Some(Value::Table(own)), Value::Table(more)) => merge(own, more),
            (Some(Value::Array(own)), Value::Array(more)) => own.extend(more),
            (_, value) => drop(table.insert(key, value)),
        }
    }
}

struct Site {
    checkout: Checkout,
    server: Server,
    /// The digest of each output of the last commit.
    outputs: BTreeMap<PathBuf, String>,
}

impl Site {
    fn new() -> Self {
        let checkout = Checkout::new("", &[]);
        checkout.add_filter();
        FILES
            .iter()
            .for_each(|(name, text)| checkout.write(name, text));
        let vendor = Repository::new(&checkout.path("web"), 1);
        vendor.save_key(&checkout.path("vendor.asc"));
        for digit in DIGITS.map(|digit| digit.to_string()) {
            let (file, files) = (format!("tool-{digit}.deb"), [("opt/tool", &*digit)]);
            let made = Made {
                name: "tool",
                version: &digit,
                fields: "",
                files: &files,
            };
            vendor.make(&file, &made);
            vendor.publish(&format!("suite-{digit}"), &[&file], now() + 86_400);
            checkout.write(&format!("web/text-{digit}"), &digit);
        }
        checkout.write(RECIPE, BASE);
        checkout.sh("rm *.lock");
        must(&mut checkout.imgbuild("lock"));
        let server = Server::start(&checkout.path("web"));
        let mut site = Self {
            checkout,
            server,
            outputs: BTreeMap::new(),
        };
        site.outputs = site.build();
        site.checkout.commit();
        site
    }

    fn build(&self) -> BTreeMap<PathBuf, String> {
        let build = || self.checkout.imgbuild("build --out out");
        self.checkout.sh("rm -rf out");
        if run(&mut build()).status.code() == Some(4) {
            must(&mut self.checkout.imgbuild("lock"));
        }
        must(&mut build());
        let out = self.checkout.path("out");
        let mut files = files_below(&out.join("admin"));
        files.push(out.join("SHA256SUMS"));
        files
            .into_iter()
            .map(|file| (file.clone(), sha256(&file)))
            .collect()
    }

    /// Changes the recipe to the base with `edit`, judges `diff`, and commits. Returns whether the outputs differ.
    fn change(&mut self, edit: &str) -> bool {
        eprintln!("== {edit}");
        let mut recipe: Table = BASE.parse().unwrap();
        merge(
            &mut recipe,
            edit.replace("SERVER", &self.server.url(""))
                .parse()
                .unwrap(),
        );
        self.checkout.write(RECIPE, &recipe.to_string());
        let outputs = self.build();
        let (text, diff) = self.checkout.diff_privately();
        eprintln!("{}", Vec::from_iter(text.lines().take(25)).join("\n"));
        let differs = outputs != self.outputs;
        assert!(!differs || diff["differs"] == true && !text.starts_with("no changes"));
        let is_of_admin = |(file, _): &(&PathBuf, _)| !file.ends_with("SHA256SUMS");
        let [old, new] = [&self.outputs, &outputs].map(|it| it.iter().filter(is_of_admin));
        assert!(old.eq(new) || !diff["admin_files"].as_array().unwrap().is_empty());
        self.outputs = outputs;
        self.checkout.commit();
        differs
    }

    fn assert_formatting_is_no_change(&self) {
        let text = fs_err::read_to_string(self.checkout.path(RECIPE)).unwrap();
        let text = text
            .replace(" = ", "=")
            .replace("\n\n[", "\n# A comment.\n  [");
        self.checkout.write(RECIPE, &text.replace('\n', "\r\n"));
        must(&mut self.checkout.imgbuild("diff --exit-code"));
    }
}

/// Adds each edit of a half, changes its value, and replaces it with the next one.
fn play(half: usize) {
    let seed = std::env::var("SEEDS").map_or(0, |seed| seed.parse().unwrap());
    let mut random = StdRng::seed_from_u64(seed);
    let mut edits = list_edits();
    edits.shuffle(&mut random);
    let mut site = Site::new();
    for edit in edits.into_iter().skip(half).step_by(2) {
        for digit in DIGITS.sample(&mut random, 1 + usize::from(edit.contains('%'))) {
            let differs = site.change(&edit.replace('%', &digit.to_string()));
            eprintln!("the outputs differ: {differs}");
        }
        site.assert_formatting_is_no_change();
    }
}

#[test]
fn agrees_with_builds_for_one_half_of_the_edits() {
    play(0);
}

#[test]
fn agrees_with_builds_for_the_other_half_of_the_edits() {
    play(1);
}

#[test]
fn every_section_has_an_edit() {
    let page = fs_err::read_to_string(repository().join("docs/recipe-reference.md")).unwrap();
    let mut all = Table::new();
    for edit in list_edits() {
        merge(&mut all, edit.replace('%', "1").parse().unwrap());
    }
    for heading in page.lines().filter_map(|line| line.strip_prefix("## `")) {
        let mut names = heading.trim_matches(['[', ']', '`']).split('.');
        let section = all.get(names.next().unwrap());
        // The tables within a repeated section count with it.
        let is_edited = section.is_some_and(|section| {
            section.is_array()
                || names
                    .next()
                    .is_none_or(|inner| section.get(inner).is_some())
        });
        assert!(is_edited, "{heading}");
    }
}
