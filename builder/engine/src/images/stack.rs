//! The shared layers of a node as one tree, with the checks between them and against the node layer.

use crate::images::node_layer::{self, LowerOutlines, NodeLayerError};
use crate::project::Project;
use crate::realise::StepError;
use crate::steps::content_layer::{self, PartOrigin, PartOutline};
use imgbuild_base::{AccountIds, Entry, Events, Kind, Tree, TreePath};
use imgbuild_cluster::{ComposeNodeError, Composer, LowerLayers, SecretRendering};
use imgbuild_etcd::PROGRAMS;
use imgbuild_recipe::resolved::{ArtifactPlace, FileContent, Node};
use imgbuild_recipe::values::ArtifactName;
use imgbuild_recipe::{ArtifactProblem, NodeFileError};
use imgbuild_system::check::{Binaries, BinaryProblem, Finding};

/// The most problems that are reported for one artifact.
const MOST_PROBLEMS: usize = 5;

/// Returns the package that provides a missing file, if one is known.
pub(crate) type PackageFinder<'a> = &'a dyn Fn(&Finding) -> Option<String>;

/// The outlines of a base layer and its content layers.
#[derive(Debug)]
pub(crate) struct LayerStack {
    base: Tree,
    parts: Vec<PartOutline>,
    /// The base and the artifacts. Public files are composed with the node layer instead, so that
    /// they are checked like private ones.
    outline: Tree,
    pub(crate) below: LowerLayers,
    events: Events,
}

impl LayerStack {
    pub(crate) fn ids(&self) -> AccountIds {
        AccountIds::of(&self.base)
    }

    pub(crate) fn new(
        base: Tree,
        parts: Vec<PartOutline>,
        events: &Events,
    ) -> Result<Self, StepError> {
        let mut outline = base.clone();
        for part in parts
            .iter()
            .filter(|part| part.origin != PartOrigin::PublicFiles)
        {
            content_layer::add_files(&mut outline, &part.tree, &base);
        }
        Ok(Self {
            below: LowerLayers::new(outline.clone())?,
            base,
            parts,
            outline,
            events: events.clone(),
        })
    }

    /// Checks the content layers of `node` against each other and the base. They must work without
    /// the node layer, because automatic updates do not change it.
    pub(crate) fn check(
        &self,
        project: &Project,
        node: &Node,
        find_package: PackageFinder<'_>,
    ) -> Result<(), StepError> {
        if self.parts.is_empty() {
            return Ok(());
        }
        let mut whole = self.outline.clone();
        for part in &self.parts {
            content_layer::add_files(&mut whole, &part.tree, &self.base);
        }
        let arch = node.machine().arch;
        let mut mistakes = Vec::new();
        for (index, part) in self.parts.iter().enumerate() {
            let mut found = self.find_collisions(node, part, &self.parts[..index]);
            if found.is_empty() && part.origin != PartOrigin::Release {
                found = self.warn_and_collect_errors(
                    part.binaries.check(&whole, &self.base, arch),
                    find_package,
                );
            }
            found.truncate(MOST_PROBLEMS);
            match &part.origin {
                PartOrigin::Artifact(name) => {
                    mistakes.extend(found.into_iter().map(|one| artifact_problem(name, one)));
                }
                _ if found.is_empty() => {}
                _ => return Err(locate_in_file_sections(project, node, found)),
            }
        }
        if mistakes.is_empty() {
            Ok(())
        } else {
            Err(project.underline_artifacts(mistakes))
        }
    }

    /// Returns the paths of `part` that already exist in the base, the etcd layer or `earlier`. Public
    /// files were checked against the base when their layer was written.
    fn find_collisions(
        &self,
        node: &Node,
        part: &PartOutline,
        earlier: &[PartOutline],
    ) -> Vec<NodeFileError> {
        let is_public = match part.origin {
            PartOrigin::Artifact(_) => false,
            PartOrigin::PublicFiles => true,
            PartOrigin::Release => return Vec::new(),
        };
        let bin_dir = node.etcd_binaries().map(|(_, bin_dir)| bin_dir);
        let collision = |(path, entry): (&TreePath, &Entry)| {
            let other = |tree: &Tree| {
                let other = &tree.get(path)?.kind;
                let can_merge = *other == Kind::Directory && entry.kind == Kind::Directory;
                let replaces = is_public && *other != Kind::Directory && is_replaced(node, path);
                (!can_merge && !replaces).then(|| other.describe())
            };
            let is_etcd = PROGRAMS.contains(&path.name()) && path.parent().as_ref() == bin_dir;
            let (kind, owner) = if is_etcd {
                ("a file", "etcd's layer".to_owned())
            } else if let Some(kind) = other(&self.base).filter(|_| !is_public) {
                (kind, "the base system or a package".to_owned())
            } else {
                let mut earlier = earlier.iter();
                earlier.find_map(|part| Some((other(&part.tree)?, origin_label(&part.origin))))?
            };
            Some(NodeFileError {
                path: path.clone(),
                problem: format!("{} is already {kind} in {owner}", path.absolute()),
                instead: "choose a different path, such as one below /usr/local or /opt".to_owned(),
            })
        };
        part.tree.iter().filter_map(collision).collect()
    }

