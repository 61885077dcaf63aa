//! Checks the book in docs/: every page is reachable, every link resolves, and quoted text exists
//! in the source.

use super::committed;
use crate::support::{must, repository};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::process::Command;

const SUMMARY: &str = "docs/SUMMARY.md";
const OVERVIEW: &str = "docs/README.md";

/// Returns the pages of the book, excluding the table of contents.
fn pages() -> BTreeSet<PathBuf> {
    let mut files = BTreeSet::new();
    for dir in ["docs", "docs/contributing"] {
        for entry in fs_err::read_dir(repository().join(dir)).unwrap() {
            let name = entry.unwrap().file_name().into_string().unwrap();
            if name.ends_with(".md") {
                files.insert(Path::new(dir).join(name));
            }
        }
    }
    assert!(files.remove(Path::new(SUMMARY)));
    files
}

/// Returns a document's link targets as written, excluding external URLs.
fn targets(text: &str) -> impl Iterator<Item = &str> {
    text.split("](")
        .skip(1)
        .filter_map(|it| it.split(')').next())
        .filter(|target| !target.contains("://"))
}

/// Resolves a link in `from` to a path without `..` components.
fn resolved(from: &Path, path: &str) -> PathBuf {
    let mut to = from.parent().unwrap().to_owned();
    for part in Path::new(path).components() {
        match part {
            Component::ParentDir => assert!(to.pop(), "{path} leads out of the repository"),
            part => to.push(part),
        }
    }
    to
}

/// Returns the pages that a document links to, including duplicates.
fn linked(document: &str) -> Vec<PathBuf> {
    let text = committed(document);
    targets(&text)
        .map(|target| target.split('#').next().unwrap())
        .filter(|path| path.ends_with(".md"))
        .map(|path| resolved(Path::new(document), path))
        .collect()
}

#[test]
fn table_of_contents_lists_every_page_once() {
    let mut times: BTreeMap<PathBuf, usize> = BTreeMap::new();
    for page in linked(SUMMARY) {
        *times.entry(page).or_default() += 1;
    }
    let named: BTreeSet<PathBuf> = times.keys().cloned().collect();
    assert_eq!(named, pages(), "{SUMMARY} (left) names other pages");
    times.retain(|_, times| *times > 1);
    assert!(times.is_empty(), "{SUMMARY} repeats {times:?}");
}

/// A forge shows the overview as the landing page of docs/.
#[test]
fn overview_links_to_every_page() {
    let mut missing = pages();
    missing.remove(Path::new(OVERVIEW));
    for page in linked(OVERVIEW) {
        missing.remove(&page);
    }
    assert!(missing.is_empty(), "{OVERVIEW} lacks links to {missing:?}");
}

/// Returns the anchors that GitHub and mdBook generate for a document's headings.
fn fragments(text: &str) -> BTreeSet<String> {
    let mut in_block = false;
    let mut found = BTreeSet::new();
    for line in text.lines() {
        in_block ^= line.starts_with("```");
        if in_block || !line.starts_with('#') {
            continue;
        }
        let heading = line.trim_start_matches('#').trim().to_lowercase();
        found.insert(
            heading
                .chars()
                .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'))
                .map(|c| if c == ' ' { '-' } else { c })
                .collect(),
        );
    }
    found
}

#[test]
fn links_resolve_to_files_and_headings() {
    let mut followed = 0;
    let others = [
        "README.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "SECURITY.md",
        SUMMARY,
    ]
    .map(PathBuf::from);
    for from in pages().into_iter().chain(others) {
        let text = committed(from.to_str().unwrap());
        let from_the_book = from.starts_with("docs");
        for target in targets(&text) {
            let (path, fragment) = target.split_once('#').unwrap_or((target, ""));
            let to = match path {
                "" => from.clone(),
                path => resolved(&from, path),
            };
            let from = from.display();
            let file = repository().join(&to);
            assert!(file.exists(), "{from} links to {target}, which is missing");
            assert!(
                // `make book` links the sources next to the book.
                !from_the_book || to.starts_with("docs") || to.starts_with("builder"),
                "{from} links to {target}, which is not in the book: name the file instead"
            );
            if !fragment.is_empty() {
                let headings = fragments(&fs_err::read_to_string(&file).unwrap());
                let is_there = headings.contains(fragment);
                assert!(
                    is_there,
                    "{from} links to {target}, which has no such heading"
                );
            }
            followed += 1;
        }
    }
    assert!(followed > 100, "only {followed} links found");
}

