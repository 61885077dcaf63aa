//! Runs every shell block in the docs. A block can opt out by giving a reason after its language
//! tag (docs/contributing/style.md).

use crate::support::fixtures::inputs::{files_below, reference, small_copy};
use crate::support::nodes::first_year;
use crate::support::{imgbuild, must, repository, scratch, shared_store, tool};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A block of shell commands.
#[derive(Debug)]
struct Block {
    /// The file and line where the block starts.
    place: String,
    why_not: Option<String>,
    script: String,
}

/// The page that defines the opt-out reasons.
const STYLE: &str = "docs/contributing/style.md";
/// Prefix of a reason that points to tests that run the same commands.
const TESTS: &str = "tests/";

fn blocks(file: &Path, into: &mut Vec<Block>) {
    let text = fs_err::read_to_string(repository().join(file)).unwrap();
    let mut lines = text.lines().enumerate();
    while let Some((at, line)) = lines.next() {
        let Some(fence) = line.strip_prefix("```") else {
            continue;
        };
        let script: String = lines
            .by_ref()
            .take_while(|(_, line)| *line != "```")
            .flat_map(|(_, line)| [line, "\n"])
            .collect();
        let (language, word) = fence.split_once(' ').unwrap_or((fence, ""));
        let place = format!("{}:{}", file.display(), at + 1);
        let others = [
            "",
            "jinja",
            "json",
            "powershell",
            "ruby",
            "text",
            "toml",
            "yaml",
        ];
        if language != "sh" {
            assert!(
                others.contains(&language),
                "{place}: {language:?} is called `sh`"
            );
            continue;
        }
        into.push(Block {
            place,
            why_not: (!word.is_empty()).then(|| word.to_owned()),
            script,
        });
    }
}

/// Returns all shell blocks except the untagged ones of "How do I…", which are tested on booted
/// clusters.
fn documented() -> Vec<Block> {
    let mut files = vec![PathBuf::from("README.md")];
    for file in files_below(&repository().join("docs")) {
        let file = file.strip_prefix(repository()).unwrap().to_owned();
        if file.extension().is_some_and(|end| end == "md") {
            files.push(file);
        }
    }
    let mut all = Vec::new();
    files.iter().for_each(|file| blocks(file, &mut all));
    all.retain(|block| block.why_not.is_some() || !block.place.starts_with(first_year::PAGE));
    assert!(all.len() > 30, "only {} blocks", all.len());
    all
}

/// Returns the identifying word of each command: the subcommand for imgbuild, and the program name
/// otherwise.
fn commands(script: &str) -> impl Iterator<Item = &str> {
    script
        .lines()
        .filter(|line| !line.starts_with([' ', '#']))
        .filter_map(|line| {
            let mut words = line.split_whitespace().filter(|word| *word != "sudo");
            match words.next()? {
                "imgbuild" => words.next(),
                // These only set variables.
                "." | "export" => None,
                program => Some(program),
            }
        })
}

/// Each reason must be documented, or point to tests that run the same commands.
#[test]
fn skipped_blocks_have_a_valid_reason() {
    let style = fs_err::read_to_string(repository().join(STYLE)).unwrap();
    let reasons: BTreeSet<&str> = style
        .lines()
        .filter_map(|line| line.strip_prefix("| `"))
        .filter_map(|row| row.split('`').next())
        .collect();
    assert!(reasons.contains("asks"), "{reasons:?}");
    for block in documented() {
        let (place, Some(word)) = (&block.place, &block.why_not) else {
            continue;
        };
        if !word.starts_with(TESTS) {
            assert!(reasons.contains(&**word), "{place}: {STYLE} lacks {word:?}");
            continue;
        }
        let path = repository().join(word);
        assert!(path.exists(), "{place}: there is no {word}");
        let files = if path.is_dir() {
            files_below(&path)
        } else {
            vec![path]
        };
        let tests: String = files
            .iter()
            .map(|file| fs_err::read_to_string(file).unwrap())
            .collect();
        // Such a test takes the block itself.
        let mut phrases =
            (tests.split("find_block(").skip(1)).filter_map(|call| call.split('"').nth(1));
        let is_quoted = phrases.any(|phrase| block.script.contains(phrase));
        if is_quoted || place.starts_with("README.md") && tests.contains("find_block(README") {
            continue;
        }
        let words: BTreeSet<&str> = tests
            .split(|c: char| !c.is_alphanumeric() && !"-.".contains(c))
            .collect();
        for command in commands(&block.script) {
            assert!(words.contains(command), "{place}: {word} runs no {command}");
        }
    }
}

#[test]
fn documented_commands_work() {
    // Populate the shared store.
    reference();
    let mut typed = 0;
    for block in documented() {
        if block.why_not.is_some() {
            continue;
        }
        let dir = scratch();
        small_copy(&dir.path().join("recipes"), "vm-3node");
        let key = dir.path().join(".ssh/id_ed25519");
        fs_err::create_dir(key.parent().unwrap()).unwrap();
        tool(
            "ssh-keygen",
            &["-q", "-t", "ed25519", "-N", "", "-f", key.to_str().unwrap()],
        );
        let like = imgbuild();
        let programs = Path::new(like.get_program()).parent().unwrap();
        let path = std::env::var("PATH").unwrap();
        eprintln!("{}:\n{}", block.place, block.script);
        must(
            Command::new("bash")
                .args(["-euo", "pipefail", "-c", &block.script])
                .current_dir(dir.path())
                .env("HOME", dir.path())
                .env("IMGBUILD_STORE", shared_store())
                .env("PATH", format!("{}:{path}", programs.display())),
        );
        typed += 1;
    }
    assert!(typed > 7, "only {typed} blocks are typed");
}
