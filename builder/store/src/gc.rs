//! Disk usage and garbage collection.

use crate::error::StoreError;
use crate::files::{list_directory, remove_if_exists};
use crate::lock::{self, LockMode};
use crate::result::{StepKey, StepKind, StepResult};
use crate::roots::{RootContent, Roots};
use crate::store::Store;
use imgbuild_base::Digest;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// Rules for what [`Store::gc`] may remove. Anything reachable from a root is always kept, and
/// results that reference missing objects are always removed.
#[derive(Clone, Debug)]
pub struct GcPolicy {
    /// The current time, from which ages are measured.
    pub now: SystemTime,
    /// Removes entries that have been unused for this long. `Some(ZERO)` removes everything not
    /// reachable from a root.
    pub older_than: Option<Duration>,
    /// Removes the least recently used entries until at most this many bytes remain.
    pub max_size: Option<u64>,
    /// Owners, by name or identity, whose roots are also removed, releasing whatever only they
    /// reference. Each must exist, and a name must be unambiguous.
    pub forget: BTreeSet<String>,
    /// Report what would be removed without removing it.
    pub dry_run: bool,
}

/// The entries that [`Store::gc`] removed, or would remove in a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GcReport {
    /// Step results, sorted by key.
    pub results: Vec<StepKey>,
    /// Sorted by digest.
    pub objects: Vec<Digest>,
    pub partials: u64,
    /// Total size of the removed objects, partial downloads and workspaces, in bytes.
    pub freed: u64,
    pub kept_objects: u64,
    /// Total size of the remaining objects and workspaces, in bytes.
    pub kept: u64,
}

/// Disk usage of the store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoreContents {
    /// Usage by step kind. An object referenced by several results is counted for each of them.
    pub kinds: BTreeMap<StepKind, KindUsage>,
    /// All objects, each counted once.
    pub objects: KindUsage,
    /// Objects that no result references.
    pub unreferenced: KindUsage,
    /// Interrupted downloads.
    pub partials: KindUsage,
    /// Intermediate files, such as compiled Go packages.
    pub workspaces: KindUsage,
}

/// An entry count and total size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KindUsage {
    pub count: u64,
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

/// A listing of everything in the store directory.
struct Inventory {
    results: BTreeMap<StepKey, (FoundFile, Option<StepResult>)>,
    objects: BTreeMap<Digest, FoundFile>,
    partials: Vec<FoundFile>,
}

impl Inventory {
    fn scan(store: &Store) -> Result<Self, StoreError> {
        let mut objects = BTreeMap::new();
        for (_, directory) in list_directory(&store.directory.layout.objects())? {
            for (name, path) in list_directory(&directory)? {
                if let (Ok(digest), Some(found)) = (name.parse(), stat_file(path)?) {
                    objects.insert(digest, found);
                }
            }
        }
        let mut results = BTreeMap::new();
        for (key, path) in store.result_files()? {
            let Some(found) = stat_file(path)? else {
                continue;
            };
            let result = fs_err::read(&found.path)
                .ok()
                .and_then(|text| StepResult::of_file(&text));
            results.insert(key, (found, result));
        }
        let mut partials = Vec::new();
        for (_, path) in list_directory(&store.directory.layout.partials())? {
            partials.extend(stat_file(path)?);
        }
        Ok(Self {
            results,
            objects,
            partials,
        })
    }
}

