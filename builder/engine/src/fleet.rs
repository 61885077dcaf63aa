//! Distributes many clusters across independent workers.
//!
//! Each worker is assigned a shard. It derives its clusters deterministically from the recipes and
//! writes a [`WorkerRecord`] of what it built. [`check`] uses all the records to verify that every
//! cluster was built exactly once, and from the same recipes.

use crate::output::put_text;
use crate::project::Project;
use imgbuild_base::{AnyError, Digest, Failure, Hasher, counted, input};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// Version of the record format.
const FORMAT: u32 = 1;
/// File name prefix of worker records.
const RECORD_PREFIX: &str = "fleet-";
/// Name of the checksum file that a build writes.
const SUMS: &str = "SHA256SUMS";

/// A worker's share of the fleet, such as `1/3` for the first of three.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// Zero-based.
    index: usize,
    count: NonZeroUsize,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a shard: expected, for example, 2/3 for the second of three")]
pub struct ShardError(String);

impl Shard {
    /// Iterates over all `count` shards.
    pub fn all(count: NonZeroUsize) -> impl Iterator<Item = Self> {
        (0..count.get()).map(move |index| Self { index, count })
    }
}

impl FromStr for Shard {
    type Err = ShardError;

    fn from_str(text: &str) -> Result<Self, ShardError> {
        let wrong = || ShardError(text.to_owned());
        let (number, count) = text.split_once('/').ok_or_else(wrong)?;
        let number: usize = number.parse().map_err(|_| wrong())?;
        let count: NonZeroUsize = count.parse().map_err(|_| wrong())?;
        let index = number.checked_sub(1).filter(|index| *index < count.get());
        index.map(|index| Self { index, count }).ok_or_else(wrong)
    }
}

impl std::fmt::Display for Shard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.index + 1, self.count)
    }
}

#[derive(Debug)]
pub struct Fleet {
    projects: Vec<Project>,
}

impl Fleet {
    /// Loads the recipes in a directory, or a single recipe file. Base recipes that others extend
    /// do not count as clusters.
    ///
    /// # Errors
    /// Fails if there are no recipes or two share a name. Errors from `find` are passed on.
    pub fn find(
        place: &Path,
        find: impl Fn(&str) -> Result<Project, AnyError>,
    ) -> Result<Self, AnyError> {
        let mut files = vec![place.to_owned()];
        if place.is_dir() {
            let entries = fs_err::read_dir(place)?;
            let paths: Vec<PathBuf> = entries
                .map(|entry| Ok(entry?.path()))
                .collect::<io::Result<_>>()?;
            let is_recipe = |path: &PathBuf| path.extension().is_some_and(|end| end == "toml");
            files = paths.into_iter().filter(is_recipe).collect();
            files.sort();
            let texts: Vec<String> = files
                .iter()
                .map(input::read_to_string)
                .collect::<io::Result<_>>()?;
            let texts = texts.iter().map(String::as_str);
            let bases =
                imgbuild_recipe::find_base_files(files.iter().map(PathBuf::as_path).zip(texts));
            files.retain(|file| !bases.contains(file));
        }
        let projects: Vec<Project> = files
            .iter()
            .map(|file| find(&file.to_string_lossy()))
            .collect::<Result<_, _>>()?;
        let mut names = BTreeSet::new();
        for project in &projects {
            if !names.insert(project.name()) {
                return Err(
                    Failure::Recipe.error(format!("two recipes are named {}", project.name()))
                );
            }
        }
        if projects.is_empty() {
            Err(Failure::Recipe.error(format!("no recipes found in {}", place.display())))
        } else {
            Ok(Self { projects })
        }
    }

    /// Removes the clusters that have no release of their own.
    pub fn remove_followers(&mut self) {
        (self.projects).retain(|project| project.recipe.followed_release().is_none());
    }

    pub fn projects(&self) -> &[Project] {
        &self.projects
    }

    /// Returns a shard's clusters, sorted by name. Clusters are assigned largest first, each to the
    /// least loaded worker.
    pub fn shard_projects(&self, shard: Shard) -> Vec<&Project> {
        let sizes = self
            .projects
            .iter()
            .map(|project| project.recipe.nodes.len());
        let workers = assign_to_workers(&sizes.collect::<Vec<_>>(), shard.count);
        self.projects
            .iter()
            .zip(workers)
            .filter(|(_, worker)| *worker == shard.index)
            .map(|(project, _)| project)
            .collect()
    }

    /// Hashes all recipes and locks. Workers with different digests are building different fleets.
    fn digest(&self) -> io::Result<Digest> {
        let mut hasher = Hasher::new();
        for project in &self.projects {
            let lock = project
                .lock_path()
                .ok()
                .filter(|path| path.exists())
                .map(input::read)
                .transpose()?;
            hasher.field(project.name());
            hasher.field(project.text());
            hasher.field(lock.unwrap_or_default());
        }
        Ok(hasher.finish())
    }

    /// Writes a worker's record. `out` must contain a directory for each of the worker's clusters.
    ///
    /// # Errors
    /// Fails if a cluster's checksums cannot be read or the record cannot be written.
    pub fn write_record(&self, shard: Shard, out: &Path) -> Result<PathBuf, AnyError> {
        let built = self.shard_projects(shard).into_iter().map(|project| {
            let sums = input::read(out.join(project.name()).join(SUMS))?;
            Ok((project.name().to_owned(), Digest::of(&sums)))
        });
        let record = WorkerRecord {
            format: FORMAT,
            plan: self.digest()?,
            shard: shard.index + 1,
            of: shard.count,
            all: self
                .projects
                .iter()
                .map(|one| one.name().to_owned())
                .collect(),
            built: built.collect::<io::Result<_>>()?,
        };
        let path = out.join(format!(
            "{RECORD_PREFIX}{}-of-{}.json",
            record.shard, record.of
        ));
        let text = serde_json::to_string_pretty(&record).map_err(io::Error::from)?;
        put_text(&path, &text)?;
        Ok(path)
    }
}

