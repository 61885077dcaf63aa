//! What the store takes up, and how it gets smaller.

use crate::error::StoreError;
use crate::files::{entries, remove};
use crate::lock::{self, LockMode};
use crate::result::{StepKey, StepKind, StepResult};
use crate::roots::{RootContent, Roots};
use crate::store::Store;
use imgbuild_base::Digest;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// What [`Store::gc`] may remove. What a root reaches always stays; results that name missing
/// objects always go.
#[derive(Clone, Debug)]
pub struct GcPolicy {
    /// The time that ages are counted from: the caller's clock.
    pub now: SystemTime,
    /// Removes what was last used longer ago than this; `Some(ZERO)` everything without a root.
    pub older_than: Option<Duration>,
    /// Removes what was used longest ago until no more bytes than this remain.
    pub max_size: Option<u64>,
    /// Owners whose roots are removed too, by name or identity, so that what only they reach may
    /// go. They must be there, and a name must mean one owner only.
    pub forget: BTreeSet<String>,
    /// Only says what would be removed.
    pub dry_run: bool,
}

/// What [`Store::gc`] removed, or would have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GcReport {
    /// Results of steps, in the order of their keys.
    pub results: Vec<StepKey>,
    /// Objects, in the order of their digests.
    pub objects: Vec<Digest>,
    pub partials: u64,
    /// The bytes of those objects and downloads.
    pub freed: u64,
    pub kept_objects: u64,
    /// Their bytes.
    pub kept: u64,
}

/// What the store holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoreContents {
    /// By kind of step. An object that several results name counts for each of them.
    pub kinds: BTreeMap<StepKind, KindUsage>,
    /// All objects, each once.
    pub objects: KindUsage,
    /// Objects that no result names.
    pub unreferenced: KindUsage,
    /// Downloads that were cut off.
    pub partials: KindUsage,
}

/// A number of things and their bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KindUsage {
    pub count: u64,
    /// Their bytes together.
    pub bytes: u64,
}

impl KindUsage {
    fn add(&mut self, bytes: u64) {
        self.count += 1;
        self.bytes += bytes;
    }
}

struct FoundFile {
    path: PathBuf,
    len: u64,
    used: SystemTime,
}

/// All there is, as it lies on the disk.
struct Inventory {
    results: BTreeMap<StepKey, (FoundFile, Option<StepResult>)>,
    objects: BTreeMap<Digest, FoundFile>,
    partials: Vec<FoundFile>,
}

impl Inventory {
    fn take(store: &Store) -> Result<Self, StoreError> {
        let mut objects = BTreeMap::new();
        for (_, directory) in entries(&store.directory.layout.objects())? {
            for (name, path) in entries(&directory)? {
                if let (Ok(digest), Some(found)) = (name.parse(), found(path)?) {
                    objects.insert(digest, found);
                }
            }
        }
        let mut results = BTreeMap::new();
        for (key, path) in store.result_files()? {
            let Some(found) = found(path)? else { continue };
            let result = fs_err::read(&found.path).ok();
            let result = result.and_then(|text| StepResult::of_file(&text));
            results.insert(key, (found, result));
        }
        let mut partials = Vec::new();
        for (_, path) in entries(&store.directory.layout.partials())? {
            partials.extend(found(path)?);
        }
        Ok(Self {
            results,
            objects,
            partials,
        })
    }
}

