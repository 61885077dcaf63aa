//! Composes a node layer and checks it against the layers below.

use crate::images::layout::LayerFile;
use crate::project::Project;
use crate::realise::StepError;
use imgbuild_base::{
    Body, Classified, Epoch, ErrorClass, Events, Failure, NodeName, Tree, TreePath,
};
use imgbuild_cluster::{ClockError, ComposeNodeError, Composer, LowerLayers, SecretRendering};
use imgbuild_etcd::PROGRAMS;
use imgbuild_formats::squashfs;
use imgbuild_pki::BootKeys;
use imgbuild_recipe::resolved::Node;
use imgbuild_recipe::{NodeFileError, RecipeErrors};
use imgbuild_system::boot::signed;
use imgbuild_system::check::{self, CheckError};
use imgbuild_system::{TriggerError, run_triggers, with_accounts};
use std::io::Cursor;

/// An error building a node layer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NodeLayerError {
    #[error(transparent)]
    Steps(#[from] StepError),
    #[error(transparent)]
    Compose(#[from] ComposeNodeError),
    #[error("{0}")]
    Recipe(#[source] RecipeErrors),
    #[error("the accounts in /etc/sysusers.d: {0}")]
    Accounts(String),
    #[error(
        "a file or unit of {0} is invalid once its secrets are filled in; the details are not \
         shown, because they could contain a secret"
    )]
    RejectedSecret(NodeName),
    #[error(transparent)]
    Trigger(#[from] TriggerError),
    #[error(transparent)]
    Check(#[from] CheckError),
    /// The node's clock would start outside the validity period of its certificates.
    #[error(transparent)]
    Clock(#[from] ClockError),
}

impl Classified for NodeLayerError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Steps(error) => error.class(),
            Self::Compose(error) => error.class(),
            Self::Check(_) | Self::Trigger(_) | Self::Recipe(_) | Self::Accounts(_) => {
                Failure::Recipe.into()
            }
            Self::RejectedSecret(_) => Failure::Recipe.hint(
                "check that each secret is valid where it is used, for example that it is a single line",
            ),
            Self::Clock(ClockError::NotYetValid { .. }) => {
                Failure::Other.hint("run `imgbuild lock NAME --renew` to advance that date")
            }
            Self::Clock(_) => Failure::Other.into(),
        }
    }
}

/// Outlines of the layers below a node layer.
#[derive(Clone, Copy)]
pub(crate) struct LowerOutlines<'a> {
    pub(crate) base: &'a Tree,
    /// The base and the artifacts.
    pub(crate) all: &'a Tree,
}

/// Composes the content of a node layer and checks it against the lower layers. `below` is their
/// outline, prepared for composing.
pub(crate) fn compose(
    project: &Project,
    composer: &Composer<'_>,
    node: &Node,
    outlines: LowerOutlines<'_>,
    below: &LowerLayers,
    events: &Events,
) -> Result<Tree, NodeLayerError> {
    let attempt = |secrets| {
        let (warnings, tree) =
            compose_unchecked(project, composer, node, outlines.all, below, secrets)?;
        for warning in [warnings, check_layer(project, node, outlines, &tree)?].concat() {
            events.warn_once(warning);
        }
        Ok(tree)
    };
    attempt(SecretRendering::Revealed).map_err(|error| match error {
        // These do not quote the rendered text.
        NodeLayerError::Compose(ComposeNodeError::Render(_) | ComposeNodeError::SecretFile(..))
        | NodeLayerError::Clock(_) => error,
        _ if composer.uses_secrets(node) => attempt(SecretRendering::Masked)
            .err()
            .unwrap_or_else(|| NodeLayerError::RejectedSecret(node.name.clone())),
        _ => error,
    })
}

