//! Tests that the program accepts every command line in the documentation.
#![cfg(test)]

use super::args::grammar;
use super::shorthand::expand_shorthand;
use clap::error::ErrorKind;
use std::path::{Path, PathBuf};

/// A command line found in a document.
#[derive(Debug)]
struct DocumentedCommand {
    file: PathBuf,
    words: Vec<String>,
    /// Whether it appears in prose, where required arguments may be omitted.
    in_a_sentence: bool,
}

fn repository_root() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).unwrap().to_owned()
}

/// Returns the README, the changelog and the handwritten files under docs/.
fn list_documents() -> Vec<PathBuf> {
    let root = repository_root();
    let mut files = vec![root.join("README.md"), root.join("CHANGELOG.md")];
    for dir in ["docs", "docs/contributing", "docs/examples"] {
        for entry in fs_err::read_dir(root.join(dir)).unwrap() {
            let path = entry.unwrap().path();
            if path.is_file() {
                files.push(path);
            }
        }
    }
    files.sort();
    files
}

/// Substitutes a real value for each placeholder whose format is validated.
fn fill_placeholders(word: &str) -> &str {
    match word {
        "SHELL" => "bash",
        "DAYS" => "90",
        "COMMAND" => "build",
        "VERSION" => "3.6.16",
        word => word,
    }
}

/// Replaces each `${{ … }}` in a workflow line with a number, as a stand-in for GitHub's expansion.
fn without_expressions(line: &str) -> String {
    let mut pieces = line.split("${{");
    let mut whole = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        whole.push('1');
        whole.push_str(piece.split_once("}}").map_or("", |(_, rest)| rest));
    }
    whole
}

/// Splits a shell line into words, stopping where the first command ends.
fn split_words(line: &str) -> Vec<String> {
    let line = without_expressions(line);
    let line = line.replace("$(RECIPE)", "RECIPE").replace("<(", "< ");
    let end = |word: &&str| !["#", "|", "&&", ";", ">", "<", "\\", "&"].contains(word);
    line.split_whitespace()
        .take_while(end)
        .map(|word| word.trim_matches(['"', '\'', ',']))
        .map(|word| fill_placeholders(word.trim_end_matches([';', ')'])).to_owned())
        .collect()
}

/// Returns the words of an imgbuild command, stripped of any prompt, make or YAML prefix, or make
/// variable.
fn parse_command(line: &str) -> Option<Vec<String>> {
    let mut rest = line.trim();
    for mark in ["$ ", "@", "- ", "run: "] {
        rest = rest.trim_prefix(mark);
    }
    let rest = rest.replace("$(IMGBUILD)", "imgbuild");
    let (program, _) = rest.split_once(' ')?;
    (program == "imgbuild").then(|| split_words(&rest))
}

fn documented_commands(file: &Path) -> Vec<DocumentedCommand> {
    let text = fs_err::read_to_string(file).unwrap();
    let markdown = file.extension().is_some_and(|end| end == "md");
    let mut found = Vec::new();
    let mut in_block = !markdown;
    for line in text.lines() {
        if markdown && line.starts_with("```") {
            in_block = !in_block;
            continue;
        }
        let candidates: Vec<&str> = if in_block {
            vec![line]
        } else {
            line.split('`').skip(1).step_by(2).collect()
        };
        found.extend(
            candidates
                .into_iter()
                .filter_map(parse_command)
                .map(|words| DocumentedCommand {
                    file: file.to_owned(),
                    words,
                    in_a_sentence: !in_block,
                }),
        );
    }
    found
}

/// Returns an error message if the program rejects the command.
fn find_usage_error(grammar: &mut clap::Command, shown: &DocumentedCommand) -> Option<String> {
    grammar.build();
    let words = shown.words.iter().map(Into::into).collect();
    let without_recipes = tempfile::tempdir().unwrap();
    let words = expand_shorthand(grammar, words, without_recipes.path());
    let error = grammar.try_get_matches_from_mut(words).err()?;
    let named_only = [
        ErrorKind::MissingRequiredArgument,
        ErrorKind::MissingSubcommand,
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand,
        ErrorKind::TooFewValues,
        ErrorKind::InvalidValue,
    ];
    let fine = matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
    ) || shown.in_a_sentence && named_only.contains(&error.kind());
    (!fine).then(|| {
        format!(
            "{}: {:?}: {error}",
            shown.file.display(),
            shown.words.join(" ")
        )
    })
}

#[test]
fn documented_command_lines_parse() {
    let all: Vec<DocumentedCommand> = list_documents()
        .iter()
        .flat_map(|file| documented_commands(file))
        .collect();
    for file in ["README.md", "recipes.md", "release.yml", "Makefile"] {
        let count = all.iter().filter(|it| it.file.ends_with(file)).count();
        assert!(count >= 4, "only {count} command lines found in {file}");
    }
    let mut grammar = grammar();
    let wrong: Vec<String> = all
        .iter()
        .filter_map(|line| find_usage_error(&mut grammar, line))
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn detects_invalid_command_lines() {
    for (line, in_a_sentence) in [
        ("imgbuild bulid x", true),
        ("imgbuild build x --chek", true),
        ("$ imgbuild build", false),
        ("\t$(IMGBUILD) lock x --old", false),
        (
            "run: imgbuild fleet build x --part ${{ matrix.part }}",
            false,
        ),
    ] {
        let shown = DocumentedCommand {
            file: PathBuf::new(),
            words: parse_command(line).unwrap(),
            in_a_sentence,
        };
        assert!(find_usage_error(&mut grammar(), &shown).is_some(), "{line}");
    }
}
