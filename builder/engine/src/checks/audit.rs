//! Audits a shared cache: rebuilds a sample of the imported results locally, from the inputs pinned
//! in the lock, and compares them.

use crate::checks::compare::Differences;
use crate::output::private_temp_dir;
use crate::project::request::BuildRequest;
use crate::realise::Realisation;
use imgbuild_base::event::Unit;
use imgbuild_base::{AnyError, Digest, Hasher};
use imgbuild_store::{StepKey, StepResult, Store, StoreError};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;

/// Parameters for choosing the results to rebuild.
#[derive(Clone, Debug)]
pub struct AuditSample {
    /// Maximum number of results.
    pub count: NonZeroUsize,
    /// The same seed always selects the same results.
    pub seed: String,
}

#[derive(Debug)]
pub struct AuditReport {
    /// Number of this recipe's results that the store imported from caches.
    pub taken_over: usize,
    /// The results that were rebuilt.
    pub checked: Vec<RebuiltResult>,
}

/// The outcome of rebuilding a cached result.
#[derive(Debug)]
pub struct RebuiltResult {
    /// Step name, as shown by `imgbuild graph`.
    pub step: String,
    /// The ID of the key that signed the result.
    pub signer: String,
    /// Differences from the local rebuild, one per line.
    pub differences: Vec<String>,
}

/// A result imported from a cache.
struct CachedResult {
    key: StepKey,
    step: String,
    signer: String,
    result: StepResult,
}

/// Rebuilds a sample of the results that this request uses and that came from a cache.
pub fn audit(request: &BuildRequest, sample: &AuditSample) -> Result<AuditReport, AnyError> {
    let plan = request.plan()?;
    let store = &request.resources.store;
    let mut taken = Vec::new();
    for step in plan.graph.views().filter(|step| step.kind().is_shared()) {
        if let Some(result) = store.result(step.key)?
            && let Some(signer) = result.signer.clone()
        {
            taken.push(CachedResult {
                key: step.key.clone(),
                step: step.name.to_string(),
                signer,
                result,
            });
        }
    }
    let taken_over = taken.len();
    taken.sort_by_key(|one| sample_order(&sample.seed, &one.key));
    taken.truncate(sample.count.get());
    if taken.is_empty() {
        return Ok(AuditReport {
            taken_over,
            checked: Vec::new(),
        });
    }
    let total = Some(taken.len() as u64);
    let doing = "rebuilding results from the cache";
    let task = request.events.start(doing, total, Unit::Items);
    let scratch = private_temp_dir("imgbuild-audit-")?;
    let again = request.for_second_build(scratch.path())?;
    let run = Realisation::new(&again.resources, &again.events);
    let goals: BTreeSet<StepKey> = taken.iter().map(|one| one.key.clone()).collect();
    run.realise(&plan.graph, &goals)
        .map_err(|error| AnyError::from(error).while_doing("rebuilding a result"))?;
    let own = &again.resources.store;
    let checked = taken
        .into_iter()
        .map(|one| {
            let differences = compare_results(store, &one, own)?;
            task.advance(1);
            Ok(RebuiltResult {
                step: one.step,
                signer: one.signer,
                differences,
            })
        })
        .collect::<Result<_, StoreError>>()?;
    task.done();
    Ok(AuditReport {
        taken_over,
        checked,
    })
}

/// Returns a step's pseudo-random sort key for `seed`.
fn sample_order(seed: &str, key: &StepKey) -> Digest {
    let mut hasher = Hasher::new();
    hasher.field(seed).field(key.to_string());
    hasher.finish()
}

/// Lists the differences between a cached result and its local rebuild.
fn compare_results(
    store: &Store,
    taken: &CachedResult,
    own: &Store,
) -> Result<Vec<String>, StoreError> {
    let CachedResult {
        key, step, result, ..
    } = taken;
    // This was just built. If it is missing, everything is reported as a difference.
    let made = own.result(key)?.unwrap_or_default();
    let mut found = Differences::between("the cache's", "the local rebuild");
    let names: BTreeSet<&String> = result.outputs.keys().chain(made.outputs.keys()).collect();
    for name in names {
        let digest = |result: &StepResult| result.outputs.get(name).map(|output| output.digest);
        if digest(result) == digest(&made) {
            continue;
        }
        let place = format!("{step}, {name}");
        match (store.output(result, name)?, own.output(&made, name)?) {
            (Some(one), Some(two)) => found.compare_objects(&place, one.bytes(), two.bytes()),
            (one, _) => found.add_one_sided(&place, one.is_some()),
        }
    }
    let names: BTreeSet<&String> = result.values.keys().chain(made.values.keys()).collect();
    for name in names {
        let (one, two) = (result.values.get(name), made.values.get(name));
        if one != two {
            let shown = |value: Option<&String>| value.map_or("nothing", String::as_str).to_owned();
            let (one, two) = (shown(one), shown(two));
            found
                .lines
                .push(format!("{step}, {name}: {one} versus {two}"));
        }
    }
    Ok(found.lines)
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_store::StepKind;

    #[test]
    fn seed_determines_sample_order() {
        let key = |text: &str| StepKey::new(StepKind::known("etcd"), Digest::of(text.as_bytes()));
        let order = |seed: &str| {
            let mut names: Vec<&str> = vec!["a", "b", "c", "d", "e"];
            names.sort_by_key(|name| sample_order(seed, &key(name)));
            names
        };
        assert_eq!(order("2026-12-22"), order("2026-12-22"));
        let firsts = (0..40).map(|seed| order(&seed.to_string())[0]);
        assert_eq!(firsts.collect::<BTreeSet<_>>().len(), 5);
    }
}
