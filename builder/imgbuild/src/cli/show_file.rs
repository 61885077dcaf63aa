//! `show --file`: prints one of the recipe's files as a node gets it, with secrets masked.

use super::request::load_project;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::explain::ShownFile;
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, Failure, Kind, TreePath};
use imgbuild_cluster::{ContentResolver, FileEntry, RecipeFiles, Scope};
use imgbuild_recipe::resolved::{ContentSource, Node, UnitChange};
use imgbuild_recipe::values::FileMode;
use imgbuild_recipe::{Recipe, closest_match};

const UNITS: &str = "/etc/systemd/system";

pub(super) fn show(terminal: &Terminal, name: &str, path: &str, nodes: &[String]) -> Result<()> {
    let project = load_project(terminal, name)?;
    let (recipe, sources) = (&project.recipe, project.sources()?);
    let shown = match (path.strip_prefix("admin/"), nodes) {
        (Some(inner), _) => show_admin_file(recipe, &sources, inner)?,
        (None, []) => show_on_any_node(recipe, &sources, path)?,
        (None, [name]) => {
            let node = recipe.nodes.iter().find(|node| node.name.as_str() == name);
            let node = node.ok_or_else(|| {
                let error = Failure::Usage.error(format!("the recipe has no node {name:?}"));
                error.hint(format!("the nodes are {}", node_names(recipe)))
            })?;
            show_on_node(recipe, &sources, node, path)?
                .ok_or_else(|| not_found_error(name, path, &file_paths(node)))?
        }
        (None, _) => {
            let error = Failure::Usage.error("--file prints the file of a single node");
            return Err(error.hint("pass --node only once"));
        }
    };
    terminal.print_result(&shown.text);
    terminal.print_json(&Message::File(shown));
    Ok(())
}

fn node_names(recipe: &Recipe) -> String {
    let names: Vec<&str> = recipe.nodes.iter().map(|node| node.name.as_str()).collect();
    names.join(", ")
}

fn not_found_error(owner: &str, path: &str, known: &[String]) -> AnyError {
    let hint = match closest_match(path, known.iter().map(String::as_str)) {
        Some(near) => format!("did you mean {near}?"),
        None if known.is_empty() => {
            "--file prints only the recipe's own files and units".to_owned()
        }
        None => format!("its files are {}", known.join(", ")),
    };
    let error = Failure::Usage.error(format!("{owner} has no file {path} in the recipe"));
    error.hint(hint)
}

fn show_admin_file(recipe: &Recipe, sources: &RecipeFiles, inner: &str) -> Result<ShownFile> {
    let path = format!("admin/{inner}");
    let files = &recipe.admin_files;
    let Some(file) = files.iter().find(|file| file.path.as_str() == inner) else {
        let known: Vec<_> = (files.iter())
            .map(|file| format!("admin/{}", file.path))
            .collect();
        return Err(not_found_error("the admin bundle", &path, &known));
    };
    let data = ContentResolver::masked(sources, recipe, Scope::Admin).resolve(&file.content)?;
    Ok(ShownFile {
        text: displayable_text(&path, &data.bytes, Some(&file.content), FileMode::PRIVATE)?,
        path,
        node: None,
        mode: FileMode::PRIVATE.to_string(),
    })
}

/// Returns the file if it is the same on all nodes that have it.
fn show_on_any_node(recipe: &Recipe, sources: &RecipeFiles, path: &str) -> Result<ShownFile> {
    let mut found = Vec::new();
    for node in &recipe.nodes {
        found.extend(show_on_node(recipe, sources, node, path)?);
    }
    let mut found = found.into_iter();
    let Some(first) = found.next() else {
        let mut known: Vec<String> = recipe.nodes.iter().flat_map(file_paths).collect();
        known.sort();
        known.dedup();
        return Err(not_found_error("its nodes", path, &known));
    };
    if found.any(|other| other.text != first.text) {
        let error = Failure::Usage.error(format!("{path} differs between nodes"));
        return Err(error.hint(format!("pass --node with one of {}", node_names(recipe))));
    }
    Ok(first)
}

/// Returns the path and the content of a section that writes a unit or a drop-in.
fn unit_file(unit: &UnitChange) -> Option<(String, &ContentSource)> {
    let (path, content) = unit.file()?;
    Some((path.absolute(), content))
}

fn file_paths(node: &Node) -> Vec<String> {
    let files = node.system.files.iter().map(|file| file.path.absolute());
    let units = node.system.units.iter().filter_map(unit_file);
    files.chain(units.map(|(path, _)| path)).collect()
}

fn show_on_node(
    recipe: &Recipe,
    sources: &RecipeFiles,
    node: &Node,
    path: &str,
) -> Result<Option<ShownFile>> {
    let contents = ContentResolver::masked(sources, recipe, Scope::Node(node));
    let shown = |path: String, mode: FileMode, text: String| {
        Some(ShownFile {
            path,
            node: Some(node.name.to_string()),
            mode: mode.to_string(),
            text,
        })
    };
    let by_name = format!("{UNITS}/{path}");
    let mut units = node.system.units.iter().filter_map(unit_file);
    if let Some((path, content)) = units.find(|(own, _)| own == path || *own == by_name) {
        let data = contents.resolve(content)?;
        let mode = data.default_mode();
        let text = displayable_text(&path, &data.bytes, Some(content), mode)?;
        return Ok(shown(path, mode, text));
    }
    let Ok(path) = TreePath::new(path) else {
        return Ok(None);
    };
    for file in node.system.files.iter().filter(|file| file.covers(&path)) {
        let entries = contents.entries(file)?;
        let Some(entry) = entries.iter().find(|entry| entry.path == path) else {
            continue;
        };
        let text = match &entry.kind {
            Kind::File(body) => displayable_text(
                &path.absolute(),
                body.bytes(),
                file.content.data(),
                entry.mode,
            )?,
            Kind::Symlink(target) => format!("-> {target}\n"),
            Kind::CharDevice { .. } => "(removed)\n".to_owned(),
            Kind::Directory => {
                let inside = (entries.iter()).filter(|entry| entry.path.is_within(path.as_str()));
                inside.map(listing_line).collect()
            }
        };
        return Ok(shown(path.absolute(), entry.mode, text));
    }
    Ok(None)
}

fn listing_line(entry: &FileEntry) -> String {
    match &entry.kind {
        Kind::Symlink(target) => format!("link /{} -> {target}\n", entry.path),
        Kind::Directory => format!("{} /{}/\n", entry.mode, entry.path),
        Kind::File(_) | Kind::CharDevice { .. } => format!("{} /{}\n", entry.mode, entry.path),
    }
}

/// Returns a file's text. Only templates mark their secrets, so other private files are hidden
/// entirely.
fn displayable_text(
    path: &str,
    bytes: &[u8],
    content: Option<&ContentSource>,
    mode: FileMode,
) -> Result<String> {
    let is_template = matches!(content, Some(ContentSource::Template(_)));
    match std::str::from_utf8(bytes) {
        _ if !is_template && !mode.is_public() => Ok("<hidden>\n".to_owned()),
        Ok(text) if text.contains("PRIVATE KEY-----") => Ok("<hidden>\n".to_owned()),
        Ok(text) => Ok(text.to_owned()),
        Err(_) => Err(Failure::Usage.error(format!("{path} is not text"))),
    }
}