/// Locates an error about the content of one of the node's files in the recipe.
pub(crate) fn underline_compose_error(
    project: &Project,
    node: &Node,
    error: ComposeNodeError,
) -> NodeLayerError {
    let found = match &error {
        ComposeNodeError::FileContent { path, problem, .. } => Some(NodeFileError {
            path: path.clone(),
            problem: error.to_string(),
            instead: problem.instead.clone(),
        }),
        ComposeNodeError::Sshd {
            file,
            line,
            problem,
            instead,
        } => TreePath::new(file).ok().map(|path| NodeFileError {
            path,
            problem: format!("/{file}, line {line}: {problem}"),
            instead: instead.clone(),
        }),
        _ => None,
    };
    let mistakes = project.locate_node_errors(&node.name, found.as_slice());
    mistakes.map_or(NodeLayerError::Compose(error), NodeLayerError::Recipe)
}

/// Returns the warnings about the recipe's files, and the layer.
pub(super) fn compose_unchecked(
    project: &Project,
    composer: &Composer<'_>,
    node: &Node,
    outline: &Tree,
    below: &LowerLayers,
    secrets: SecretRendering,
) -> Result<(Vec<String>, Tree), NodeLayerError> {
    let composed = |below: &LowerLayers| {
        composer
            .build_node_layer_with(node, below, secrets)
            .and_then(|tree| Ok((composer.file_warnings(node, below, &tree)?, tree)))
            .map_err(|error| underline_compose_error(project, node, error))
    };
    let accounts = composer.sysusers_lines(node, below)?;
    let (warnings, mut tree) = if accounts.trim().is_empty() {
        composed(below)?
    } else {
        let made = with_accounts(outline, &accounts, &node.system.pinned_ids)
            .map_err(NodeLayerError::Accounts)?;
        let mut outline = outline.clone();
        for (path, entry) in made.iter() {
            outline.put(path.clone(), entry.clone());
        }
        let below = LowerLayers::new(outline)?;
        let (warnings, mut tree) = composed(&below)?;
        for (path, entry) in made.iter() {
            // Keep an existing file, which contains the passwords.
            if tree.get(path).is_none() {
                tree.put(path.clone(), entry.clone());
            }
        }
        (warnings, tree)
    };
    run_triggers(outline, &mut tree, node.machine().arch)?;
    Ok((warnings, tree))
}

/// Checks that the units and files of a node layer can work, and returns the warnings.
fn check_layer(
    project: &Project,
    node: &Node,
    outlines: LowerOutlines<'_>,
    tree: &Tree,
) -> Result<Vec<String>, NodeLayerError> {
    let bin_dir = node.etcd_binaries().map(|(_, bin_dir)| bin_dir);
    let programs: Vec<TreePath> = bin_dir
        .into_iter()
        .flat_map(|bin_dir| PROGRAMS.map(|name| bin_dir.join(name)))
        .collect::<Result<_, _>>()
        .map_err(StepError::Path)?;
    let own = check::NodeFiles::new(outlines.all, &programs, tree);
    let mut warnings = Vec::new();
    // The recipe can only be at fault if it defines files or units.
    let system = &node.system;
    if !system.files.is_empty() || !system.units.is_empty() {
        let review = own.review_services(system);
        let found = [own.find_errors(), review.errors.clone()].concat();
        if let Some(mistakes) = project.locate_node_errors(&node.name, &found) {
            return Err(NodeLayerError::Recipe(mistakes));
        }
        // Errors remain only if no section could be found for them.
        let remarks = review.errors.iter().chain(&review.warnings);
        warnings.extend(remarks.map(|it| format!("{}; {}", it.problem, it.instead)));
    }
    own.check(outlines.base)?;
    imgbuild_cluster::check_clock(tree, node)?;
    warnings.extend(own.warnings());
    Ok(warnings)
}

/// Packs `tree` into a squashfs layer file called `name`.
pub(super) fn pack_layer(
    name: String,
    tree: &Tree,
    epoch: Epoch,
    keys: Option<&BootKeys>,
) -> Result<LayerFile, StepError> {
    let mut bytes = Cursor::new(Vec::new());
    squashfs::write(tree, &squashfs::SquashOptions::new(epoch), &mut bytes)?;
    let mut layer = LayerFile::for_node(name, bytes.into_inner());
    if let Some(keys) = keys {
        let signed = signed::sign_layer(layer.body.bytes().to_vec(), keys);
        layer.body = Body::new(signed.map_err(StepError::Signing)?);
    }
    Ok(layer)
}