    /// Prints the warnings among `problems`, and returns the errors.
    fn warn_and_collect_errors(
        &self,
        problems: Vec<BinaryProblem>,
        find_package: PackageFinder<'_>,
    ) -> Vec<NodeFileError> {
        let (warnings, errors): (Vec<_>, Vec<_>) =
            problems.into_iter().partition(|it| it.is_warning);
        let mistake = |problem: BinaryProblem| NodeFileError {
            instead: match problem.missing.as_ref().and_then(find_package) {
                Some(package) => format!("add \"{package}\" to `image.packages`"),
                None => problem.instead,
            },
            path: problem.path,
            problem: problem.problem,
        };
        for warning in warnings.into_iter().take(MOST_PROBLEMS).map(mistake) {
            let text = format!("{}: {}", warning.problem, warning.instead);
            self.events.warn_once(text);
        }
        errors.into_iter().map(mistake).collect()
    }

    /// Composes the node layer on top of this stack, and checks it.
    pub(crate) fn node_layer(
        &self,
        project: &Project,
        composer: &Composer<'_>,
        node: &Node,
        find_package: PackageFinder<'_>,
    ) -> Result<Tree, NodeLayerError> {
        let composed = node_layer::compose(
            project,
            composer,
            node,
            LowerOutlines {
                base: &self.base,
                all: &self.outline,
            },
            &self.below,
            &self.events,
        );
        if let Err(NodeLayerError::Compose(ComposeNodeError::Exists(path))) = &composed
            && let Some(name) = self.artifact_at(path)
        {
            let found = NodeFileError {
                path: path.clone(),
                problem: format!("{} is already provided by {name}", path.absolute()),
                instead: "choose a different path, or set `replace = true`".to_owned(),
            };
            return Err(locate_in_file_sections(project, node, vec![found]).into());
        }
        let mut tree = composed?;
        self.check_hidden(project, node, &tree)?;
        let binaries = Binaries::of(&tree);
        if !binaries.is_empty() {
            let mut whole = self.outline.clone();
            content_layer::add_files(&mut whole, &tree, &self.base);
            let problems = binaries.check(&whole, &self.base, node.machine().arch);
            let errors = self.warn_and_collect_errors(problems, find_package);
            if !errors.is_empty() {
                return Err(locate_in_file_sections(project, node, errors).into());
            }
        }
        for part in self
            .parts
            .iter()
            .filter(|part| part.origin == PartOrigin::PublicFiles)
        {
            remove_public(&mut tree, &part.tree);
        }
        Ok(tree)
    }

    /// Composes the node layer and the public files, with placeholders for the secrets in templates.
    /// It is only for showing, so its services are not checked.
    pub(crate) fn masked_node_layer(
        &self,
        project: &Project,
        composer: &Composer<'_>,
        node: &Node,
    ) -> Result<Tree, NodeLayerError> {
        let (outline, secrets) = (&self.outline, SecretRendering::Masked);
        let composed =
            node_layer::compose_unchecked(project, composer, node, outline, &self.below, secrets);
        composed.map(|(_, tree)| tree)
    }

    fn artifact_at(&self, path: &TreePath) -> Option<&ArtifactName> {
        self.parts.iter().find_map(|part| match &part.origin {
            PartOrigin::Artifact(name) => part.tree.get(path).map(|_| name),
            PartOrigin::PublicFiles | PartOrigin::Release => None,
        })
    }

    /// Rejects files of artifacts that files generated for the node would hide.
    fn check_hidden(&self, project: &Project, node: &Node, layer: &Tree) -> Result<(), StepError> {
        for (path, entry) in layer.iter() {
            let is_directory = |entry: &Entry| entry.kind == Kind::Directory;
            let can_merge = is_directory(entry) && self.outline.get(path).is_some_and(is_directory);
            if let Some(name) = self
                .artifact_at(path)
                .filter(|_| !can_merge && !is_replaced(node, path))
            {
                let found = NodeFileError {
                    path: path.clone(),
                    problem: format!(
                        "{} is also in the node layer of {}",
                        path.absolute(),
                        node.name
                    ),
                    instead: "choose a different path".to_owned(),
                };
                return Err(project.underline_artifacts(vec![artifact_problem(name, found)]));
            }
        }
        Ok(())
    }
}

/// Removes the entries of the public layer from a node layer, except for directories that it needs.
fn remove_public(layer: &mut Tree, public: &Tree) {
    let rights = |entry: &Entry| (entry.meta.mode, entry.meta.uid, entry.meta.gid);
    let entries: Vec<_> = public.iter().collect();
    for (path, entry) in entries.into_iter().rev() {
        let is_same = layer
            .get(path)
            .is_some_and(|own| rights(own) == rights(entry));
        if (is_same || entry.kind != Kind::Directory) && layer.below(path).next().is_none() {
            layer.remove(path);
        }
    }
}

/// Whether a `[[file]]` replaces or removes `path`.
fn is_replaced(node: &Node, path: &TreePath) -> bool {
    let mut files = node.system.files.iter();
    files.any(|file| (file.replace || file.content == FileContent::Removed) && file.covers(path))
}

fn origin_label(origin: &PartOrigin) -> String {
    match origin {
        PartOrigin::Artifact(name) => format!("the layer of {name}"),
        PartOrigin::PublicFiles | PartOrigin::Release => "another layer".to_owned(),
    }
}

fn artifact_problem(name: &ArtifactName, found: NodeFileError) -> ArtifactProblem {
    ArtifactProblem {
        artifact: name.clone(),
        place: ArtifactPlace::Path(found.path),
        problem: found.problem,
        instead: found.instead,
    }
}

/// Underlines problems in the `[[file]]` sections that cause them.
fn locate_in_file_sections(project: &Project, node: &Node, found: Vec<NodeFileError>) -> StepError {
    match project.locate_node_errors(&node.name, &found) {
        Some(mistakes) => StepError::Recipe(mistakes),
        None => StepError::Files(found),
    }
}
