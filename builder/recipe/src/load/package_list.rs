//! Reads `image.packages` and `node.packages`.

use crate::checker::{KeyDeclaration, Located, Reported, Table, error_at};
use crate::values::{PackageName, PackageRequest};
use imgbuild_base::VersionPattern;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(super) struct PackageList {
    pub(super) names: BTreeSet<PackageName>,
    pub(super) versions: BTreeMap<PackageName, VersionPattern>,
}

/// Rejects kernel packages, because an image has exactly one kernel, and two versions of a package.
pub(super) fn check_packages(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    packages: &[Located<PackageRequest>],
) -> Result<PackageList, Reported> {
    let key = table.key_path(key);
    let mut list = PackageList::default();
    for found in packages {
        let PackageRequest { name, version } = &found.value;
        if name.as_str().starts_with("linux-image-") {
            let message = format!("`{key}`: {name} is a kernel package");
            return Err(table.checker().report(
                error_at(found.span.clone(), message)
                    .label("the image already has a kernel")
                    .help(format!(
                        "to replace it with this one, set `kernel = \"{name}\"` in [image]"
                    )),
            ));
        }
        list.names.insert(name.clone());
        let Some(version) = version else { continue };
        let first = packages
            .iter()
            .find(|other| other.value.name == *name && other.value.version.is_some());
        if let Some(first) = first.filter(|first| first.value != found.value) {
            return Err(table.report_duplicate(
                format!("`{key}` has two versions of {name}"),
                found.span.clone(),
                first.span.clone(),
                "remove one of them",
            ));
        }
        list.versions.insert(name.clone(), version.clone());
    }
    Ok(list)
}