/// `None` when the file went away meanwhile.
fn found(path: PathBuf) -> Result<Option<FoundFile>, StoreError> {
    match fs_err::symlink_metadata(&path) {
        Ok(metadata) => {
            let used = metadata
                .modified()
                .map_err(StoreError::at("reading", &path))?;
            Ok(Some(FoundFile {
                path,
                len: metadata.len(),
                used,
            }))
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(StoreError::io("reading", &path, error)),
    }
}

impl Store {
    /// Removes what the policy lets go. No other process may have the store open, and this must be
    /// its only handle in the process, with no writer under way.
    ///
    /// # Errors
    /// [`StoreError::InUse`] when one has; otherwise when the file system refuses.
    pub fn gc(&self, policy: &GcPolicy) -> Result<GcReport, StoreError> {
        if policy.dry_run {
            return self.collect(policy);
        }
        self.directory.writable("collecting garbage")?;
        let in_use = || StoreError::InUse {
            path: self.path().to_owned(),
        };
        if Arc::strong_count(&self.directory) > 1 {
            return Err(in_use());
        }
        let lease = self.directory.lease.as_ref().ok_or_else(in_use)?;
        // What a handle that already holds a lock gets is unspecified, so it is given up first.
        lock::release(lease)?;
        let alone = lock::attempt(lease, LockMode::Exclusive)?;
        let collected = if alone {
            self.collect(policy)
        } else {
            Err(in_use())
        };
        lock::release(lease)?;
        lock::wait(lease, LockMode::Shared)?;
        collected
    }

    fn collect(&self, policy: &GcPolicy) -> Result<GcReport, StoreError> {
        let mut all = Inventory::take(self)?;
        let roots = Roots::read(&self.directory.layout, &policy.forget)?;
        let doomed = select(&all, &roots.kept, policy);
        let mut report = GcReport::default();
        if !policy.dry_run {
            for root in &roots.forgotten {
                remove(root)?;
            }
        }
        // Results first: killed in between, no result is left that names a missing object.
        for key in doomed.results {
            if let Some((found, _)) = all.results.remove(&key) {
                if !policy.dry_run {
                    remove(&found.path)?;
                }
                report.results.push(key);
            }
        }
        for digest in doomed.objects {
            if let Some(found) = all.objects.remove(&digest) {
                if !policy.dry_run {
                    remove(&found.path)?;
                }
                report.freed += found.len;
                report.objects.push(digest);
            }
        }
        for found in all.partials.iter().filter(|found| policy.is_old(found)) {
            if !policy.dry_run {
                remove(&found.path)?;
            }
            report.freed += found.len;
            report.partials += 1;
        }
        if !policy.dry_run {
            // No other process has the store open, so none holds or waits for one of these.
            for (_, path) in entries(&self.directory.layout.locks())? {
                remove(&path)?;
            }
        }
        report.kept_objects = all.objects.len() as u64;
        report.kept = all.objects.values().map(|found| found.len).sum();
        Ok(report)
    }

    /// What the store holds, by kind of step.
    ///
    /// # Errors
    /// When the file system refuses to say.
    pub fn du(&self) -> Result<StoreContents, StoreError> {
        let all = Inventory::take(self)?;
        let mut usage = StoreContents::default();
        let mut named = BTreeSet::new();
        for (key, (_, result)) in &all.results {
            let kind = usage.kinds.entry(key.kind().clone()).or_default();
            kind.count += 1;
            for output in result.iter().flat_map(|result| result.outputs.values()) {
                named.insert(output.digest);
                kind.bytes += output.len;
            }
        }
        for (digest, found) in &all.objects {
            usage.objects.add(found.len);
            if !named.contains(digest) {
                usage.unreferenced.add(found.len);
            }
        }
        for found in &all.partials {
            usage.partials.add(found.len);
        }
        Ok(usage)
    }
}

impl GcPolicy {
    fn is_old(&self, found: &FoundFile) -> bool {
        // A file from the future was used just now, by a machine with a different clock.
        let age = self.now.duration_since(found.used).unwrap_or_default();
        self.older_than.is_some_and(|limit| age >= limit)
    }
}

struct Unreferenced {
    results: BTreeSet<StepKey>,
    objects: BTreeSet<Digest>,
}

/// Decides what goes: pure, and the same for the same inventory.
fn select(all: &Inventory, roots: &RootContent, policy: &GcPolicy) -> Unreferenced {
    let mut doomed = Unreferenced {
        results: BTreeSet::new(),
        objects: BTreeSet::new(),
    };
    // How many of the results that stay name each object; roots count as one that stays.
    let mut named: BTreeMap<Digest, u64> = BTreeMap::new();
    for digest in &roots.objects {
        *named.entry(*digest).or_default() += 1;
    }
    let whole = |result: &Option<StepResult>| {
        result.as_ref().is_some_and(|result| {
            let there = |digest| all.objects.get(digest).map(|found| found.len);
            let mut outputs = result.outputs.values();
            outputs.all(|output| there(&output.digest) == Some(output.len))
        })
    };
    for (key, (found, result)) in &all.results {
        let stays = whole(result) && (roots.steps.contains(key) || !policy.is_old(found));
        if !stays {
            doomed.results.insert(key.clone());
            continue;
        }
        for output in result.iter().flat_map(|result| result.outputs.values()) {
            *named.entry(output.digest).or_default() += 1;
        }
    }
    let mut size = 0_u64;
    for (digest, found) in &all.objects {
        if !named.contains_key(digest) && policy.is_old(found) {
            doomed.objects.insert(*digest);
        } else {
            size += found.len;
        }
    }
    let Some(max) = policy.max_size else {
        return doomed;
    };

    // Oldest first; ties by name, so that two runs agree.
    enum Candidate<'a> {
        Result(&'a StepKey, &'a StepResult),
        Object(Digest),
    }
    let mut candidates = Vec::new();
    for (key, (found, result)) in &all.results {
        if let Some(result) = result
            && !doomed.results.contains(key)
            && !roots.steps.contains(key)
        {
            let name = key.to_string();
            candidates.push((found.used, name, Candidate::Result(key, result)));
        }
    }
    for (digest, found) in &all.objects {
        if !named.contains_key(digest) && !doomed.objects.contains(digest) {
            let name = digest.to_string();
            candidates.push((found.used, name, Candidate::Object(*digest)));
        }
    }
    candidates.sort_by(|a, b| (a.0, &a.1).cmp(&(b.0, &b.1)));
    for (_, _, candidate) in candidates {
        if size <= max {
            break;
        }
        let mut drop = |digest: Digest| {
            if doomed.objects.insert(digest) {
                size -= all.objects.get(&digest).map_or(0, |found| found.len);
            }
        };
        match candidate {
            Candidate::Object(digest) => drop(digest),
            Candidate::Result(key, result) => {
                doomed.results.insert(key.clone());
                for output in result.outputs.values() {
                    if let Some(count) = named.get_mut(&output.digest) {
                        *count -= 1;
                        if *count == 0 {
                            drop(output.digest);
                        }
                    }
                }
            }
        }
    }
    doomed
}
