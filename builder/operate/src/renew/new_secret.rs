//! Replaces a cluster's secret. The next CA is derived from the new one, so the stages of
//! [`renew`](crate::renew) move the nodes over.

use crate::advice::{Advice, Urgency};
use crate::cluster_access::{ClusterAccess, require_deploy};
use crate::node::FIRST_BOOT_TIMEOUT;
use imgbuild_base::{AnyError, Events, Failure, input, quoted};
use imgbuild_cluster::{Composer, KeyGenerations, RecipeFiles, RotationStage};
use imgbuild_engine::lock::Lock;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::output::{FileVisibility, replace_file};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::authority::AuthorityFiles;
use imgbuild_engine::project::epoch::BuildTimes;
use imgbuild_engine::project::last_keys::check_last_keys;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::secret::history::{
    HistoryError, check_current, check_secret, complete_secret, is_pinned, locate_former,
    record_secret,
};
use imgbuild_engine::project::secret::{SecretFile, SecretOptions};
use imgbuild_pki::{ClusterSecret, KeptKey, state_key};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{SecretSource, SecureBoot};
use std::collections::BTreeMap;
use zeroize::Zeroizing;

pub(crate) const OWN_CA_WARNING: &str = "this replaces your own CA with one that is derived from the secret, so every \
    client needs new files. The certificates of your CA work until `imgbuild renew NAME --ca --finish`";

/// Writes a new secret, which contains the old one, in the form that `encode` returns.
///
/// The old file is copied first, and the lock is written last. So a run that was interrupted finds both
/// secrets, as does one after the lock was reverted.
pub fn begin(
    project: &Project,
    options: &SecretOptions,
    encode: &dyn Fn(&ClusterSecret) -> Result<Zeroizing<String>, AnyError>,
    events: &Events,
) -> Result<ClusterSecret, AnyError> {
    let (lock_file, lock) = (project.lock_writer()?, project.matching_lock()?);
    let file = SecretFile::new(options, project.secret_path());
    let (path, found) = (file.path(), file.read(None, events)?);
    check_secret(&found, path, &lock)?;
    let copy = locate_former(path, lock.secret.as_deref().unwrap_or_default());
    let is_resumed = !is_pinned(&found, &lock);
    let replace = |new: ClusterSecret, old| -> Result<_, AnyError> {
        let old = complete_secret(old, path, Some(&lock))?;
        check_current(&old, path, &lock)?;
        check_replaceable(&project.recipe, &lock)?;
        check_output(project, &lock, &old)?;
        if has_own_ca(&project.recipe, &lock) {
            events.warn(OWN_CA_WARNING);
        }
        let keeps = list_kept(&project.recipe, &lock, &old);
        Ok(new.replacing(old, keeps))
    };
    let new = if !is_resumed {
        let new = ClusterSecret::generate().map_err(|error| Failure::Other.error(error))?;
        replace(new, found)?
    } else if let Some((former, keeps)) = found.former() {
        // Nodes may already use it, so it must keep exactly the same keys.
        let is_same = lock
            .keys()
            .find_lag(KeyGenerations::from_kept(keeps))
            .is_none();
        if !is_same || !is_pinned(former, &lock) {
            return Err(HistoryError::OldLock(path.to_owned()).into());
        }
        found
    } else {
        // Version 0.4.0 has written the file.
        let mut options = options.clone();
        options.file = None;
        let read = || SecretFile::new(&options, copy.clone()).read(None, events);
        let old = copy.exists().then(read).transpose()?;
        let Some(old) = old.filter(|old| is_pinned(old, &lock)) else {
            let error = Failure::Recipe.error("the lock does not record this secret");
            return Err(error.hint("if the nodes use it, run `imgbuild secret pin NAME` first"));
        };
        replace(found, old)?
    };
    let (text, lock) = (encode(&new)?, record_secret(&new, lock));
    if is_resumed {
        check_output(project, &lock, &new)?;
        events.warn(
            "this is the secret of an earlier `secret replace`, which the lock did not record. If the \
             wrong people could read it, finish this replacement, and then begin another",
        );
    }
    let write_secrets = || {
        if !is_resumed {
            replace_file(
                &copy,
                &Zeroizing::new(input::read(path)?),
                FileVisibility::Owner,
            )?;
            keep_out_of_git(PrivateFile::File(&copy), events);
            events.note(format!("kept the old secret as {}", quoted(&copy)));
        }
        replace_file(path, text.as_bytes(), FileVisibility::Owner)
    };
    lock_file.write_after(write_secrets, &lock.to_text()?)?;
    Ok(new)
}

fn has_own_ca(recipe: &Recipe, lock: &Lock) -> bool {
    let generation = AuthorityFiles::default().find_generation(recipe, lock.keys());
    generation.is_some()
}

fn check_output(project: &Project, lock: &Lock, secret: &ClusterSecret) -> Result<(), AnyError> {
    // Its key need not be on this machine. `renew` compares the lock with the nodes.
    if has_own_ca(&project.recipe, lock) {
        return Ok(());
    }
    let (issuance, sources) = (BuildTimes::of(lock)?.issuance(lock), RecipeFiles::default());
    let composer = Composer::new(&project.recipe, secret, issuance, &sources)?;
    check_last_keys(&composer, &project.recipe, &project.out_path())
}

