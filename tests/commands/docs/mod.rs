//! Checks that the documentation matches the program: committed copies of generated files, the
//! README, the pages in docs/, man pages and completions.

mod book;
mod machines;

use crate::support::fixtures::inputs::recipe_copy;
use crate::support::nodes::first_year;
use crate::support::{commands, imgbuild, must, repository, scratch};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

/// The page that documents commands, environment variables and exit codes.
const COMMANDS: &str = "docs/commands.md";

fn committed(path: &str) -> String {
    fs_err::read_to_string(repository().join(path)).unwrap()
}

/// Returns the generated man pages, keyed by file name.
fn pages() -> BTreeMap<String, String> {
    let dir = scratch();
    must(imgbuild().arg("man").arg(dir.path()));
    fs_err::read_dir(dir.path())
        .unwrap()
        .map(|entry| {
            let entry = entry.unwrap();
            let name = entry.file_name().into_string().unwrap();
            (name, fs_err::read_to_string(entry.path()).unwrap())
        })
        .collect()
}

#[test]
fn recipe_reference_is_up_to_date() {
    let printed = must(imgbuild().arg("reference"));
    assert!(
        printed == committed("docs/recipe-reference.md"),
        "docs/recipe-reference.md is not what `imgbuild reference` prints: write it again"
    );
}

#[test]
fn recipe_schema_is_up_to_date() {
    let printed = must(imgbuild().args(["reference", "--schema"]));
    let schema: serde_json::Value = serde_json::from_str(&printed).unwrap();
    assert!(schema["$schema"].is_string(), "{printed}");
    assert!(
        printed == committed("docs/recipe.schema.json"),
        "docs/recipe.schema.json is not what `imgbuild reference --schema` prints: write it again"
    );
}

#[test]
fn output_reference_is_up_to_date() {
    let text = must(imgbuild().args(["reference", "--output"]));
    assert!(
        text == committed("docs/output.md"),
        "docs/output.md is not what `imgbuild reference --output` prints: write it again"
    );
    let schema = must(imgbuild().args(["reference", "--output", "--schema"]));
    assert!(
        schema == committed("docs/output.schema.json"),
        "docs/output.schema.json is not what `imgbuild reference --output --schema` prints: write it \
         again"
    );
}

#[test]
fn commands_page_lists_every_command() {
    let page = committed(COMMANDS);
    let mut names = commands(&[]);
    names.extend(commands(&["store"]).iter().map(|it| format!("store {it}")));
    for name in names {
        let written = format!("`imgbuild {name}");
        assert!(page.contains(&written), "{COMMANDS} lacks {written}`");
    }
}

#[test]
fn changelog_starts_with_the_current_version() {
    let changelog = committed("CHANGELOG.md");
    let heading = changelog.lines().find_map(|line| line.strip_prefix("## "));
    let (version, date) = heading
        .and_then(|heading| heading.split_once(" - "))
        .expect("the first section is `## VERSION - DATE`");
    assert_eq!(version, env!("CARGO_PKG_VERSION"));
    assert!(
        date == "unreleased" || date.parse::<toml::value::Datetime>().is_ok(),
        "{date:?} is neither YYYY-MM-DD nor \"unreleased\""
    );
}

#[test]
fn readme_shows_a_whole_built_in_recipe() {
    let readme = committed("README.md");
    let (_, rest) = readme.split_once("```toml\n").unwrap();
    let (shown, _) = rest.split_once("```").unwrap();
    let parse = |text: &str| text.parse::<toml::Table>().unwrap();
    assert_eq!(parse(shown), parse(&committed("recipes/vm-3node.toml")));

    // The README uses inline tables, which the built-in recipe does not.
    let dir = scratch();
    let recipe = recipe_copy(dir.path(), "vm-3node");
    fs_err::write(&recipe, shown).unwrap();
    must(imgbuild().arg("graph").arg(&recipe));
}

#[test]
fn manual_lists_every_recipe() {
    let page = committed("docs/recipes.md");
    let printed = must(imgbuild().args(["recipes", "--json"]));
    let line: serde_json::Value = serde_json::from_str(&printed).unwrap();
    let recipes = line["data"].as_array().unwrap();
    for name in ["pi-2node", "pi-3node", "vm-3node", "vm-1node"] {
        assert!(
            recipes.iter().any(|recipe| recipe["name"] == name),
            "no recipe {name}: {printed}"
        );
    }
    for recipe in recipes {
        let written = format!("| `{}` |", recipe["name"].as_str().unwrap());
        assert!(
            page.contains(&written),
            "the table of recipes lacks {written}"
        );
    }
}

/// Compares against the man page's table, which is generated from the program's list of exit codes.
#[test]
fn documented_exit_codes_match_the_program() {
    let page = &pages()["imgbuild.1"];
    let of_program: BTreeMap<u32, String> = page
        .lines()
        .skip_while(|line| *line != ".SH \"EXIT STATUS\"")
        .collect::<Vec<_>>()
        .windows(2)
        .filter_map(|lines| {
            let code = lines[0].strip_circumfix("\\fB", "\\fR")?;
            Some((code.parse().ok()?, lines[1].replace("\\-", "-")))
        })
        .collect();
    assert!(of_program.len() > 8, "{page}");
    let of_documents: BTreeMap<u32, String> = section(&committed(COMMANDS), "Exit codes")
        .lines()
        .filter_map(|line| {
            let mut cells = line.trim_matches('|').split('|').map(str::trim);
            let code = cells.next()?.parse().ok()?;
            Some((code, cells.next()?.to_owned()))
        })
        .collect();
    assert_eq!(of_documents, of_program);
}