/// Returns the worker assigned to each of `sizes`.
fn assign_to_workers(sizes: &[usize], workers: NonZeroUsize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..sizes.len()).collect();
    // The sort is stable, so ties stay in alphabetical order.
    order.sort_by_key(|&piece| std::cmp::Reverse(sizes[piece]));
    let mut loads = vec![0; workers.get()];
    let mut whose = vec![0; sizes.len()];
    for piece in order {
        let least = (0..loads.len())
            .min_by_key(|&worker| loads[worker])
            .unwrap_or_default();
        loads[least] += sizes[piece];
        whose[piece] = least;
    }
    whose
}

/// A record of the clusters that one worker built.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct WorkerRecord {
    #[serde(rename = "imgbuild-fleet")]
    format: u32,
    plan: Digest,
    /// One-based.
    shard: usize,
    of: NonZeroUsize,
    /// The names of all clusters.
    all: BTreeSet<String>,
    /// Digest of the checksum file of each cluster that this worker built.
    built: BTreeMap<String, Digest>,
}

/// A fleet in which every cluster has been built.
#[derive(Debug)]
pub struct CompleteFleet {
    pub clusters: usize,
    /// Combined checksum file for all clusters, with paths relative to the output directory.
    pub sums: PathBuf,
}

/// Checks that the merged output of all workers contains every cluster of one fleet, and writes a
/// combined checksum file.
///
/// # Errors
/// Fails if anything is missing or was built from different recipes, and reports which.
pub fn check(out: &Path) -> Result<CompleteFleet, AnyError> {
    let mut records = Vec::new();
    for entry in fs_err::read_dir(out)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with(RECORD_PREFIX) && name.ends_with(".json") {
            let text = input::read(&path)?;
            let record: WorkerRecord = serde_json::from_slice(&text).map_err(|error| {
                let doing = format!("{} is not a fleet record", path.display());
                Failure::Storage.error(error).while_doing(doing)
            })?;
            records.push(record);
        }
    }
    let incomplete = |why: String| {
        let text = format!("the fleet is incomplete: {why}");
        Err(Failure::Verify.error(text))
    };
    let Some(first) = records.first() else {
        return incomplete(format!(
            "no worker has written a record to {}",
            out.display()
        ));
    };
    if records
        .iter()
        .any(|record| (record.plan, record.of) != (first.plan, first.of))
    {
        return incomplete(
            "its workers used different recipes, locks or numbers of shards".to_owned(),
        );
    }
    let there: BTreeSet<usize> = records.iter().map(|record| record.shard).collect();
    let missing: Vec<String> = (1..=first.of.get())
        .filter(|part| !there.contains(part))
        .map(|part| format!("{part}/{}", first.of))
        .collect();
    if !missing.is_empty() {
        return incomplete(format!("the shards {} are missing", missing.join(", ")));
    }
    let mut lines = String::new();
    let mut built = BTreeSet::new();
    for (name, digest) in records.iter().flat_map(|record| &record.built) {
        let sums = input::read_to_string(out.join(name).join(SUMS))?;
        if Digest::of(sums.as_bytes()) != *digest {
            return incomplete(format!("{name} has changed since its worker wrote it"));
        }
        for line in sums.lines() {
            let (sum, file) = line.split_once("  ").unwrap_or_default();
            lines.push_str(&format!("{sum}  {name}/{file}\n"));
        }
        built.insert(name);
    }
    let missing = first
        .all
        .iter()
        .filter(|name| !built.contains(name))
        .count();
    if missing > 0 {
        return incomplete(format!(
            "{} not built by any worker",
            counted(missing, "cluster")
        ));
    }
    let sums = out.join(SUMS);
    put_text(&sums, &lines)?;
    Ok(CompleteFleet {
        clusters: built.len(),
        sums,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn shards_are_numbered_from_one() {
        let part = |text: &str| text.parse::<Shard>();
        assert_eq!(
            part("1/1"),
            Ok(Shard {
                index: 0,
                count: NonZeroUsize::MIN
            })
        );
        assert_eq!(part("3/4").unwrap().to_string(), "3/4");
        for bad in ["", "0/3", "4/3", "1/0", "1", "a/b", "1/3/5"] {
            assert!(part(bad).is_err(), "{bad}");
        }
    }

    proptest! {
        #[test]
        fn load_is_balanced_across_workers(
            sizes in prop::collection::vec(1usize..8, 0..60),
            workers in 1usize..9,
        ) {
            let workers = NonZeroUsize::new(workers).unwrap();
            let whose = assign_to_workers(&sizes, workers);
            let load = |worker| {
                sizes.iter().zip(&whose).filter(|(_, whose)| **whose == worker).map(|(size, _)| *size).sum::<usize>()
            };
            let loads: Vec<usize> = (0..workers.get()).map(load).collect();
            let largest = sizes.iter().max().copied().unwrap_or_default();
            let (least, most) = (loads.iter().min().unwrap(), loads.iter().max().unwrap());
            prop_assert!(most - least <= largest, "{loads:?}");
            prop_assert_eq!(loads.iter().sum::<usize>(), sizes.iter().sum::<usize>());
        }
    }
}
