//! Errors that are found only when an artifact is fetched or unpacked, mapped back to their location
//! in the recipe.

use crate::checker::{Checker, Table, error_at};
use crate::error::RecipeErrors;
use crate::extend;
use crate::find::source::RecipeSource;
use crate::keys;
use crate::load::artifacts;
use crate::resolved::ArtifactPlace;
use crate::source_files::ExtendsChain;
use crate::values::ArtifactName;
use imgbuild_base::Arch;

/// A problem with a download, a program or a container image.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{artifact}: {problem}")]
pub struct ArtifactProblem {
    pub artifact: ArtifactName,
    pub place: ArtifactPlace,
    pub problem: String,
    pub instead: String,
}

impl RecipeSource {
    /// Maps errors to the sections of their artifacts. Returns `None` if there is no such section.
    pub fn underline_artifacts(
        &self,
        arch: Arch,
        found: &[ArtifactProblem],
    ) -> Option<RecipeErrors> {
        let (checker, chain) = (Checker::default(), ExtendsChain::default());
        let file_name = self.file_name();
        let document =
            extend::load_document(&checker, &chain, self.source_text(&file_name)).ok()?;
        let root = Table::root(&checker, &keys::RECIPE, &document);
        let sections = artifacts::read(&root, arch).ok()?;
        for one in found {
            let mut named = sections
                .iter()
                .filter(|section| section.name.value == one.artifact)
                .map(|section| &section.declaration);
            let exact = named.clone().find_map(|section| section.locate(&one.place));
            let place = exact.or_else(|| named.next()?.places.first())?;
            let message = format!("`{}`: {}", place.key, one.problem);
            let label = match one.place {
                ArtifactPlace::Source | ArtifactPlace::Toolchain => "cannot be used",
                ArtifactPlace::Command(_) => "cannot be compiled",
                ArtifactPlace::Variable(_) => "cannot be set",
                ArtifactPlace::Replacement(_) => "has no effect",
                ArtifactPlace::Checksum => "does not match",
                ArtifactPlace::Member(_) => "cannot be extracted",
                ArtifactPlace::Path(_) => "would not work on the node",
            };
            let wrong = error_at(place.span.clone(), message).label(label);
            checker.report(wrong.help(one.instead.clone()));
        }
        let mistakes = checker.into_mistakes();
        (!mistakes.is_empty()).then(|| RecipeErrors::new(&chain, mistakes))
    }
}
