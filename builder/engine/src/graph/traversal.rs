//! Walks the graph from the goals down to the stored results, then fetches missing inputs and runs
//! the remaining steps.

use super::progress::StepProgress;
use super::queue::{Job, StepIndex, StepQueue};
use crate::graph::{SharedStep, StepGraph, StepView, StoredAs};
use crate::realise::fetching::{FetchedFile, StoreSink};
use crate::realise::package_download;
use crate::realise::timing::report_finished;
use crate::realise::{Realisation, StepError};
use crate::resources::Resources;
use imgbuild_base::{Digest, Events};
use imgbuild_store::{Coverage, ExpectedObject, RootContent, RootOwner, StepKey, VerifiedObject};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::sync::{Arc, mpsc};

/// Step counts of a build.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StepCount {
    /// Steps run and files fetched.
    pub done: usize,
    /// Steps whose results were already in the store.
    pub cached: usize,
}

/// The store's record of what a build used.
#[derive(Clone, Debug)]
pub struct StoreRoot {
    pub owner: RootOwner,
    pub state: Digest,
    /// Whether the build covers the whole recipe.
    pub coverage: Coverage,
}

/// Threads per CPU slot. The extra threads wait for the disk, which a kernel package can keep busy
/// for a while.
const THREADS_PER_SLOT: NonZeroUsize = NonZeroUsize::MIN.saturating_add(3);

/// Returns the steps whose results are in the store.
///
/// # Errors
/// Fails if the store cannot be read.
pub fn stored_steps(
    graph: &StepGraph,
    resources: &Resources,
) -> Result<BTreeSet<StepKey>, StepError> {
    let run = Realisation::new(resources, &Events::none());
    let mut found = BTreeSet::new();
    for step in graph.shared() {
        if run.is_stored(step.as_ref())? {
            found.insert(step.view().key.clone());
        }
    }
    Ok(found)
}

impl Realisation {
    /// Whether a step's result is in the store. Does not read its content.
    pub(super) fn is_stored(&self, step: &dyn SharedStep) -> Result<bool, StepError> {
        let StepView { name, key, .. } = step.view();
        match step.stored_as() {
            StoredAs::Object { digest, len } => {
                let what = &name.to_string();
                Ok(self.store().holds(&ExpectedObject { digest, len, what })?)
            }
            StoredAs::ObjectOrEquivalent { digest, key } => {
                let (len, what) = (None, &name.to_string());
                Ok(self.store().holds(&ExpectedObject { digest, len, what })?
                    || self.store().result(&key)?.is_some())
            }
            StoredAs::Result => Ok(self.store().result(key)?.is_some()),
            StoredAs::Nothing => Ok(false),
        }
    }

    /// Builds everything that `goals` need and that is missing from the store.
    ///
    /// # Errors
    /// Returns the error of the first step that fails.
    pub(crate) fn realise(
        &self,
        graph: &StepGraph,
        goals: &BTreeSet<StepKey>,
    ) -> Result<StepCount, StepError> {
        let needed = self.import_and_list_needed(graph, goals)?;
        self.run_all(&needed)?;
        self.push_to_cache(graph, &needed)?;
        let run: BTreeSet<&StepKey> = needed.iter().map(|step| step.view().key).collect();
        let is_cached = |step: &&Arc<dyn SharedStep>| {
            step.stored_as() != StoredAs::Nothing && !run.contains(step.view().key)
        };
        Ok(StepCount {
            done: needed.len(),
            cached: graph.shared().iter().filter(is_cached).count(),
        })
    }

    fn run_all(&self, needed: &[&dyn SharedStep]) -> Result<(), StepError> {
        let progress = StepProgress::new(needed, &self.events);
        let queue = StepQueue::new(to_jobs(needed));
        queue.run(
            self.resources.jobs.saturating_mul(THREADS_PER_SLOT),
            |place| {
                let step = needed[place];
                let under_way = progress.begin(step.view().kind());
                step.run(self)?;
                under_way.finish();
                Ok(())
            },
            || self.fetch_packages(needed, &queue),
        )
    }

