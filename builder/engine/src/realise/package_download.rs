//! Download requests for Debian packages, and their errors.

use super::error::StepError;
use super::realisation::Realisation;
use imgbuild_base::{Classified as _, Failure, PackageOrigin, Pocket};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_fetch::mirrors::Archive;
use imgbuild_fetch::{FetchError, FetchItem, ItemError, Length};

pub(crate) fn package_label(package: &LockedPackage) -> String {
    format!("{} {}", package.name, package.version)
}

/// Converts a download error, detecting packages that their source has removed. `packages` lists
/// all requested packages.
pub(crate) fn explain_fetch_error<'p>(
    error: FetchError,
    packages: impl Iterator<Item = &'p LockedPackage>,
) -> StepError {
    let FetchError::Items(errors) = &error else {
        return error.into();
    };
    let missing: Vec<_> = packages
        .filter(|package| {
            let what = package_label(package);
            let mut missing = errors.iter().filter(|one| one.is_missing_somewhere());
            missing.any(|one| one.what() == what)
        })
        .collect();
    if missing.is_empty() || error.class().failure != Failure::Fetch {
        return error.into();
    }
    let is_foreign = |it: &&&LockedPackage| matches!(it.origin(), PackageOrigin::Repository(_));
    match missing
        .iter()
        .find(is_foreign)
        .filter(|_| error.is_missing())
    {
        Some(package) => StepError::Deleted {
            repository: package.suite.to_string(),
            package: package.name.to_string(),
            source: error,
        },
        None if is_whole_security_archive(&missing) => StepError::NoSecurityArchive(error),
        None if errors.iter().any(ItemError::is_gone) => StepError::Gone(error),
        None => StepError::Unavailable {
            packages: missing.iter().map(|it| it.name.to_string()).collect(),
            error,
        },
    }
}

/// Debian replaces packages in both archives, so a long list from only that one points to the mirror.
fn is_whole_security_archive(missing: &[&LockedPackage]) -> bool {
    const LONG_LIST: usize = 5;
    let is_security = |package: &&LockedPackage| {
        matches!(
            package.origin(),
            PackageOrigin::Debian {
                pocket: Pocket::Security,
                ..
            }
        )
    };
    missing.len() >= LONG_LIST && missing.iter().all(is_security)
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
    Ok(FetchItem {
        what: package_label(package),
        candidates: match repository {
            Some(base) => vec![base.join(package.path.as_str())?],
            None => {
                if !run.resources.has_mirror(archive) {
                    run.resources.note_snapshot_use(archive, &run.events);
                }
                run.resources.debian_urls(archive, &package.path)?
            }
        },
        digest: package.sha256,
        length: Length::Exactly(package.size.get()),
    })
}