/// Reads a file's metadata, or returns `None` if it has been removed in the meantime.
fn stat_file(path: PathBuf) -> Result<Option<FoundFile>, StoreError> {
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
    /// Removes everything that `policy` allows. Requires exclusive access: no other process or
    /// handle may have the store open, and no writer may be active.
    ///
    /// # Errors
    /// Returns [`StoreError::InUse`] if the store is in use, or else any file system error.
    pub fn gc(&self, policy: &GcPolicy) -> Result<GcReport, StoreError> {
        if policy.dry_run {
            return self.collect_garbage(policy);
        }
        self.directory.require_writable("collecting garbage")?;
        let in_use = || StoreError::InUse {
            path: self.path().to_owned(),
        };
        if Arc::strong_count(&self.directory) > 1 {
            return Err(in_use());
        }
        let lease = self.directory.lease.as_ref().ok_or_else(in_use)?;
        // Locking an already locked handle has unspecified behaviour, so release it first.
        lock::release_lock(lease)?;
        let alone = lock::try_acquire(lease, LockMode::Exclusive)?;
        let collected = if alone {
            self.collect_garbage(policy)
        } else {
            Err(in_use())
        };
        lock::release_lock(lease)?;
        lock::acquire_blocking(lease, LockMode::Shared)?;
        collected
    }

    fn collect_garbage(&self, policy: &GcPolicy) -> Result<GcReport, StoreError> {
        let mut all = Inventory::scan(self)?;
        let roots = Roots::read(&self.directory.layout, &policy.forget)?;
        let doomed = select_garbage(&all, &roots.kept, policy);
        let mut report = GcReport::default();
        if !policy.dry_run {
            for root in &roots.forgotten {
                remove_if_exists(root)?;
            }
        }
        // Remove results first, so that an interruption never leaves one that references a missing
        // object.
        for key in doomed.results {
            if let Some((found, _)) = all.results.remove(&key) {
                if !policy.dry_run {
                    remove_if_exists(&found.path)?;
                }
                report.results.push(key);
            }
        }
        for digest in doomed.objects {
            if let Some(found) = all.objects.remove(&digest) {
                if !policy.dry_run {
                    remove_if_exists(&found.path)?;
                }
                report.freed += found.len;
                report.objects.push(digest);
            }
        }
        for found in all.partials.iter().filter(|found| policy.is_old(found)) {
            if !policy.dry_run {
                remove_if_exists(&found.path)?;
            }
            report.freed += found.len;
            report.partials += 1;
        }
        if !policy.dry_run {
            // No other process has the store open, so none can hold or wait for these locks.
            for (_, path) in list_directory(&self.directory.layout.locks())? {
                remove_if_exists(&path)?;
            }
        }
        report.kept_objects = all.objects.len() as u64;
        report.kept = all.objects.values().map(|found| found.len).sum();
        // Workspaces only save time, so they get the space that objects leave.
        for (used, path, len) in self.list_workspaces()?.into_iter().rev() {
            let found = FoundFile { path, len, used };
            let fits = policy.max_size.is_none_or(|max| report.kept + len <= max);
            if fits && !policy.is_old(&found) {
                report.kept += len;
                continue;
            }
            if !policy.dry_run {
                crate::workspace::remove_recursively(&found.path)?;
            }
            report.freed += len;
        }
        Ok(report)
    }

    /// Returns the store's disk usage, by step kind.
    ///
    /// # Errors
    /// Fails if the store directory cannot be read.
    pub fn du(&self) -> Result<StoreContents, StoreError> {
        let all = Inventory::scan(self)?;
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
        for (_, _, len) in self.list_workspaces()? {
            usage.workspaces.add(len);
        }
        Ok(usage)
    }
}

impl GcPolicy {
    fn is_old(&self, found: &FoundFile) -> bool {
        // A future timestamp means that a machine with a different clock just used the file.
        let age = self.now.duration_since(found.used).unwrap_or_default();
        self.older_than.is_some_and(|limit| age >= limit)
    }
}

struct Unreferenced {
    results: BTreeSet<StepKey>,
    objects: BTreeSet<Digest>,
}

/// Selects the entries to remove. Pure and deterministic.
fn select_garbage(all: &Inventory, roots: &RootContent, policy: &GcPolicy) -> Unreferenced {
    let mut doomed = Unreferenced {
        results: BTreeSet::new(),
        objects: BTreeSet::new(),
    };
    // Reference counts of objects, from surviving results and from roots.
    let mut named: BTreeMap<Digest, u64> = BTreeMap::new();
    for digest in &roots.objects {
        *named.entry(*digest).or_default() += 1;
    }
    let whole = |result: &Option<StepResult>| {
        result.as_ref().is_some_and(|result| {
            let there = |digest| all.objects.get(digest).map(|found| found.len);
            result
                .outputs
                .values()
                .all(|output| there(&output.digest) == Some(output.len))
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

    // Oldest first, with ties broken by name for determinism.
    enum GcCandidate<'a> {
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
            candidates.push((found.used, name, GcCandidate::Result(key, result)));
        }
    }
    for (digest, found) in &all.objects {
        if !named.contains_key(digest) && !doomed.objects.contains(digest) {
            let name = digest.to_string();
            candidates.push((found.used, name, GcCandidate::Object(*digest)));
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
            GcCandidate::Object(digest) => drop(digest),
            GcCandidate::Result(key, result) => {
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
