//! Compares the recipe's files and units with its private inputs.

use super::inputs::{PrivateInputs, has_cluster_secret};
use crate::project::Project;
use imgbuild_base::{AnyError, Events, Failure, Kind, TreePath};
use imgbuild_cluster::{ContentResolver, FileEntry, RecipeFiles, Scope};
use imgbuild_recipe::resolved::{ContentSource, FileContent, Node, UserFile};
use imgbuild_recipe::{NodeFileError, UNRENDERED_SECRET_HELP, find_secret_tag};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Directories of units, and of the files from which podman generates units.
const UNIT_DIRS: [&str; 3] = ["/systemd/system/", "/systemd/user/", "/containers/systemd/"];
const UNIT_EXTENSIONS: [&str; 13] = [
    "build",
    "container",
    "image",
    "kube",
    "mount",
    "network",
    "path",
    "pod",
    "service",
    "socket",
    "swap",
    "timer",
    "volume",
];

const NETWORK_DIR: &str = "etc/systemd/network";
const NETWORK_ACCOUNT: &str = "systemd-network";

/// A regular file that the recipe puts on a node.
struct NodeFile<'a> {
    node: &'a Node,
    /// `None` for a `[[unit]]`.
    section: Option<&'a UserFile>,
    entry: FileEntry,
    /// The file or template next to the recipe.
    source: Option<PathBuf>,
    /// Whether it is a copy of that file.
    is_copied: bool,
}

impl NodeFile<'_> {
    fn content(&self) -> &[u8] {
        match &self.entry.kind {
            Kind::File(body) => body.bytes(),
            _ => &[],
        }
    }

    fn private_input<'p>(&self, private: &'p PrivateInputs) -> Option<&'p str> {
        private.find(self.source.as_deref(), self.content())
    }

    fn error(&self, project: &Project, problem: &str, instead: &str) -> AnyError {
        let path = self.entry.path.absolute();
        let from = self.source.as_ref();
        let from = from.map(|source| format!(" (from {})", source.display()));
        let found = [NodeFileError {
            path: self.entry.path.clone(),
            problem: format!("{path}{} {problem}", from.unwrap_or_default()),
            instead: instead.to_owned(),
        }];
        match project.locate_node_errors(&self.node.name, &found) {
            Some(mistakes) => mistakes.into(),
            None => (Failure::Recipe.error(found[0].problem.clone())).hint(instead.to_owned()),
        }
    }

    fn is_unit(&self) -> bool {
        let path = self.entry.path.absolute();
        let (dir, name) = path.rsplit_once('/').unwrap_or_default();
        let is_drop_in = dir.ends_with(".d") && name.ends_with(".conf");
        let extension = name.rsplit('.').next().unwrap_or_default();
        self.section.is_none()
            || UNIT_DIRS.iter().any(|dir| path.contains(dir))
                && (is_drop_in || UNIT_EXTENSIONS.contains(&extension))
    }

    /// Whether networkd, which does not run as root, would be unable to open its own file.
    fn is_closed_to_networkd(&self) -> bool {
        let FileEntry { path, mode, .. } = &self.entry;
        let is_open = |file: &UserFile| {
            mode.is_public()
                || file.user_or_root() == NETWORK_ACCOUNT
                || file.group_or_root() == NETWORK_ACCOUNT && mode.bits() & 0o040 != 0
        };
        // udev reads the .link files, as root.
        path.is_within(NETWORK_DIR)
            && !path.as_str().contains(".link")
            && !self.section.is_some_and(is_open)
    }

    fn find_secret<'p>(&self, private: &'p PrivateInputs) -> Option<&'p str> {
        if self.entry.uses_secrets {
            Some("a secret")
        } else {
            self.private_input(private)
        }
    }

    fn find_hazard(&self, project: &Project, private: &PrivateInputs) -> Option<AnyError> {
        if let Some(secret) = self.is_unit().then(|| self.find_secret(private)).flatten() {
            return Some(self.error(
                project,
                &format!("contains {secret}, but systemd shows the settings of units to every user of the node"),
                "move it to a [[file]], and load it with EnvironmentFile= or LoadCredential=",
            ));
        }
        // The file may be a template for a different program, which has its own secrets.
        let name = self
            .is_copied
            .then(|| find_secret_tag(std::str::from_utf8(self.content()).ok()?))??;
        let mut secrets = project.recipe.secrets.iter();
        secrets.find(|secret| secret.name.as_str().replace('-', "_") == name.replace('-', "_"))?;
        let problem = format!("is copied verbatim, so a Jinja tag would stand for `secret.{name}`");
        Some(self.error(project, &problem, UNRENDERED_SECRET_HELP))
    }

    fn warning(&self, private: &PrivateInputs) -> Option<String> {
        let FileEntry { path, mode, .. } = &self.entry;
        let shown = path.absolute();
        let for_networkd = format!("set `mode = \"0640\"` and `group = \"{NETWORK_ACCOUNT}\"`");
        let has_key = self.entry.has_private_key.then_some("a private key");
        let secret = self.find_secret(private).or(has_key);
        if self.is_closed_to_networkd() {
            return Some(format!(
                "systemd-networkd cannot read {shown}: {for_networkd} in its [[file]]"
            ));
        }
        let secret = secret.filter(|_| mode.is_public() && !self.is_unit())?;
        let instead = if path.is_within(NETWORK_DIR) {
            for_networkd
        } else {
            let [own, group] = [0o700, 0o750].map(|allowed| mode.bits() & allowed);
            format!(
                "set `mode = \"{own:04o}\"` and `user`, or `mode = \"{group:04o}\"` and `group`"
            )
        };
        Some(format!(
            "every user of the node can read {shown}, which contains {secret}: {instead} in its \
             [[file]]"
        ))
    }
}

