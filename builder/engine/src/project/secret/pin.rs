//! Records a secret in an existing lock.

use crate::lock::Lock;
use crate::project::Project;
use crate::project::authority::AuthorityFiles;
use crate::project::epoch::BuildTimes;
use crate::project::last_keys::find_last_keys;
use crate::project::secret::SecretFile;
use crate::project::secret::history::{check_secret, is_unrelated, record_secret};
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_cluster::{Composer, KeyGenerations, RecipeFiles, RotationStage};
use imgbuild_pki::{ClusterSecret, FormerSecret};

/// Writes the secret in `file` into the lock, and returns it.
pub fn pin_secret(
    project: &Project,
    file: &SecretFile,
    events: &Events,
) -> Result<ClusterSecret, AnyError> {
    let (old, writer) = (project.existing_lock()?, project.lock_writer()?);
    let secret = file.read_any(None, events)?;
    check_secret(&secret, file.path(), &old)?;
    if is_unrelated(&secret, &old) && old.former_secrets.iter().any(FormerSecret::has_secret) {
        let error = Failure::Lock.error(format!(
            "{} is not the secret that the lock records, and its former secrets would be lost",
            file.path().display()
        ));
        return Err(error.hint(
            "pass the right one with --secret FILE. For a new cluster, create a new recipe with \
             `imgbuild init`",
        ));
    }
    if is_unrelated(&secret, &old) && old.keys() != KeyGenerations::default() {
        let error = Failure::Lock.error(format!(
            "the lock's [keys] count the replacements in a cluster whose secret is not {}",
            file.path().display()
        ));
        return Err(error.hint(
            "get this cluster's own lock from git, or pass the right secret with --secret FILE. If no node \
             has ever used this secret, delete the lock's [keys] first",
        ));
    }
    let mut lock = record_secret(&secret, old.clone());
    let mut keys = find_latest_keys(project, &lock, &secret)?;
    if keys != old.keys() {
        // New nodes must not trust a CA that may have been revoked since.
        while keys.rotation_stage() != RotationStage::Settled {
            keys = keys.next_authority();
            keys.ssh = keys.ssh.current_only();
        }
        lock = lock.with_keys(keys);
        events.warn(
            "the lock was behind, and now has the latest keys that the secret and the last build show. \
             Use it only for new nodes: if nodes still run, undo this, and run `imgbuild deploy NAME \
             --keep-ids`",
        );
    }
    writer.write(&lock.to_text()?)?;
    Ok(secret)
}

fn find_latest_keys(
    project: &Project,
    lock: &Lock,
    secret: &ClusterSecret,
) -> Result<KeyGenerations, AnyError> {
    let recipe = &project.recipe;
    // The key of an own CA need not be on this machine.
    if AuthorityFiles::default()
        .find_generation(recipe, lock.keys())
        .is_some()
    {
        return Ok(lock.keys());
    }
    let (issuance, sources) = (BuildTimes::of(lock)?.issuance(lock), RecipeFiles::default());
    let composer = Composer::new(recipe, secret, issuance, &sources)?;
    find_last_keys(&composer, recipe, &project.out_path())
}
