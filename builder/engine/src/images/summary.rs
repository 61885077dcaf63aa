//! Writes the checksums and the build description next to the images.

use crate::graph::StepView;
use crate::images::assembly::Assembly;
use crate::output::{DESCRIPTION, OutDir};
use crate::plan::BuildPlan;
use imgbuild_base::Epoch;
use imgbuild_pki::SecretFingerprint;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;

/// Step records by step name.
pub type StepRecords = BTreeMap<String, StepRecord>;

/// A step's key and the values that it was derived from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepRecord {
    /// The step's kind and a SHA-256 of its parameters and inputs.
    pub key: String,
    /// Parameters and input keys, by name.
    pub decided_by: BTreeMap<String, String>,
}

/// A build's inputs and results, for CI pipelines, and for reusing its images.
#[derive(Debug, Serialize, Deserialize)]
pub struct Description {
    pub version: u32,
    /// The version of imgbuild. A different one may build different bytes from the same lock.
    #[serde(default)]
    pub imgbuild: String,
    pub recipe: String,
    /// Identifies the cluster secret.
    #[serde(default)]
    pub secret_fingerprint: Option<String>,
    /// The timestamp used as the current time.
    pub epoch: Epoch,
    /// File name and SHA-256 of each shared layer, lowest first.
    pub layers: Vec<(String, String)>,
    pub steps: StepRecords,
}

pub fn step_records(plan: &BuildPlan) -> StepRecords {
    let views = plan.graph.views();
    views
        .map(|step| (step.name.to_string(), step_record(step)))
        .collect()
}

pub fn step_record(step: StepView<'_>) -> StepRecord {
    StepRecord {
        key: step.key.digest().to_string(),
        decided_by: step.facts.display_values(),
    }
}

/// Writes the checksums and the description to the output directory.
pub fn write(
    assembly: &Assembly<'_>,
    secret: SecretFingerprint,
    out: &mut OutDir,
) -> io::Result<()> {
    let plan = assembly.plan();
    let sums: String = out
        .images()
        .map(|(name, state)| format!("{}  {name}\n", state.sha256))
        .collect();
    out.put_if_changed("SHA256SUMS", sums.as_bytes())?;
    let description = Description {
        version: 1,
        imgbuild: env!("CARGO_PKG_VERSION").to_owned(),
        recipe: assembly.request().project.name().to_owned(),
        secret_fingerprint: Some(secret.to_string()),
        epoch: plan.epoch,
        layers: assembly.list_layers(),
        steps: step_records(plan),
    };
    let mut text = serde_json::to_vec_pretty(&description)?;
    text.push(b'\n');
    out.put_if_changed(DESCRIPTION, &text)
}
