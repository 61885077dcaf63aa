//! Plans the steps that compile Go code.

use super::error::PlanError;
use super::input::PlanInput;
use crate::graph::{StepGraph, StepHandle};
use crate::steps::go::{FetchModules, FetchToolchain};
use crate::steps::program::CompileProgram;
use imgbuild_base::Arch;
use imgbuild_golang::GoLock;
use imgbuild_golang::program::packages;
use imgbuild_recipe::resolved::GoProgram;
use imgbuild_recipe::values::{ArtifactName, GoSource};

/// The highest cost, which makes a step start first.
pub(super) const MAX_COST: u64 = u64::MAX;

/// Adds the steps that fetch the toolchain and the modules of `lock`.
pub(super) fn plan_inputs(
    graph: &mut StepGraph,
    lock: &GoLock,
    subject: String,
) -> (StepHandle<FetchToolchain>, StepHandle<FetchModules>) {
    let toolchain = FetchToolchain {
        lock: lock.toolchain.clone(),
    };
    let toolchain = graph.add(lock.toolchain.version.to_string(), MAX_COST, toolchain);
    let modules = FetchModules {
        lock: lock.clone(),
        toolchain: toolchain.clone(),
    };
    (toolchain, graph.add(subject, MAX_COST, modules))
}

/// Adds the steps that compile a recipe's program.
pub(super) fn plan_compile(
    graph: &mut StepGraph,
    input: &PlanInput<'_>,
    arch: Arch,
    name: &ArtifactName,
    program: &GoProgram,
) -> Result<StepHandle<CompileProgram>, PlanError> {
    let not_locked = || PlanError::NotLocked(name.clone());
    let locked = input
        .lock
        .content
        .find_program(name, program)
        .ok_or_else(not_locked)?;
    let mut lock = locked.go.clone();
    let mut local = None;
    if let GoSource::Local(dir) = &program.go {
        let module = input.local.go_modules.get(dir).ok_or_else(not_locked)?;
        if locked.requirements != Some(module.requirements()) {
            return Err(PlanError::ChangedRequirements(name.clone()));
        }
        lock.programs = packages(".", &program.commands);
        lock.tags.clone_from(&program.tags);
        local = Some(module.clone());
    }
    let subject = unused_subject(graph, name);
    let (toolchain, modules) = plan_inputs(graph, &locked.go, subject.clone());
    let step = CompileProgram {
        name: name.clone(),
        module: locked.module.clone(),
        toolchain,
        modules,
        lock,
        local,
        values: program.set.clone().into_iter().collect(),
        arch,
    };
    Ok(graph.add(subject, MAX_COST, step))
}

/// Numbers a program if one for different nodes has the same name.
fn unused_subject(graph: &StepGraph, name: &ArtifactName) -> String {
    let mut subject = name.to_string();
    let mut number = 1;
    while graph.find(&format!("go-program:{subject}")).is_some() {
        number += 1;
        subject = format!("{name}-{number}");
    }
    subject
}
