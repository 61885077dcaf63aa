//! Adding what was built here to a cache.

use crate::cache::AT_ONCE;
use crate::storage::{Storage, StorageFault};
use crate::{Cache, CacheError, record};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use imgbuild_attest::sign::SigningKey;
use imgbuild_base::event::Unit;
use imgbuild_base::with_causes;
use imgbuild_store::{ExpectedObject, StepKey, StepResult, Store, VerifiedObject};

/// The file that says which layout a cache has.
const MARK: &str = "imgbuild-cache";

impl Cache {
    /// Publishes results of this machine, and inputs that it fetched, in the first cache. What
    /// already exists stays. Nothing is published without a key that signs.
    ///
    /// Objects come before the record that names them, so that whatever interrupts this leaves a sound
    /// cache.
    ///
    /// # Errors
    /// When the store cannot be read, or the cache is at fault and that is not to be overlooked.
    pub fn publish(
        &self,
        store: &Store,
        results: &[(StepKey, StepResult)],
        inputs: &[ExpectedObject<'_>],
    ) -> Result<(), CacheError> {
        let (Some(key), Some(place)) = (&self.signer, self.open_places().next()) else {
            return Ok(());
        };
        let own = results.iter().filter(|(_, result)| result.signer.is_none());
        let own: Vec<_> = own.collect();
        let total = Some((own.len() + inputs.len()) as u64);
        let what = format!("publishing in {}", place.address);
        let task = self.events().start(what, total, Unit::Items);
        let all = async {
            mark(place).await?;
            for (step, result) in own {
                publish(store, place, key, step, result).await?;
                task.advance(1);
            }
            let inputs = stream::iter(inputs).map(|input| async {
                let Some(object) = store.read(input).map_err(PublishFault::Store)? else {
                    return Ok(());
                };
                add(place, &object).await?;
                task.advance(1);
                Ok::<_, PublishFault>(())
            });
            inputs.buffer_unordered(AT_ONCE).try_collect::<()>().await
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

/// Whose fault it is that something was not published.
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

/// Says which layout the cache has, or sees that it is this one.
async fn mark(place: &Storage) -> Result<(), PublishFault> {
    let own = record::FORMAT.to_string();
    match place.read(MARK, record::LARGEST).await? {
        None => Ok(place.put(MARK, own.into()).await?),
        Some(text) if text.trim_ascii() == own.as_bytes() => Ok(()),
        Some(_) => Err(PublishFault::OtherLayout),
    }
}

async fn publish(
    store: &Store,
    place: &Storage,
    key: &SigningKey,
    step: &StepKey,
    result: &StepResult,
) -> Result<(), PublishFault> {
    let name = record::name(step, &key.id().to_string());
    if place.read(&name, record::LARGEST).await?.is_some() {
        return Ok(());
    }
    for output in result.outputs.keys() {
        // One that was damaged since is created again by the next build, which publishes it.
        let Some(object) = store.output(result, output).map_err(PublishFault::Store)? else {
            return Ok(());
        };
        add(place, &object).await?;
    }
    let text = record::write(step, result, key).map_err(PublishFault::Record)?;
    Ok(place.put(&name, text.into()).await?)
}

async fn add(place: &Storage, object: &VerifiedObject) -> Result<(), StorageFault> {
    let name = format!("cas/{}", object.digest());
    match place.has(&name).await? {
        true => Ok(()),
        false => place.put(&name, object.bytes().clone()).await,
    }
}