/// Returns the text between `heading` and the next heading.
#[track_caller]
fn section<'a>(text: &'a str, heading: &str) -> &'a str {
    let start = format!("\n## {heading}\n");
    let (_, rest) = text.split_once(&start).expect("the page has the section");
    rest.split("\n## ").next().unwrap_or(rest)
}

/// Collects the `IMGBUILD_…` names in `text`.
fn variables(text: &str, into: &mut BTreeSet<String>) {
    for (at, _) in text.match_indices("IMGBUILD_") {
        let name: String = text[at..]
            .chars()
            .take_while(|c| c.is_ascii_uppercase() || *c == '_')
            .collect();
        into.insert(name);
    }
}

fn variables_below(dir: &Path, into: &mut BTreeSet<String>) {
    for entry in fs_err::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            variables_below(&path, into);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            variables(&fs_err::read_to_string(&path).unwrap(), into);
        }
    }
}

#[test]
fn documented_environment_variables_match_the_source() {
    let mut of_sources = BTreeSet::new();
    variables_below(&repository().join("builder"), &mut of_sources);
    variables_below(&repository().join("tests/support"), &mut of_sources);
    let mut of_documents = BTreeSet::new();
    for page in [COMMANDS, "docs/contributing/tests.md"] {
        variables(section(&committed(page), "Environment"), &mut of_documents);
    }
    assert_eq!(of_documents, of_sources);
}

/// A dry run checks that make parses the example and would run the expected commands.
#[test]
fn example_makefile_passes_a_dry_run() {
    let file = repository().join("docs/examples/Makefile");
    for goal in ["all", "check", "release", "renew", "update"] {
        let mut make = Command::new("make");
        make.arg("--dry-run").arg("-f").arg(&file).arg(goal);
        let output = must(make.arg("RECIPE=vm-1node"));
        assert!(
            output.contains("imgbuild") && output.contains("vm-1node"),
            "{goal}: {output}"
        );
    }
}

#[test]
fn every_command_has_a_man_page() {
    let pages = pages();
    let mut expected: BTreeSet<String> = BTreeSet::from(["imgbuild.1".to_owned()]);
    expected.extend(
        commands(&[])
            .iter()
            .map(|name| format!("imgbuild-{name}.1")),
    );
    for group in ["cache", "fleet", "pki", "secret", "store"] {
        let inner = commands(&[group]);
        expected.extend(
            inner
                .iter()
                .map(|name| format!("imgbuild-{group}-{name}.1")),
        );
    }
    let written: BTreeSet<String> = pages.keys().cloned().collect();
    assert_eq!(written, expected);
    for (file, page) in &pages {
        let title = format!(
            ".TH {} 1  \"imgbuild {}\"",
            file.trim_end_matches(".1"),
            env!("CARGO_PKG_VERSION")
        );
        for part in [
            title.as_str(),
            ".SH NAME",
            ".SH SYNOPSIS",
            ".SH DESCRIPTION",
            ".SH FILES",
            ".SH ENVIRONMENT",
            ".SH \"EXIT STATUS\"",
        ] {
            assert!(page.contains(part), "{file} lacks {part}: {page}");
        }
    }
}

/// Every command in the untagged blocks of "How do I…" must be run against a cluster by some test.
#[test]
fn every_first_year_command_is_tested() {
    let boots = [
        "long/clusters/virtual_machines.rs",
        "more/boots/deploy.rs",
        "long/operations/first_year.rs",
        "long/operations/single_node.rs",
        "more/commands/upgrade.rs",
    ]
    .map(|file| committed(&format!("tests/{file}")))
    .concat();
    let commands = first_year::commands();
    assert!(commands.len() >= 10, "{commands:?}");
    for command in commands {
        let typed = format!("command(\"{command}\")");
        // Tests that run nodes without VMs leave the recipe name implicit.
        let words = command.replacen(" vm-3node", "", 1);
        let short = words.replacen("imgbuild ", "imgbuild(\"", 1) + "\")";
        assert!(
            boots.contains(&typed) || boots.contains(&short),
            "no test runs {command}"
        );
    }
}

/// Collects the module paths of all tests under `dir`.
fn tests_below(dir: &Path, path: &str, into: &mut BTreeSet<String>) {
    for entry in fs_err::read_dir(dir).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        if entry.file_type().unwrap().is_dir() {
            tests_below(&entry.path(), &format!("{path}{name}::"), into);
            continue;
        }
        let module = name.strip_suffix(".rs").unwrap();
        let text = fs_err::read_to_string(entry.path()).unwrap();
        for test in text.split("#[test]\n").skip(1) {
            let (_, function) = test.split_once("fn ").unwrap();
            let (function, _) = function.split_once('(').unwrap();
            into.insert(format!("{path}{module}::{function}"));
        }
    }
}

/// Every new boot test must document what it proves.
#[test]
fn contributor_docs_list_every_boot_test() {
    let mut tests = BTreeSet::new();
    for dir in ["tests/boots", "tests/more/boots"] {
        tests_below(&repository().join(dir), "", &mut tests);
    }
    let page = committed("docs/contributing/tests.md");
    let rows = section(&page, "What each boot proves");
    let named: BTreeSet<String> = rows
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split('`').next())
        .map(str::to_owned)
        .collect();
    assert!(tests.len() > 10, "{tests:?}");
    assert_eq!(named, tests);
}
