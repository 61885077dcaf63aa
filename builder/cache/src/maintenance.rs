//! Maintenance of caches whose files can be listed: object storage, a directory, WebDAV.

use crate::cache::MAX_CONCURRENT_REQUESTS;
use crate::publish::VERSION_FILE;
use crate::storage::{Storage, StorageFault};
use crate::{Cache, CacheError, record};
use futures_util::{StreamExt as _, stream};
use imgbuild_base::{Digest, Hasher, with_causes};
use imgbuild_store::{StepKey, StepKind, StepResult};
use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

/// Grace period for new objects, whose record may not have been uploaded yet.
const UPLOAD_GRACE_PERIOD: Duration = Duration::from_hours(24);

/// Usage statistics of a cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheContents {
    /// Number of step result records.
    pub records: usize,
    pub objects: usize,
    pub bytes: u64,
}

/// The result of verifying a cache.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CacheVerifyReport {
    /// Totals of the files checked.
    pub usage: CacheContents,
    /// Files whose content does not match their name, each with the reason.
    pub wrong: Vec<String>,
}

/// The result of garbage-collecting a cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CacheGcReport {
    pub removed: CacheContents,
    pub kept: CacheContents,
}

struct CacheFile {
    name: String,
    size: u64,
    changed: SystemTime,
}

impl Cache {
    /// Returns the usage statistics of the first cache.
    pub fn usage(&self) -> Result<CacheContents, CacheError> {
        self.with_first(async |place| {
            let (records, objects) = (
                list_files(place, "ac").await?,
                list_files(place, "cas").await?,
            );
            Ok(summarize_usage(&records, &objects))
        })
    }

    /// Verifies every file in the first cache: the digests of objects, and the signatures of
    /// records from trusted keys.
    pub fn check(&self) -> Result<CacheVerifyReport, CacheError> {
        self.with_first(async |place| {
            let (records, objects) = (
                list_files(place, "ac").await?,
                list_files(place, "cas").await?,
            );
            let mut wrong = Vec::new();
            for file in &records {
                if let Err(problem) = self.verify_record(place, &file.name).await? {
                    wrong.push(format!("ac/{}: {problem}", file.name));
                }
            }
            let mut digests = stream::iter(&objects)
                .map(|file| async move { (file, hash_file(place, file).await) })
                .buffered(MAX_CONCURRENT_REQUESTS);
            while let Some((file, digest)) = digests.next().await {
                if digest?.to_string() != file.name {
                    wrong.push(format!(
                        "cas/{}: content does not match the name",
                        file.name
                    ));
                }
            }
            Ok(CacheVerifyReport {
                usage: summarize_usage(&records, &objects),
                wrong,
            })
        })
    }

    /// Removes files older than `age` from the first cache: records first, then unreferenced
    /// objects. This is safe during builds, which treat removed files as cache misses.
    ///
    /// Only files that imgbuild has uploaded are removed. Other tools' caches have the same
    /// directories.
    pub fn collect(&self, age: Duration, dry_run: bool) -> Result<CacheGcReport, CacheError> {
        let now = SystemTime::now();
        let is_older = |file: &CacheFile, age: Duration| {
            now.duration_since(file.changed).is_ok_and(|old| old >= age)
        };
        self.with_first(async |place| {
            let is_ours = place.has(VERSION_FILE).await?;
            let records = list_files(place, "ac").await?;
            let (old, records): (Vec<_>, Vec<_>) = records.into_iter().partition(|file| {
                is_ours && parse_record_name(&file.name).is_some() && is_older(file, age)
            });
            if !dry_run {
                for file in &old {
                    place.remove(&format!("ac/{}", file.name)).await?;
                }
            }
            let mut named = BTreeSet::new();
            for file in &records {
                let text = place
                    .read(&format!("ac/{}", file.name), record::LARGEST)
                    .await?;
                named.extend(
                    text.iter()
                        .flat_map(|text| record::referenced_objects(text)),
                );
            }
            // List objects after reading the records, since an object is uploaded before the record
            // that references it.
            let (unnamed, objects): (Vec<_>, Vec<_>) = list_files(place, "cas")
                .await?
                .into_iter()
                .partition(|file| {
                    is_ours
                        && file.name.parse::<Digest>().is_ok()
                        && !named.contains(&file.name)
                        && is_older(file, age.max(UPLOAD_GRACE_PERIOD))
                });
            if !dry_run {
                for file in &unnamed {
                    place.remove(&format!("cas/{}", file.name)).await?;
                }
            }
            Ok(CacheGcReport {
                removed: summarize_usage(&old, &unnamed),
                kept: summarize_usage(&records, &objects),
            })
        })
    }

    fn with_first<T>(
        &self,
        work: impl AsyncFnOnce(&Storage) -> Result<T, StorageFault>,
    ) -> Result<T, CacheError> {
        let Some(place) = self.places.first() else {
            return Err(CacheError::NoCache);
        };
        if !place.is_there() {
            return Err(CacheError::Missing(Box::new(place.address.clone())));
        }
        let done = self.runtime.block_on(work(place));
        done.map_err(|fault| CacheError::Faulty {
            address: Box::new(place.address.clone()),
            problem: with_causes(&fault),
        })
    }

    /// Verifies a record if it is from a trusted key. The inner error describes the problem.
    async fn verify_record(
        &self,
        place: &Storage,
        name: &str,
    ) -> Result<Result<(), String>, StorageFault> {
        let Some((step, signer)) = parse_record_name(name) else {
            return Ok(Err("not the name of a record".to_owned()));
        };
        let key = self
            .trusted
            .iter()
            .find(|key| key.id().to_string() == signer);
        let text = place.read(&format!("ac/{name}"), record::LARGEST).await?;
        Ok(match (key, text) {
            (Some(key), Some(text)) => record::verify_and_decode(&text, &step, key)
                .map(|_: StepResult| ())
                .map_err(|error| error.to_string()),
            // The signer is not trusted, or the record was deleted in the meantime.
            _ => Ok(()),
        })
    }
}

/// Parses a record's file name into its step key and signer.
fn parse_record_name(name: &str) -> Option<(StepKey, &str)> {
    let (step, signer) = name.split_once('.')?;
    let (kind, digest) = step.rsplit_once('-')?;
    let kind = StepKind::new(kind).ok()?;
    Some((StepKey::new(kind, digest.parse().ok()?), signer))
}

fn summarize_usage(records: &[CacheFile], objects: &[CacheFile]) -> CacheContents {
    CacheContents {
        records: records.len(),
        objects: objects.len(),
        bytes: records.iter().chain(objects).map(|file| file.size).sum(),
    }
}

async fn list_files(place: &Storage, directory: &str) -> Result<Vec<CacheFile>, StorageFault> {
    Ok(place
        .list(directory)
        .await?
        .into_iter()
        .map(|(name, file)| CacheFile {
            name,
            size: file.size,
            changed: file.last_modified.into(),
        })
        .collect())
}

async fn hash_file(place: &Storage, file: &CacheFile) -> Result<Digest, StorageFault> {
    let mut hasher = Hasher::new();
    let name = format!("cas/{}", file.name);
    let take = |part: &[u8]| {
        hasher.update(part);
        Ok(())
    };
    place.get(&name, file.size, take).await?;
    Ok(hasher.finish())
}