/// Refuses public files and units that contain a private input.
pub(crate) fn check_public_files(
    project: &Project,
    sources: &RecipeFiles,
    private: &PrivateInputs,
) -> Result<(), AnyError> {
    for_each_file(project, sources, true, |file| {
        let Some(input) = file.private_input(private) else {
            return Ok(());
        };
        Err(file.error(
            project,
            &format!("is public, but contains {input}"),
            "move it out of the public files; if it was ever released or cached, replace it",
        ))
    })
}

/// Refuses a cluster's secret in the files of node layers, and warns of secrets that every user of
/// a node could read.
pub(crate) fn check_private_files(
    project: &Project,
    sources: &RecipeFiles,
    events: &Events,
) -> Result<(), AnyError> {
    let private = PrivateInputs::of(project);
    for_each_file(project, sources, false, |file| {
        if has_cluster_secret(file.content()) {
            return Err(file.error(
                project,
                "contains the secret of a cluster, from which all of its keys are derived",
                "move it out of the recipe's files; if the node really needs it, make it the \
                 `source` of a [[secret]]",
            ));
        }
        if let Some(warning) = file.warning(&private) {
            events.warn_once(warning);
        }
        Ok(())
    })
}

/// Returns the [hazards](crate::project::hazards) in the files of node layers.
pub(crate) fn find_exposed_secrets(project: &Project, sources: &RecipeFiles) -> Vec<AnyError> {
    let private = PrivateInputs::of(project);
    let mut found = BTreeMap::new();
    // The visit cannot fail.
    let _ = for_each_file(project, sources, false, |file| {
        if !found.contains_key(&file.entry.path) {
            found.extend(
                file.find_hazard(project, &private)
                    .map(|error| (file.entry.path.clone(), error)),
            );
        }
        Ok(())
    });
    found.into_values().collect()
}

/// Visits the files of either the public or the other sections. Skips those that cannot be
/// rendered, since composing the layer reports them.
fn for_each_file(
    project: &Project,
    sources: &RecipeFiles,
    public: bool,
    mut visit: impl FnMut(&NodeFile<'_>) -> Result<(), AnyError>,
) -> Result<(), AnyError> {
    let recipe = &project.recipe;
    let dir = project.source_dir().unwrap_or(Path::new(""));
    let mut seen: BTreeMap<&TreePath, Vec<&UserFile>> = BTreeMap::new();
    for node in &recipe.nodes {
        let scope = if public {
            Scope::Public
        } else {
            Scope::Node(node)
        };
        let contents = ContentResolver::masked(sources, recipe, scope);
        for file in node.system.files.iter().filter(|it| it.public == public) {
            // Only templates differ between nodes, and the others may be large.
            let seen = seen.entry(&file.path).or_default();
            if !seen.contains(&file) {
                seen.push(file);
            } else if !matches!(file.content.data(), Some(ContentSource::Template(_))) {
                continue;
            }
            for entry in contents.entries(file).unwrap_or_default() {
                if matches!(entry.kind, Kind::File(_)) {
                    visit(&NodeFile {
                        node,
                        section: Some(file),
                        is_copied: matches!(
                            file.content.data(),
                            None | Some(ContentSource::Source(_))
                        ),
                        source: source_of(file, &entry.path, dir),
                        entry,
                    })?;
                }
            }
        }
        for unit in node.system.units.iter().filter(|it| it.public == public) {
            if let Some((path, content)) = unit.file()
                && let Ok(data) = contents.resolve(content)
            {
                let mode = data.default_mode();
                visit(&NodeFile {
                    node,
                    section: None,
                    is_copied: matches!(content, ContentSource::Source(_)),
                    source: content.source().map(|source| source.resolve_in(dir)),
                    entry: data.into_entry(path, mode),
                })?;
            }
        }
    }
    Ok(())
}

/// Returns the file below `dir` from which `file` creates `path`.
fn source_of(file: &UserFile, path: &TreePath, dir: &Path) -> Option<PathBuf> {
    match &file.content {
        FileContent::Data(content) => Some(content.source()?.resolve_in(dir)),
        FileContent::Tree(tree) => {
            let mut source = tree.resolve_in(dir);
            source.extend(path.components().skip(file.path.components().count()));
            Some(source)
        }
        FileContent::Link(_) | FileContent::Removed => None,
    }
}
