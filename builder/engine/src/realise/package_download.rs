//! Download requests for Debian packages, and their errors.

use super::error::StepError;
use super::realisation::Realisation;
use imgbuild_base::{PackageOrigin, Pocket};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_fetch::mirrors::Archive;
use imgbuild_fetch::{FetchError, FetchItem, ItemError, Length};

fn package_label(package: &LockedPackage) -> String {
    format!("{} {}", package.name, package.version)
}

/// Converts a download error, detecting packages that were removed from a third-party repository.
/// `packages` lists all requested packages.
pub(crate) fn explain_fetch_error<'p>(
    error: FetchError,
    mut packages: impl Iterator<Item = &'p LockedPackage>,
) -> StepError {
    let FetchError::Items(errors) = &error else {
        return error.into();
    };
    let missing = |package: &&LockedPackage| {
        let what = package_label(package);
        matches!(package.origin(), PackageOrigin::Repository(_))
            && errors
                .iter()
                .any(|one| matches!(one, ItemError::Failed { what: failed, .. } if *failed == what))
    };
    match packages.find(missing).filter(|_| error.is_missing()) {
        Some(package) => StepError::Deleted {
            repository: package.suite.to_string(),
            package: package.name.to_string(),
            source: error,
        },
        None => error.into(),
    }
}

/// Returns the download request for a package.
pub(crate) fn fetch_item(
    package: &LockedPackage,
    run: &Realisation,
) -> Result<FetchItem, StepError> {
    let (repository, archive) = match package.origin() {
        PackageOrigin::Repository(name) => (run.resources.repositories.get(name), Archive::Main),
        PackageOrigin::Debian {
            pocket: Pocket::Security,
            ..
        } => (None, Archive::Security),
        PackageOrigin::Debian { .. } | PackageOrigin::Local => (None, Archive::Main),
    };
    let path = package.path.as_str();
    Ok(FetchItem {
        what: package_label(package),
        candidates: match repository {
            Some(base) => vec![base.join(path)?],
            None => {
                if !run.resources.has_mirror(archive) {
                    run.resources.note_snapshot_use(archive, &run.events);
                }
                run.resources.debian_urls(archive, path)?
            }
        },
        digest: package.sha256,
        length: Length::Exactly(package.size.get()),
    })
}
