//! Replaces a cluster's secret. The next CA is derived from the new one, so the stages of
//! [`renew`](crate::renew) move the nodes over.

use crate::advice::{Advice, Urgency};
use crate::cluster_access::{ClusterAccess, require_deploy};
use crate::node::FIRST_BOOT_TIMEOUT;
use imgbuild_base::{AnyError, Events, Failure, quoted};
use imgbuild_cluster::RotationStage;
use imgbuild_engine::lock::Lock;
use imgbuild_engine::output::gitignore::{PrivateFile, keep_out_of_git};
use imgbuild_engine::output::{FileVisibility, put_text, replace_file};
use imgbuild_engine::project::Project;
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_engine::project::secret::{SecretFile, SecretOptions};
use imgbuild_pki::{ClusterSecret, KeptKey, state_key};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{PkiAuthority, SecretSource, SecureBoot};
use zeroize::Zeroizing;

/// Writes a new secret, in the form that `encode` returns, and records the old one in the lock.
///
/// The old file is copied first, and the lock is written last. So a run that was interrupted finds both
/// secrets, as does one after the lock was reverted.
pub fn begin(
    project: &Project,
    options: &SecretOptions,
    encode: &dyn Fn(&ClusterSecret) -> Result<Zeroizing<String>, AnyError>,
    events: &Events,
) -> Result<ClusterSecret, AnyError> {
    let (lock_path, mut lock) = (project.lock_path()?, project.matching_lock()?);
    let file = SecretFile::for_project(options, project);
    let found = file.read(None, events)?;
    check_replaceable(&project.recipe, &lock)?;
    let pinned = lock.secret.clone().unwrap_or_default();
    let is_pinned = |secret: &ClusterSecret| secret.fingerprint().to_string() == pinned;
    let copy = file.path().with_extension(format!("{pinned:.8}.secret"));
    let (old, new) = if is_pinned(&found) {
        let new = ClusterSecret::generate().map_err(|error| Failure::Other.error(error))?;
        let (text, old) = (encode(&new)?, Zeroizing::new(fs_err::read(file.path())?));
        replace_file(&copy, &old, FileVisibility::Owner)?;
        keep_out_of_git(PrivateFile::File(&copy), events);
        replace_file(file.path(), text.as_bytes(), FileVisibility::Owner)?;
        (found, new)
    } else {
        let mut options = options.clone();
        options.file = None;
        let read = || SecretFile::new(&options, copy.clone()).read(None, events);
        let Some(old) = copy.exists().then(read).transpose()?.filter(is_pinned) else {
            let error = Failure::Recipe.error("the lock does not record this secret");
            return Err(error.hint("if the nodes use it, run `imgbuild secret pin NAME` first"));
        };
        (old, found)
    };
    let former = old.retire(&new, list_keys(&project.recipe, &lock));
    lock.former_secrets.push(former);
    lock.secret = Some(new.fingerprint().to_string());
    let keys = lock.keys().with_new_leaves().next_authority();
    put_text(&lock_path, &lock.with_keys(keys).to_text()?)?;
    events.note(format!("kept the old secret as {}", quoted(&copy)));
    Ok(new)
}

fn check_replaceable(recipe: &Recipe, lock: &Lock) -> Result<(), AnyError> {
    require_derived_ca(recipe)?;
    if lock.keys().rotation_stage() != RotationStage::Settled {
        let error = Failure::Usage.error("the secret or the CA is already being replaced");
        return Err(error.hint("continue with `imgbuild renew NAME --ca`"));
    }
    recipe.nodes.iter().try_for_each(require_deploy)
}

pub(crate) fn require_derived_ca(recipe: &Recipe) -> Result<(), AnyError> {
    if !matches!(recipe.pki.authority, PkiAuthority::Own { .. }) {
        return Ok(());
    }
    let error = Failure::Recipe.error("the recipe uses your own CA, which imgbuild cannot replace");
    Err(error.hint("without --ca, `renew` replaces the certificates that it has signed"))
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

/// Changes the keys of encrypted disks, before the replacement enters `stage`. Both keys open them for
/// as long as a node may boot with either.
pub(crate) fn prepare_disks(request: &BuildRequest, stage: RotationStage) -> Result<(), AnyError> {
    let (action, authority) = match (request.lock.retiring_authority(), stage) {
        (Some(old), RotationStage::Switched) => ("add-key", old + 1),
        (Some(old), RotationStage::Settled) => ("remove-key", old),
        _ => return Ok(()),
    };
    let cluster = ClusterAccess::find(request)?;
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
            KeptKey::Value(name, _) => (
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
    events.note("commit the lock, so that any checkout can continue from here");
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
