//! Locates problems with artifacts in the recipe.

use super::Project;
use crate::realise::StepError;
use crate::steps::program;
use imgbuild_base::{AnyError, Classified as _};
use imgbuild_cluster::ComposeNodeError;
use imgbuild_recipe::values::ArtifactName;
use imgbuild_recipe::{ArtifactProblem, NodeFileError};

impl Project {
    /// Returns an error that underlines each problem in its artifact's section.
    pub(crate) fn underline_artifacts(&self, mut found: Vec<ArtifactProblem>) -> StepError {
        match self
            .source
            .underline_artifacts(self.recipe.image.machine.arch, &found)
        {
            Some(mistakes) => StepError::Recipe(mistakes),
            None => found
                .pop()
                .map_or(StepError::Files(Vec::new()), StepError::from),
        }
    }

    /// Underlines an error of the program `name`, if the recipe is at fault.
    pub(crate) fn underline_program(&self, name: &ArtifactName, error: AnyError) -> AnyError {
        match program::to_artifact_problem(name, &error) {
            Some(found) => AnyError::from(self.underline_artifacts(vec![found]))
                .as_failure(error.class().failure),
            None => error.while_doing(format!("preparing the program {name}")),
        }
    }

    /// Underlines the cause of a failed step, if it is a problem with an artifact or a public file.
    /// Adapts other errors' hints to the project.
    pub(crate) fn underline_step(&self, error: StepError) -> StepError {
        let mut cause = &error;
        while let StepError::Doing { source, .. } = cause {
            cause = source;
        }
        match cause {
            StepError::Artifact(mistake) => self.underline_artifacts(vec![(**mistake).clone()]),
            StepError::Public(cause) => self.underline_public(cause).unwrap_or(error),
            _ if cause.suggests_lock() && self.lock_path().is_err() => self.suggest_copy(error),
            _ => error,
        }
    }

    /// Completes a hint that would change the lock of a built-in recipe, which is impossible.
    fn suggest_copy(&self, error: StepError) -> StepError {
        let hint = error.class().hint.unwrap_or_default();
        StepError::Explained(AnyError::from(error).hint(format!(
            "copy the built-in recipe with `imgbuild init --from {}`, so that its lock can change. \
             Then, {hint}",
            self.name()
        )))
    }

    fn underline_public(&self, error: &ComposeNodeError) -> Option<StepError> {
        let (path, instead) = match error {
            ComposeNodeError::FileContent { path, problem, .. } => (path, &*problem.instead),
            ComposeNodeError::PublicKeyFile(path) => {
                (path, "replace `public = true` with `mode = \"0600\"`")
            }
            _ => return None,
        };
        let found = [NodeFileError {
            path: path.clone(),
            problem: error.to_string(),
            instead: instead.to_owned(),
        }];
        let mut nodes = self.recipe.nodes.iter();
        nodes
            .find_map(|node| self.locate_node_errors(&node.name, &found))
            .map(StepError::Recipe)
    }
}