fn check_replaceable(recipe: &Recipe, lock: &Lock) -> Result<(), AnyError> {
    if lock.keys().rotation_stage() != RotationStage::Settled {
        let error = Failure::Usage.error("the secret or the CA is already being replaced");
        return Err(error.hint(
            "continue with `imgbuild renew NAME --ca`. To change only the secret's recipients, run \
             `imgbuild secret encrypt NAME --recipient FILE`",
        ));
    }
    recipe.nodes.iter().try_for_each(require_deploy)
}

/// Returns the keys in use that cannot change at once.
fn list_keys(recipe: &Recipe, lock: &Lock) -> Vec<KeptKey> {
    let keys = lock.keys();
    let mut all = vec![KeptKey::MachineId, KeptKey::Authority(keys.authority)];
    all.extend(keys.ssh.accepted().map(KeptKey::HostKey));
    if let SecureBoot::Own { files } = &recipe.image.secure_boot {
        let signing = KeptKey::SigningKey(keys.boot.unwrap_or_default().replaced);
        all.extend(files.is_none().then_some(signing));
        all.push(KeptKey::PlatformKey);
    }
    for secret in &recipe.secrets {
        if let SecretSource::Derived { generation, .. } = secret.source {
            all.push(KeptKey::Value(secret.name.to_string(), generation));
        }
    }
    all
}

/// Returns the keys that `old` goes on providing: those in use, and the values that backups may need.
fn list_kept(recipe: &Recipe, lock: &Lock, old: &ClusterSecret) -> Vec<KeptKey> {
    let (mut all, mut values) = (Vec::new(), BTreeMap::<String, u32>::new());
    let is_value = |key: &&KeptKey| matches!(key, KeptKey::Value(..) | KeptKey::Values(..));
    let earlier = old.former().into_iter().flat_map(|(_, keeps)| keeps);
    for key in list_keys(recipe, lock)
        .iter()
        .chain(earlier.filter(is_value))
    {
        match key {
            KeptKey::Value(name, generation) | KeptKey::Values(name, generation) => {
                let last = values.entry(name.clone()).or_default();
                *last = (*last).max(*generation);
            }
            key => all.push(key.clone()),
        }
    }
    all.extend(
        values
            .into_iter()
            .map(|(name, last)| KeptKey::Values(name, last)),
    );
    all
}

/// Changes the keys of encrypted disks, before the replacement enters `stage`. Both keys open them for
/// as long as a node may boot with either.
pub(crate) fn prepare_disks(request: &BuildRequest, stage: RotationStage) -> Result<(), AnyError> {
    let (action, authority) = match (request.lock.retiring_authority(), stage) {
        (Some(old), RotationStage::Switched) => ("add-key", old + 1),
        (Some(old), RotationStage::Settled) => ("remove-key", old),
        _ => return Ok(()),
    };
    let cluster = ClusterAccess::find_unchecked(request)?;
    for node in request.nodes().iter().filter(|it| it.image.encrypt.is_on()) {
        let key = state_key(&cluster.secret, authority, &node.name);
        let remote = cluster.find_node(node.name.as_str())?;
        remote.wait_for_agent(FIRST_BOOT_TIMEOUT, &request.events)?;
        remote.send_input(action, &mut key.expose().as_bytes(), None)?;
    }
    Ok(())
}

/// Returns the keys in use that anyone with a former secret can derive.
pub(crate) fn list_exposed(recipe: &Recipe, lock: &Lock) -> Vec<Advice> {
    let describe = |key: KeptKey| {
        let (name, step) = match key {
            KeptKey::Value(name, _) | KeptKey::Values(name, _) => (
                format!("the [[secret]] {name}"),
                "prepare its service, and increase its `generation`",
            ),
            KeptKey::SigningKey(_) => (
                "the Secure Boot signing key".to_owned(),
                "run `imgbuild renew NAME --boot-key`",
            ),
            KeptKey::PlatformKey => (
                "the firmware's platform key".to_owned(),
                "reset the firmware's keys",
            ),
            KeptKey::Authority(_) | KeptKey::HostKey(_) | KeptKey::MachineId => return None,
        };
        Some(Advice {
            urgency: Urgency::Soon,
            finding: format!("{name} is exposed to anyone with the former secret"),
            remedy: format!("{step}: see \"Replacing the secret\" in docs/teams.md"),
        })
    };
    let mut keys = list_keys(recipe, lock);
    keys.retain(|key| lock.keeps(key));
    keys.into_iter().filter_map(describe).collect()
}

/// Reports what the owner must do after a step of the replacement.
pub(crate) fn report_next_steps(recipe: &Recipe, lock: &Lock, events: &Events) {
    events.note("commit the lock, and the secret if git has it encrypted, so that any checkout can continue from here");
    let stage = lock.keys().rotation_stage();
    let is_encrypted = recipe.nodes.iter().any(|node| node.image.encrypt.is_on());
    if stage == RotationStage::Switched && is_encrypted {
        events.warn("--finish revokes the old state keys: first replace those on KEY media and in hypervisors (`imgbuild secret state-key NAME NODE`)");
    } else if stage == RotationStage::Settled {
        for advice in list_exposed(recipe, lock) {
            events.warn(format!("{}; {}", advice.finding, advice.remedy));
        }
        events.note(
            "the nodes no longer accept the old secret. This does not revoke:\n  \
             ssh keys, passwords and other values that you bring: change them, and deploy\n  \
             old snapshots, images and copies of disks: delete them, and build again\n  \
             the volume key in a leaked copy of an encrypted disk: flash that node, and replace its data disks",
        );
    }
}
