//! `show --file`: prints a file as a node gets it, with secrets masked.

use super::args::GlobalArgs;
use super::cache;
use super::request::load_project;
use crate::failure::Result;
use crate::messages::Message;
use crate::messages::explain::ShownFile;
use crate::terminal::Terminal;
use imgbuild_base::{AnyError, Failure, Kind, TreePath};
use imgbuild_cluster::{ContentResolver, FileEntry, RecipeFiles, Scope};
use imgbuild_engine::images::layer_contents::read_files;
use imgbuild_engine::images::layout::LayerFile;
use imgbuild_engine::preview::{HIDDEN, PreviewOptions, PreviewRequest, list_unreadable};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::node_index;
use imgbuild_recipe::resolved::{ContentSource, Node, UnitChange};
use imgbuild_recipe::values::FileMode;
use imgbuild_recipe::{Recipe, closest_match};
use std::collections::BTreeSet;

const UNITS: &str = "/etc/systemd/system";
const UNIT_DIRECTORIES: [&str; 2] = [UNITS, "/usr/lib/systemd/system"];
/// On Debian, these are links into /usr.
const MERGED_DIRECTORIES: [&str; 4] = ["/bin/", "/lib/", "/lib64/", "/sbin/"];

pub(super) fn show(
    terminal: &Terminal,
    global: &GlobalArgs,
    name: &str,
    path: &str,
    nodes: &[String],
) -> Result<()> {
    let project = load_project(terminal, name)?;
    let (recipe, sources) = (&project.recipe.clone().masked(), project.sources()?);
    let sources = sources.with_render_cache();
    let shown = if let Some(inner) = path.strip_prefix("admin/") {
        show_admin_file(recipe, &sources, inner)?
    } else {
        let nodes = select_nodes(recipe, nodes)?;
        let own = nodes
            .iter()
            .map(|node| show_on_node(recipe, &sources, node, path));
        let mut found: Vec<ShownFile> = own.filter_map(Result::transpose).collect::<Result<_>>()?;
        if found.is_empty() {
            found = show_built(terminal, global, project, &nodes, path)?;
        }
        if found.iter().any(|other| other.text != found[0].text) {
            let error = Failure::Usage.error(format!("{path} differs between nodes"));
            return Err(error.hint(format!("pass --node with one of {}", node_names(recipe))));
        }
        found.swap_remove(0)
    };
    terminal.print_result(&shown.text);
    terminal.print_json(&Message::File(shown));
    Ok(())
}

fn select_nodes<'r>(recipe: &'r Recipe, names: &[String]) -> Result<Vec<&'r Node>> {
    match names {
        [] => Ok(recipe.nodes.iter().collect()),
        [name] => {
            let index =
                node_index(recipe, name).map_err(|error| error.as_failure(Failure::Usage))?;
            Ok(vec![&recipe.nodes[index]])
        }
        _ => {
            let error = Failure::Usage.error("--file prints the file of a single node");
            Err(error.hint("pass --node only once"))
        }
    }
}

/// Returns a file that imgbuild or a package provides, for each of the nodes that has it, and at least
/// one. This needs the shared layers.
fn show_built(
    terminal: &Terminal,
    global: &GlobalArgs,
    project: Project,
    nodes: &[&Node],
    path: &str,
) -> Result<Vec<ShownFile>> {
    let state = project.into();
    let options = PreviewOptions {
        skipped: &list_unreadable(&state),
        other_keys: None,
        resources: &cache::resource_options(terminal, global)?,
        events: &terminal.events(),
    };
    let request = PreviewRequest::new(state, options)?;
    let preview = request.realise()?;
    let as_unit = UNIT_DIRECTORIES.map(|dir| format!("{dir}/{path}"));
    let below_usr = MERGED_DIRECTORIES
        .iter()
        .filter(|dir| path.starts_with(*dir))
        .map(|_| format!("/usr{path}"));
    let others = Vec::from_iter(below_usr.chain(as_unit));
    let paths = [path].into_iter().chain(others.iter().map(String::as_str));
    let paths: Vec<TreePath> = paths.filter_map(|path| TreePath::new(path).ok()).collect();
    let (mut found, mut known) = (Vec::new(), BTreeSet::new());
    for node in nodes {
        let masked = preview.masked_layer(node)?;
        known.extend(masked.paths().map(TreePath::absolute));
        let shared = preview.shared_disk(node)?.content()?;
        let find_own =
            |path: &TreePath| Some((path.clone(), masked.find(path)?.clone(), masked.text(path)));
        let find_shared = |layer: &LayerFile| {
            let tree = read_files(layer.body.bytes(), |path| paths.contains(path))?;
            let (path, entry) = paths
                .iter()
                .find_map(|path| Some((path, tree.get(path)?)))?;
            Some((path.clone(), entry.clone(), masked.shared_text(entry, true)))
        };
        let file = (paths.iter().find_map(find_own))
            .or_else(|| shared.layers.iter().rev().find_map(find_shared));
        found.extend(file.map(|(path, entry, text)| ShownFile {
            text: match entry.kind {
                Kind::File(_) => text.unwrap_or_else(|| format!("{HIDDEN}\n")),
                Kind::Symlink(target) => format!("-> {target}\n"),
                other => format!("({})\n", other.describe()),
            },
            path: path.absolute(),
            node: Some(node.name.to_string()),
            mode: format!("{:04o}", entry.meta.mode),
        }));
    }
    if found.is_empty() {
        let owner = if let [node] = nodes {
            node.name.as_str()
        } else {
            "the cluster"
        };
        return Err(not_found_error(owner, path, &Vec::from_iter(known)));
    }
    Ok(found)
}

fn node_names(recipe: &Recipe) -> String {
    let names: Vec<&str> = recipe.nodes.iter().map(|node| node.name.as_str()).collect();
    names.join(", ")
}

fn not_found_error(owner: &str, path: &str, known: &[String]) -> AnyError {
    let hint = match closest_match(path, known.iter().map(String::as_str)) {
        Some(near) => format!("did you mean {near}?"),
        None => "pass a path on the node, a unit's name, or admin/PATH for one of the recipe's files there".to_owned(),
    };
    let error = Failure::Usage.error(format!("{owner} has no file {path}"));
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

/// Returns the path and the content of a section that writes a unit or a drop-in.
fn unit_file(unit: &UnitChange) -> Option<(String, &ContentSource)> {
    let (path, content) = unit.file()?;
    Some((path.absolute(), content))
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
        _ if !is_template && !mode.is_public() => Ok(format!("{HIDDEN}\n")),
        Ok(text) if text.contains("PRIVATE KEY-----") => Ok(format!("{HIDDEN}\n")),
        Ok(text) => Ok(imgbuild_base::credentials::hide(text)),
        Err(_) => Err(Failure::Usage.error(format!("{path} is not text"))),
    }
}
