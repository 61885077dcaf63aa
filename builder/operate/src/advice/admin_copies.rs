//! Decides when other machines need new copies of the files in `admin/`.
//!
//! Every new lock reissues the certificates, but the copies of earlier ones work until they expire.

use imgbuild_base::{DAY, Epoch};
use imgbuild_cluster::RotationStage;
use imgbuild_engine::lock::Lock;
use imgbuild_recipe::Recipe;

/// Copies that stay valid for longer than this are not worth a notice.
const NOTICE_DAYS: u64 = 365;

/// Returns when copies of replaced certificates expire, in seconds since 1970, unless they already
/// have.
pub(crate) fn find_expiry(recipe: &Recipe, lock: &Lock, now: Epoch) -> Option<u64> {
    let clients = recipe.pki.clients.iter().map(|client| client.leaf.days);
    let days = clients.fold(recipe.pki.leaf.days, u32::min);
    let until = lock.previous_certificates_start()?.seconds() + u64::from(days) * DAY;
    (until > now.seconds()).then_some(until)
}

/// Whether copies of replaced certificates are known to work for more than a year.
pub(crate) fn last_long(recipe: &Recipe, lock: &Lock, now: Epoch) -> bool {
    let is_distant = |until| until > now.seconds() + NOTICE_DAYS * DAY;
    lock.keys().rotation_stage() == RotationStage::Settled
        && find_expiry(recipe, lock, now).is_some_and(is_distant)
}
