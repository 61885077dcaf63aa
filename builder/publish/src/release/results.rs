//! Writes the results of the steps that the disks are assembled from, for [`crate::import`].
//!
//! `results/steps.json` has each step's record by its key, as in a store. The outputs are the
//! release's layers, or else files in `results/` that are named by their digests.

use super::error::ReleaseError;
use super::staging::StagingDir;
use imgbuild_attest::{FileRecord, json};
use imgbuild_base::{AnyError, Failure};
use imgbuild_engine::images::assembly::Assembly;
use imgbuild_store::StepResult;
use std::collections::BTreeMap;

pub(crate) const STEPS: &str = "results/steps.json";

/// Results by the key of their step.
pub(crate) type StepResults = BTreeMap<String, StepResult>;

pub(super) fn write(
    assembly: &Assembly<'_>,
    layers: &[FileRecord],
    staging: &StagingDir,
) -> Result<Vec<FileRecord>, ReleaseError> {
    let (store, plan) = (&assembly.request().resources.store, assembly.plan());
    let goals = plan.goals();
    let (mut results, mut files) = (StepResults::new(), Vec::<FileRecord>::new());
    for step in plan.graph.views().filter(|step| goals.contains(step.key)) {
        let lost = || {
            let error = Failure::Storage.error(format!("the store has lost {}", step.name));
            error.hint("run the command again")
        };
        let result = store.result(step.key).map_err(AnyError::from)?;
        let result = result.ok_or_else(lost)?;
        for (name, output) in &result.outputs {
            if (layers.iter().chain(&files)).any(|file| file.sha256 == output.digest) {
                continue;
            }
            let object = store.output(&result, name).map_err(AnyError::from)?;
            let path = format!("results/{}", output.digest);
            files.push(staging.put_public(&path, object.ok_or_else(lost)?.bytes())?);
        }
        // The inputs may be private, and the rest depends on where the result was first built.
        let public = StepResult {
            what: step.name.to_string(),
            outputs: result.outputs,
            values: result.values,
            ..StepResult::default()
        };
        results.insert(step.key.to_string(), public);
    }
    files.push(staging.put_public(STEPS, json(&results)?.as_bytes())?);
    files.sort_by(|a, b| a.path.cmp(&b.path));
    Ok(files)
}
