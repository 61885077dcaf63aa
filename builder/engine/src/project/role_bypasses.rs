//! Warns about versions of etcd that do not confine users to their roles.

use crate::lock::{EtcdLock, Lock};
use imgbuild_base::{EtcdRequirement, EtcdVersion, Events};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::EtcdSource;

/// The first release of each series with the fixes for CVE-2026-33343, CVE-2026-33413, CVE-2026-44283 and
/// CVE-2026-73499, and for ranges with an empty end (etcd's pull request 22867).
const FIXED: [EtcdVersion; 3] = [
    EtcdVersion::new(3, 5, 37),
    EtcdVersion::new(3, 6, 18),
    EtcdVersion::new(3, 7, 5),
];

/// Warns if the recipe has etcd users, and a member runs a version with published bypasses.
pub fn warn_about_role_bypasses(recipe: &Recipe, lock: &Lock, events: &Events) {
    if recipe.rights.is_none() {
        return;
    }
    let mut packages = lock.packages();
    let server = packages.find(|package| package.name.as_str() == "etcd-server");
    let of_debian = server.and_then(|it| it.version.upstream().split('+').next()?.parse().ok());
    for version in lock.pinned_etcds().map(EtcdLock::version).chain(of_debian) {
        let series = EtcdRequirement::series_of(version);
        let is_fix = |fixed: &&EtcdVersion| series.matches(**fixed) && version < **fixed;
        let Some(fixed) = FIXED.iter().find(is_fix) else {
            continue;
        };
        let is_followed = |source: EtcdSource| {
            source.version() == Some(version) && recipe.follows_series_of(source)
        };
        let edit = if Some(version) == of_debian {
            format!("set `source = \"build\"` and `version = \"{series}\"` in [etcd], ")
        } else if recipe.etcd_sources().into_iter().any(is_followed) {
            String::new()
        } else {
            format!("set `version = \"{series}\"` in [etcd], ")
        };
        events.warn_once(format!(
            "etcd {version} has published bypasses of roles, so an [[etcd.user]] can reach keys outside its own. \
             To get {fixed} or later, {edit}run `imgbuild lock NAME --update etcd`, and deploy. In a copy of \
             postgres-3node, first run `imgbuild init --update NAME`, and deploy"
        ));
    }
}
