//! Publishes local results to a cache.

use crate::cache::MAX_CONCURRENT_REQUESTS;
use crate::storage::{Storage, StorageFault};
use crate::{Cache, CacheError, record};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use imgbuild_attest::sign::SigningKey;
use imgbuild_base::event::Unit;
use imgbuild_base::with_causes;
use imgbuild_store::{ExpectedObject, StepKey, StepResult, Store, VerifiedObject};

/// The file that holds a cache's layout version.
pub(crate) const VERSION_FILE: &str = "imgbuild-cache";

impl Cache {
    /// Publishes local results and fetched inputs to the first cache, and never to a later one,
    /// which may have different readers. Existing files are not overwritten. Does nothing without a
    /// signing key.
    ///
    /// Objects are uploaded before the record that references them, so an interruption leaves the
    /// cache consistent.
    ///
    /// # Errors
    /// Fails if the store cannot be read, or on a cache problem in strict mode.
    pub fn publish(
        &self,
        store: &Store,
        results: &[(StepKey, StepResult)],
        inputs: &[ExpectedObject<'_>],
    ) -> Result<(), CacheError> {
        let (Some(key), Some(place)) = (&self.signer, self.places.first()) else {
            return Ok(());
        };
        if !place.is_open() {
            self.events().warn_once(format!(
                "not uploading results, because the cache {} has failed",
                place.address
            ));
            return Ok(());
        }
        let own: Vec<_> = results
            .iter()
            .filter(|(_, result)| result.signer.is_none())
            .collect();
        let total = Some((own.len() + inputs.len()) as u64);
        let what = format!("publishing to {}", place.address);
        let task = self.events().start(what, total, Unit::Items);
        let all = async {
            ensure_layout_version(place).await?;
            for (step, result) in own {
                publish_result(store, place, key, step, result).await?;
                task.advance(1);
            }
            let inputs = stream::iter(inputs).map(|input| async {
                let Some(object) = store.read(input).map_err(PublishFault::Store)? else {
                    return Ok(());
                };
                upload_if_missing(place, &object).await?;
                task.advance(1);
                Ok::<_, PublishFault>(())
            });
            inputs
                .buffer_unordered(MAX_CONCURRENT_REQUESTS)
                .try_collect::<()>()
                .await
        };
        match self.runtime.block_on(all) {
            Ok(()) => task.done(),
            Err(PublishFault::Store(error)) => return Err(error.into()),
            Err(PublishFault::Cache(fault)) => self.disable(place, &with_causes(&fault))?,
            Err(PublishFault::Record(error)) => self.disable(place, &error.to_string())?,
            Err(PublishFault::OtherLayout) => {
                self.disable(
                    place,
                    "its layout is not supported by this version of imgbuild",
                )?;
            }
        }
        Ok(())
    }
}

/// The cause of a failure to publish.
enum PublishFault {
    Store(imgbuild_store::StoreError),
    Cache(StorageFault),
    Record(record::RecordError),
    OtherLayout,
}

impl From<StorageFault> for PublishFault {
    fn from(fault: StorageFault) -> Self {
        Self::Cache(fault)
    }
}

/// Checks the cache's layout version, writing it if it is missing.
async fn ensure_layout_version(place: &Storage) -> Result<(), PublishFault> {
    let own = record::FORMAT.to_string();
    match place.read(VERSION_FILE, record::LARGEST).await? {
        None => Ok(place.put(VERSION_FILE, own.into()).await?),
        Some(text) if text.trim_ascii() == own.as_bytes() => Ok(()),
        Some(_) => Err(PublishFault::OtherLayout),
    }
}

async fn publish_result(
    store: &Store,
    place: &Storage,
    key: &SigningKey,
    step: &StepKey,
    result: &StepResult,
) -> Result<(), PublishFault> {
    let name = record::path_in_cache(step, &key.id().to_string());
    if place.read(&name, record::LARGEST).await?.is_some() {
        return Ok(());
    }
    for output in result.outputs.keys() {
        // Skip a corrupt object. The next build recreates and publishes it.
        let Some(object) = store.output(result, output).map_err(PublishFault::Store)? else {
            return Ok(());
        };
        upload_if_missing(place, &object).await?;
    }
    let text = record::encode_and_sign(step, result, key).map_err(PublishFault::Record)?;
    Ok(place.put(&name, text.into()).await?)
}

async fn upload_if_missing(place: &Storage, object: &VerifiedObject) -> Result<(), StorageFault> {
    let name = format!("cas/{}", object.digest());
    if place.has(&name).await? {
        Ok(())
    } else {
        place.put(&name, object.bytes().clone()).await
    }
}
