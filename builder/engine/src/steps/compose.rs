//! Composes packages and built-in files into a base system in memory. Later steps write it out.

use super::squash::describe_time;
use super::unpack::{UnpackPackage, newest_timestamp};
use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind, StoredAs};
use crate::lock::ScriptProblem;
use crate::realise::StepError;
use crate::realise::realisation::Realisation;
use crate::realise::timing::run_timed;
use imgbuild_base::{Arch, Epoch};
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_recipe::resolved::Board;
use imgbuild_recipe::values::ModuleName;
use imgbuild_system::packages::Feature;
use imgbuild_system::{BaseRequest, BaseSystem, Overlays, PackageChoices, compose};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Composes packages and built-in files into a base system.
#[derive(Debug)]
pub struct ComposeBase {
    pub board: Board,
    pub arch: Arch,
    /// Timestamp of files that do not come from a package, if the environment sets one. Defaults to
    /// that of the newest package, so that relocking alone changes nothing.
    pub epoch: Option<Epoch>,
    pub overlays: Arc<Overlays>,
    pub features: BTreeSet<Feature>,
    /// Modules listed in the recipe, in addition to the board's.
    pub modules: Vec<ModuleName>,
    /// Whether to include every module that a server might need.
    pub all_modules: bool,
    /// The recipe's package settings.
    pub choices: PackageChoices,
    /// Script problems recorded in the lock, which have already been reported.
    pub known_problems: BTreeSet<ScriptProblem>,
    pub packages: Vec<StepHandle<UnpackPackage>>,
}

impl Step for ComposeBase {
    const KIND: StepKind = StepKind {
        name: "compose",
        version: 8,
        doing: (
            "composing the base system",
            "composing the base system for {}",
        ),
        kept: ResultStorage::Memory,
        is_shared: false,
    };

    fn describe(&self, facts: &mut StepFacts) {
        facts.text("board", self.board).text("arch", self.arch);
        describe_time(self.epoch, facts);
        facts
            .digest("overlays", self.overlays.digest())
            .list("features", self.features.iter().map(|one| one.key()))
            .list("modules", &self.modules)
            .text("all-modules", self.all_modules);
        describe_choices(&self.choices, facts);
        facts.inputs("packages", self.packages.iter().map(StepHandle::as_input));
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::Nothing
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.base_system(step).map(drop)
    }
}

fn describe_choices(choices: &PackageChoices, facts: &mut StepFacts) {
    let PackageChoices {
        named,
        docs,
        answers,
        skip,
        on_node,
        third_party,
        extended,
        ids,
    } = choices;
    let answers = answers.iter();
    facts
        .list("named", named)
        .text("docs", docs)
        .list(
            "answers",
            answers.map(|(question, answer)| format!("{question} {answer}")),
        )
        .list("skip", skip)
        .list("third-party", third_party);
    if !on_node.is_empty() {
        facts.list("on-node", on_node);
    }
    if !extended.is_empty() {
        facts.list("extended", extended);
    }
    for (what, table) in [("users", &ids.users), ("groups", &ids.groups)] {
        if !table.is_empty() {
            facts.list(what, table.iter().map(|(name, id)| format!("{name} {id}")));
        }
    }
}

impl Realisation {
    /// Returns the base system, composing it on first use.
    pub(crate) fn base_system(
        &self,
        step: &StepHandle<ComposeBase>,
    ) -> Result<Arc<BaseSystem>, StepError> {
        self.bases.get_or_make(step.key(), || {
            if let Some(base) = self.resources.composed.take(step.key()) {
                return Ok(base);
            }
            let work = step.work();
            let packages = self.read_packages(&work.packages)?;
            let packages: Vec<UnpackedDeb> = packages
                .iter()
                .map(|package| UnpackedDeb::clone(package))
                .collect();
            let _slot = self.slots.acquire(self.slots.next_ticket());
            let request = BaseRequest {
                board: work.board,
                arch: work.arch,
                epoch: work.epoch.unwrap_or_else(|| newest_timestamp(&packages)),
                overlays: &work.overlays,
                features: &work.features,
                packages: &packages,
                choices: &work.choices,
                modules: &work.modules,
                all_modules: work.all_modules,
            };
            let base =
                run_timed(&self.events, step.name(), || compose(&request)).map_err(|error| {
                    StepError::from(error).with_context(step.name().progress_message())
                })?;
            let problems = base.problems.iter().map(ScriptProblem::of);
            let is_new = |problem: &ScriptProblem| {
                let mut known = work.known_problems.iter();
                !known.any(|known| known.has_same_script(problem))
            };
            for problem in problems.filter(is_new) {
                self.events.warn_once(problem.to_string());
            }
            Ok(Arc::new(base))
        })
    }
}