/// The comment at the top of Cargo.toml defines the crate order, which the `architecture` crate
/// enforces.
#[test]
fn crate_diagram_matches_the_manifest() {
    let manifest = committed("Cargo.toml");
    let head = manifest
        .lines()
        .filter_map(|line| line.strip_prefix("#   "));
    let names = |row: &str| -> Vec<String> {
        row.split(',')
            .map(|name| name.trim().to_owned())
            .filter(|name| !name.is_empty())
            .collect()
    };
    let order: Vec<Vec<String>> = head.collect::<String>().split("─►").map(names).collect();
    assert!(order.len() > 5, "{order:?}");
    let page = committed("docs/contributing/architecture.md");
    let drawn: Vec<Vec<String>> = page
        .lines()
        .filter_map(|line| line.strip_prefix(" │ "))
        .map(|row| names(row.split("  ").next().unwrap()))
        .collect();
    assert_eq!(drawn, order);
}

/// Concatenates all Rust sources and node files, joining continuation lines.
fn sources() -> String {
    let mut all = String::new();
    let mut dirs = ["builder", "overlays"]
        .map(|dir| repository().join(dir))
        .to_vec();
    while let Some(dir) = dirs.pop() {
        for entry in fs_err::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                dirs.push(path);
            } else if let Ok(text) = fs_err::read_to_string(&path) {
                let mut lines = text.split("\\\n");
                all.push_str(lines.next().unwrap_or_default());
                lines.for_each(|line| all.push_str(line.trim_start()));
            }
        }
    }
    all
}

/// Messages name a page as `docs/PAGE.md`, and a section as `"HEADING" in docs/PAGE.md`.
#[test]
fn pages_and_headings_in_messages_exist() {
    let sources = sources();
    let mut sections = 0;
    for (at, _) in sources.match_indices(" docs/") {
        let rest = &sources[at + 1..];
        let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && !"/-.".contains(c));
        let path = rest[..end.unwrap()].trim_end_matches('.');
        if !path.ends_with(".md") {
            continue;
        }
        let page = committed(path);
        if let Some(before) = sources[..at].strip_suffix("\\\" in") {
            let (_, heading) = before.rsplit_once('"').unwrap();
            let line = format!("# {heading}\n");
            assert!(page.contains(&line), "{path} lacks {heading:?}");
            sections += 1;
        }
    }
    assert!(sections >= 3, "only {sections} sections");
}

#[test]
fn troubleshooting_page_quotes_real_messages() {
    let sources = sources();
    let page = committed("docs/troubleshooting.md");
    let quoted = page
        .lines()
        .filter_map(|line| line.strip_prefix("| "))
        .filter_map(|row| row.split(" | ").next())
        .flat_map(|cell| cell.split('`').skip(1).step_by(2));
    let mut found = 0;
    for message in quoted {
        for part in message.split('…').map(str::trim) {
            assert!(
                sources.contains(part),
                "nothing says {part:?} of {message:?}"
            );
        }
        found += 1;
    }
    assert!(found > 30, "only {found} messages");
}

#[test]
fn recording_is_up_to_date_and_has_no_host_details() {
    let cast = "docs/recording/tour.cast";
    let mut draw = Command::new("packaging/record");
    let drawn = must(draw.current_dir(repository()).args(["--draw", cast]));
    assert!(
        drawn == committed("docs/recording/tour.svg"),
        "the drawing is another one: packaging/record --draw {cast} > docs/recording/tour.svg"
    );
    let output = committed(cast);
    assert!(output.contains("built in"), "{output}");
    for private in ["://", "/home/", "/root/", "/tmp/"] {
        assert!(!output.contains(private), "{cast} has {private}");
    }
}

#[test]
fn source_paths_in_contributors_pages_exist() {
    let mut files = Command::new("git");
    let files = must(files.current_dir(repository()).arg("ls-files"));
    let (mut found, mut missing) = (0, Vec::new());
    for page in pages()
        .iter()
        .filter(|page| page.starts_with("docs/contributing"))
    {
        let text = committed(page.to_str().unwrap());
        let is_source = |span: &&str| {
            span.ends_with(".rs") && !span.contains(|c: char| c == ' ' || c.is_ascii_uppercase())
        };
        for path in text.split('`').filter(is_source) {
            // Paths may begin with a crate's name, and leave out `src`.
            let is_meant = |file: &str| {
                [file.to_owned(), file.replace("/src/", "/")]
                    .iter()
                    .any(|file| format!("/{file}").ends_with(&format!("/{path}")))
            };
            found += 1;
            missing.extend(
                (!files.lines().any(is_meant)).then(|| format!("{}: {path}", page.display())),
            );
        }
    }
    assert!(found > 50 && missing.is_empty(), "{found}: {missing:#?}");
}
