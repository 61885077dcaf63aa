//! Reads the files and directories that a recipe refers to, each once.

use super::{Project, ProjectError, source_tree};
use imgbuild_base::{AnyError, Failure, NodeName, TreePath};
use imgbuild_cluster::RecipeFiles;
use imgbuild_recipe::resolved::{ContentSource, FileContent, Node};
use imgbuild_recipe::values::SourcePath;
use imgbuild_recipe::{NodeFileError, RecipeOrigin};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const MISSING_HINT: &str = "create it, or correct the path, which is relative to the recipe";

/// The sources that could be read, and the errors of the others.
pub(crate) struct ReadSources {
    pub(crate) files: RecipeFiles,
    pub(crate) errors: Vec<ProjectError>,
}

impl ReadSources {
    pub(crate) fn into_result(self) -> Result<RecipeFiles, ProjectError> {
        self.errors.into_iter().next().map_or(Ok(self.files), Err)
    }
}

impl Project {
    /// Reads the local files referenced by the recipe, and checks its templates.
    pub fn sources(&self) -> Result<RecipeFiles, ProjectError> {
        let sources = self.read_all_sources().into_result()?;
        let error = sources.find_template_errors(&self.recipe).next();
        error.map_or(Ok(()), |error| Err(ProjectError::Template(error)))?;
        Ok(sources)
    }

    /// Reads the local files that can be read. A half-finished edit must not stop a command that builds nothing.
    pub fn readable_sources(&self) -> RecipeFiles {
        self.read_all_sources().files
    }

    pub(crate) fn read_all_sources(&self) -> ReadSources {
        let recipe = &self.recipe;
        let uploads = recipe.snapshots.iter().filter_map(|it| it.upload.as_ref());
        let of_admin = recipe
            .admin_files
            .iter()
            .filter_map(|it| it.content.source());
        // Device tree overlays are optional here, since Debian may provide them.
        let dir = self
            .source_dir()
            .filter(|_| matches!(self.source.origin, RecipeOrigin::File(_)));
        let overlays = recipe
            .nodes
            .iter()
            .flat_map(|node| node.system.overlay_files());
        let overlays: Vec<SourcePath> = overlays
            .filter(|path| dir.is_some_and(|dir| path.resolve_in(dir).exists()))
            .collect();
        let others = uploads.map(|upload| &upload.credentials).chain(of_admin);
        let others = others.chain(recipe.snapshots.iter().flat_map(|it| &it.recipients));
        let read = self.read_sources(&recipe.nodes, others.chain(&overlays).collect());
        ReadSources {
            files: read.files.with_render_cache(),
            ..read
        }
    }

    /// Reads only the files and directories of the `[[file]]` and `[[unit]]` sections of `nodes`.
    pub(super) fn read_node_sources(&self, nodes: &[Node]) -> Result<RecipeFiles, ProjectError> {
        self.read_sources(nodes, BTreeSet::new()).into_result()
    }

    fn read_sources<'a>(
        &self,
        nodes: &'a [Node],
        mut files: BTreeSet<&'a SourcePath>,
    ) -> ReadSources {
        files.extend(nodes.iter().flat_map(|node| node.system.sources()));
        let trees = nodes.iter().flat_map(|node| node.system.trees()).collect();
        let mut failed = Vec::new();
        let files = self.read_each(files, &mut failed, |path, _| {
            source_tree::read_file(path).map(Into::into)
        });
        let trees = self.read_each(trees, &mut failed, source_tree::read);
        ReadSources {
            files: RecipeFiles::new(files).with_trees(trees),
            errors: self.locate_errors(nodes, failed),
        }
    }

    /// Calls `read` with each path and the recipe's directory.
    fn read_each<T: Default>(
        &self,
        paths: BTreeSet<&SourcePath>,
        failed: &mut Vec<ProjectError>,
        read: impl Fn(&Path, &Path) -> Result<T, AnyError>,
    ) -> BTreeMap<SourcePath, T> {
        let mut found = BTreeMap::new();
        for path in paths.into_iter().cloned() {
            if self.skipped.contains(&path.to_string()) {
                found.insert(path, T::default());
                continue;
            }
            let Some(dir) = self.source_dir() else {
                let name = self.name().to_owned();
                failed.push(ProjectError::NoDirectory { name, path });
                continue;
            };
            match read(&path.resolve_in(dir), dir) {
                Ok(content) => drop(found.insert(path, content)),
                Err(source) => failed.push(ProjectError::Source { path, source }),
            }
        }
        found
    }

    /// Underlines the missing sources in the recipe, and passes on all other errors.
    fn locate_errors(&self, nodes: &[Node], failed: Vec<ProjectError>) -> Vec<ProjectError> {
        let dir = self.source_dir().unwrap_or(Path::new(""));
        let mut missing: BTreeMap<&NodeName, (Vec<NodeFileError>, Vec<ProjectError>)> =
            BTreeMap::new();
        let mut errors = Vec::new();
        for error in failed {
            let path = match error {
                ProjectError::Source { path, .. }
                    if path.resolve_in(dir).try_exists().is_ok_and(|it| !it) =>
                {
                    path
                }
                other => {
                    errors.push(other);
                    continue;
                }
            };
            let problem = format!("{} does not exist", path.resolve_in(dir).display());
            let user = nodes
                .iter()
                .find_map(|node| Some((&node.name, find_destination(node, &path)?)));
            let source = Failure::Recipe.error(problem.clone()).hint(MISSING_HINT);
            let plain = ProjectError::Source { path, source };
            let Some((node, path)) = user else {
                errors.push(plain);
                continue;
            };
            let (mistakes, fallback) = missing.entry(node).or_default();
            let instead = MISSING_HINT.to_owned();
            mistakes.push(NodeFileError {
                path,
                problem,
                instead,
            });
            fallback.push(plain);
        }
        for (node, (mistakes, fallback)) in missing {
            match self.locate_node_errors(node, &mistakes) {
                Some(underlined) => errors.push(ProjectError::Mistakes(underlined)),
                None => errors.extend(fallback),
            }
        }
        errors
    }
}

/// Returns the path on `node` that is made from `source`.
fn find_destination(node: &Node, source: &SourcePath) -> Option<TreePath> {
    let is_it =
        |content: Option<&ContentSource>| content.and_then(ContentSource::source) == Some(source);
    let file = node.system.files.iter().find(|file| {
        is_it(file.content.data())
            || matches!(&file.content, FileContent::Tree(tree) if tree == source)
    });
    let mut units = node.system.units.iter().filter_map(|unit| unit.file());
    let unit = || units.find_map(|(path, content)| is_it(Some(content)).then_some(path));
    file.map(|file| file.path.clone()).or_else(unit)
}