    /// Fetches packages, unblocking each one's dependents as soon as it arrives.
    fn fetch_packages(
        &self,
        needed: &[&dyn SharedStep],
        queue: &StepQueue<StepError>,
    ) -> Result<(), StepError> {
        let mut items = Vec::new();
        let mut waiting: BTreeMap<Digest, Vec<StepIndex>> = BTreeMap::new();
        for (place, step) in needed.iter().enumerate() {
            let Some(package) = step.package() else {
                continue;
            };
            waiting.entry(package.sha256).or_default().push(place);
            let what = step.view().name.to_string();
            let expected = ExpectedObject {
                digest: package.sha256,
                len: Some(package.size.get()),
                what: &what,
            };
            match self.resources.copy_input(&expected)? {
                Some(object) => self.on_fetched(object, &mut waiting, queue),
                None => items.push(package_download::fetch_item(package, self)?),
            }
        }
        if items.is_empty() {
            return Ok(());
        }
        let (sender, receiver) = mpsc::channel();
        let sink = Arc::new(StoreSink::new(self.store(), sender));
        std::thread::scope(|scope| {
            let fetching = scope.spawn(move || self.resources.fetcher.fetch_all(items, sink));
            for FetchedFile { object, began } in receiver {
                for place in waiting.get(&object.digest()).into_iter().flatten() {
                    report_finished(&self.events, needed[*place].view().name, began);
                }
                self.on_fetched(object, &mut waiting, queue);
            }
            match fetching.join() {
                Ok(fetched) => fetched.map(drop).map_err(|error| {
                    let packages = needed.iter().filter_map(|step| step.package());
                    package_download::explain_fetch_error(error, packages)
                }),
                Err(panic) => std::panic::resume_unwind(panic),
            }
        })
    }

    fn on_fetched(
        &self,
        object: VerifiedObject,
        waiting: &mut BTreeMap<Digest, Vec<StepIndex>>,
        queue: &StepQueue<StepError>,
    ) {
        let places = waiting.remove(&object.digest());
        self.hold_download(object);
        for place in places.into_iter().flatten() {
            queue.mark_done(place);
        }
    }

    /// Protects this graph's results and inputs from garbage collection, whether or not this build
    /// needed them.
    ///
    /// # Errors
    /// Fails if the store cannot be written to.
    pub(crate) fn protect_from_gc(
        &self,
        graph: &StepGraph,
        root: &StoreRoot,
    ) -> Result<(), StepError> {
        if self.store().is_read_only() {
            return Ok(());
        }
        let mut content = RootContent::default();
        for step in graph.shared() {
            match step.stored_as() {
                StoredAs::Object { digest, .. } => drop(content.objects.insert(digest)),
                StoredAs::ObjectOrEquivalent { digest, key } => {
                    content.objects.insert(digest);
                    content.steps.insert(key);
                }
                StoredAs::Result => drop(content.steps.insert(step.view().key.clone())),
                StoredAs::Nothing => {}
            }
        }
        let store = self.store();
        Ok(store.keep(&root.owner, root.state, root.coverage, &content)?)
    }
}

/// Converts the steps to run into queue jobs.
fn to_jobs(needed: &[&dyn SharedStep]) -> Vec<Job> {
    let views = || needed.iter().map(|step| step.view());
    let places: BTreeMap<&StepKey, StepIndex> = views()
        .enumerate()
        .map(|(place, view)| (view.key, place))
        .collect();
    views()
        .zip(needed)
        .map(|(view, step)| Job {
            inputs: view
                .facts
                .all_inputs()
                .filter_map(|input| places.get(&input.key).copied())
                .collect(),
            cost: view.cost,
            is_external: step.package().is_some(),
        })
        .collect()
}
