//! Warns about versions of etcd that do not confine users to their roles.

use crate::lock::Lock;
use imgbuild_base::{EtcdVersion, Events};
use imgbuild_recipe::Recipe;

/// The first release of each series with the fixes for CVE-2026-33343, CVE-2026-33413,
/// CVE-2026-44283 and CVE-2026-73499, according to etcd's security advisories.
const FIXED: [EtcdVersion; 3] = [
    EtcdVersion::new(3, 5, 33),
    EtcdVersion::new(3, 6, 14),
    EtcdVersion::new(3, 7, 1),
];

/// Warns if the recipe has etcd users, and a member runs a version with published bypasses.
pub fn warn_about_role_bypasses(recipe: &Recipe, lock: &Lock, events: &Events) {
    if recipe.rights.is_none() {
        return;
    }
    let mut packages = lock.packages();
    let server = packages.find(|package| package.name.as_str() == "etcd-server");
    let of_debian = server.and_then(|it| it.version.upstream().split('+').next()?.parse().ok());
    for source in recipe.etcd_sources() {
        let Some(version) = source.version().or(of_debian) else {
            continue;
        };
        let is_fix = |fixed: &&EtcdVersion| fixed.minor == version.minor && version < **fixed;
        if let Some(fixed) = FIXED.iter().find(is_fix) {
            let source = source.version().map_or("`source = \"build\"` and ", |_| "");
            events.warn_once(format!(
                "etcd {version} has published bypasses of roles, so an [[etcd.user]] can reach keys \
                 outside its own: set {source}`version = \"{fixed}\"` or later in [etcd]. \
                 In a copy of postgres-3node, first run `imgbuild init --update NAME`, and deploy"
            ));
        }
    }
}
