//! Compares a lock with the keys in the admin bundle of the last build or renewal.

use super::request::BuildRequest;
use super::secret::history::OLD_LOCK_HINT;
use imgbuild_base::{AnyError, Failure, input};
use imgbuild_cluster::{Composer, KeyGenerations};
use imgbuild_pki::{Certificate, HostKey};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Node;
use std::path::Path;

/// Returns the composer's keys, brought forward to those in the output directory `out`. Files of a
/// different cluster change nothing.
pub fn find_last_keys(
    composer: &Composer<'_>,
    recipe: &Recipe,
    out: &Path,
) -> Result<KeyGenerations, AnyError> {
    let read = |name| input::read_to_string(out.join("admin").join(name)).unwrap_or_default();
    let mut keys = composer.keys();
    let hosts = read("ssh_known_hosts");
    let is_listed = |node: &&Node| {
        let mut words = hosts.split([',', ' ', '\n']);
        words.any(|word| word == node.address.to_string())
    };
    // Keys are replaced on all nodes at once, and only on those that accept deploys.
    let mut nodes = recipe.nodes.iter().filter(|node| node.access.deploy);
    if let Some(node) = nodes.find(is_listed) {
        let is_used = |key: &HostKey| hosts.contains(&key.known_hosts_line::<&str>(&[]));
        keys = composer.find_later_host_key(node, is_used)?.unwrap_or(keys);
    }
    let cas = Certificate::parse_all(&read("ca.crt")).unwrap_or_default();
    let trusted = cas.iter().map(|ca| ca.key().short()).collect();
    let stage = composer.find_trusted_stage(keys, &trusted)?;
    Ok(stage.map_or(keys, |stage| keys.catch_up(stage)))
}

/// Calls [`check_last_keys`] for a request, unless it is meant to replace the output of any cluster.
pub(crate) fn check_output(
    request: &BuildRequest,
    composer: &Composer<'_>,
) -> Result<(), AnyError> {
    if request.new_secret {
        return Ok(());
    }
    check_last_keys(composer, &request.project.recipe, &request.out)
}

/// Fails if the output directory has later keys, which a build would replace with revoked ones.
pub fn check_last_keys(
    composer: &Composer<'_>,
    recipe: &Recipe,
    out: &Path,
) -> Result<(), AnyError> {
    let Some(keys) = composer
        .keys()
        .find_lag(find_last_keys(composer, recipe, out)?)
    else {
        return Ok(());
    };
    let admin = out.join("admin");
    let error = Failure::Lock.error(format!(
        "the lock is behind {}: it is from before a replacement of {keys}",
        admin.display()
    ));
    Err(error.hint(format!(
        "{OLD_LOCK_HINT}. If no running node has those keys, move that directory away"
    )))
}
