//! Apt repositories of others than Debian: `[[repository]]`. To the resolver each is a suite that is asked
//! only for what Debian lacks, or by name. In locks its packages have the repository's name as their suite.

use super::format::Lock;
use super::indexes::fetch_index;
use super::locking::LockingError;
use crate::project::Project;
use crate::resources::Resources;
use imgbuild_base::{AnyError, Arch, Classified as _, Epoch, Events, Failure, with_causes};
use imgbuild_debian::index::VerifiedIndex;
use imgbuild_debian::lock::{Component, SuiteName};
use imgbuild_debian::release::{
    DebianRelease, DebianReleaseError, IndexRef, Keyring, SignedRelease, verify_foreign,
};
use imgbuild_fetch::{FetchError, Location, LocationError, Unverified};
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::Repository;

/// The size limit of a signed list of files, in bytes.
const MAX_RELEASE: u64 = 16 << 20;

/// What a list of packages is called where there are no components.
const ONLY_COMPONENT: &str = "main";

/// A repository that is being read.
struct Site<'a> {
    repository: &'a Repository,
    /// Its name, as locks have it.
    name: SuiteName,
    base: Location,
    keyring: Keyring,
    arch: Arch,
    resources: &'a Resources,
    now: Epoch,
}

/// What the repositories have today.
///
/// # Errors
/// When one cannot be read, or is not signed by its key.
pub(super) fn indexes(
    project: &Project,
    resources: &Resources,
    now: Epoch,
    events: &Events,
) -> Result<Vec<VerifiedIndex>, AnyError> {
    let mut all = Vec::new();
    for repository in &project.recipe.repositories {
        let other = |error: LocationError| Failure::Recipe.error(error);
        let site = Site {
            repository,
            name: suite(repository)?,
            base: repository.url.as_str().parse().map_err(other)?,
            keyring: keyring(project, repository)?,
            arch: project.recipe.image.arch,
            resources,
            now,
        };
        all.extend(site.indexes(events)?);
    }
    Ok(all)
}

fn suite(repository: &Repository) -> Result<SuiteName, AnyError> {
    let name = repository.name.as_str().parse();
    name.map_err(|error: imgbuild_debian::lock::LockNameError| Failure::Recipe.error(error))
}

/// The keys that may sign a repository.
fn keyring(project: &Project, repository: &Repository) -> Result<Keyring, AnyError> {
    let file = &repository.signed_by;
    let path = project.beside(&file.to_string());
    if !path.exists() {
        let error = Failure::Recipe.error(format!(
            "{file}, the key of the repository {}, is missing next to the recipe",
            repository.name
        ));
        return Err(error.hint(format!(
            "save the key that the repository's instructions name as {}",
            path.display()
        )));
    }
    let bytes = fs_err::read(&path).map_err(|error| Failure::Recipe.error(error))?;
    Keyring::from_any(&bytes).map_err(|error| {
        let error = Failure::Recipe.error(format!("{file}: {error}"));
        error.hint("save the key itself: a file that ends with .asc or .gpg, not a web page")
    })
}

impl Site<'_> {
    fn indexes(&self, events: &Events) -> Result<Vec<VerifiedIndex>, AnyError> {
        let release = self.release()?;
        let Repository { name, suite, .. } = self.repository;
        let called = ["Suite", "Codename"].map(|field| release.field(field));
        let called: Vec<&str> = called.into_iter().flatten().collect();
        let own = suite.to_string();
        if !suite.is_flat() && !called.is_empty() && !called.contains(&own.as_str()) {
            events.warn(format!(
                "the suite {own} of the repository {name} calls itself {}",
                called[0]
            ));
        }
        let mut all = Vec::new();
        if suite.is_flat() {
            all.push(release.flat_index(&component(ONLY_COMPONENT)?));
        }
        for one in &self.repository.components {
            let component = component(one.as_str())?;
            all.push(release.index(&component, self.arch));
            all.extend(release.index_for_all(&component).map(Ok));
        }
        let all = all.into_iter().map(|forms| {
            let (smallest, others) = forms.map_err(|error| self.refused(error))?;
            self.index(&smallest, &others)
        });
        all.collect()
    }

    /// A list of packages. None of them is taken unless Debian lacks it, or the recipe says so.
    fn index(&self, smallest: &IndexRef, others: &[IndexRef]) -> Result<VerifiedIndex, AnyError> {
        let by_name = |index: &IndexRef| IndexRef {
            not_automatic: true,
            ..index.clone()
        };
        let others: Vec<IndexRef> = others.iter().map(by_name).collect();
        let places = |index: &IndexRef| index.paths().map(|path| self.place(path)).collect();
        let index = fetch_index(&self.resources.fetcher, &by_name(smallest), &others, places);
        index.map_err(|error| match error {
            LockingError::FetchIndex { source, .. } => {
                let failure = source.class().failure;
                failure.error(with_causes(&source)).hint(format!(
                    "the files of the repository {} do not match its signed list: it may be updated just \
                     now, so try again later",
                    self.repository.name
                ))
            }
            other => other.into(),
        })
    }

    fn place(&self, path: &str) -> Result<Location, LocationError> {
        match self.repository.suite.dir().as_str() {
            "" => self.base.join(path),
            dir => self.base.join(&format!("{dir}/{path}")),
        }
    }

    fn get(&self, file: &str) -> Result<Unverified<bytes::Bytes>, FetchError> {
        let what = format!("{file} of the repository {}", self.repository.name);
        let place = self.place(file);
        let place = place.map_err(|error| FetchError::Setup(error.to_string()))?;
        let (bytes, _) = self
            .resources
            .fetcher
            .get_unpinned(&what, &[place], MAX_RELEASE)?;
        Ok(bytes)
    }

    /// The signed list of files, in one file or in two.
    fn release(&self) -> Result<DebianRelease, AnyError> {
        let verify =
            |signed: SignedRelease<'_>| verify_foreign(signed, &self.keyring, self.now, &self.name);
        let verified = match self.get("InRelease") {
            Ok(bytes) => bytes.verify(|bytes| verify(SignedRelease::Inline(&bytes))),
            Err(error) if error.is_missing() => {
                let (Ok(release), Ok(signatures)) = (self.get("Release"), self.get("Release.gpg"))
                else {
                    return Err(self.unreachable(&error));
                };
                release.verify(|release| {
                    signatures.verify(|signatures| {
                        verify(SignedRelease::Detached {
                            release: &release,
                            signatures: &signatures,
                        })
                    })
                })
            }
            Err(error) => return Err(self.unreachable(&error)),
        };
        verified.map_err(|error| self.refused(error))
    }

    fn unreachable(&self, error: &FetchError) -> AnyError {
        let hint = match (error.is_offline(), error.is_missing()) {
            (true, _) => "omit --offline: only the repository has the newest versions".to_owned(),
            (_, true) => format!(
                "check `url` and `suite` of [[repository]] {}: for a line `deb URL SUITE ...`, the server has \
                 URL/dists/SUITE/InRelease",
                self.repository.name
            ),
            _ => "check the address, and whether this machine reaches the server".to_owned(),
        };
        error.class().failure.error(with_causes(error)).hint(hint)
    }

    /// What is wrong with the signed list, and what to do.
    fn refused(&self, error: DebianReleaseError) -> AnyError {
        let Repository {
            name, signed_by, ..
        } = self.repository;
        match error {
            DebianReleaseError::Untrusted { found, .. } => {
                let error = Failure::Verify.error(format!(
                    "the repository {name} is not validly signed by the key in {signed_by}, but by {found}"
                ));
                error.hint(format!(
                    "if its maker has a new key, save that as {signed_by}, and compare its fingerprint with \
                     the maker's site"
                ))
            }
            DebianReleaseError::Expired { until, .. } => {
                let error = Failure::Verify.error(format!(
                    "the signed list of the repository {name} was valid until {until}"
                ));
                error.hint(
                    "its maker must sign a newer one; if others can use the repository, check this machine's \
                     clock",
                )
            }
            error @ DebianReleaseError::NoIndex { .. } => Failure::Recipe.error(error).hint(
                format!("correct `components` or `suite` of [[repository]] {name}"),
            ),
            other => Failure::Verify.error(other),
        }
    }
}

fn component(name: &str) -> Result<Component, AnyError> {
    let name = name.parse();
    name.map_err(|error: imgbuild_debian::lock::LockNameError| Failure::Recipe.error(error))
}

/// Says that packages which are new in a lock may not be available for ever.
pub(super) fn warn_of_deletion(recipe: &Recipe, old: Option<&Lock>, new: &Lock, events: &Events) {
    for Repository { name, .. } in &recipe.repositories {
        let is_old = |digest| {
            let mut packages = old.iter().flat_map(|old| &old.debian.packages);
            packages.any(|package| package.sha256 == digest)
        };
        let packages = new.debian.packages.iter();
        let packages = packages.filter(|package| package.suite.as_str() == name.as_str());
        let packages = packages.filter(|package| !is_old(package.sha256));
        let names: Vec<&str> = packages.map(|package| package.name.as_str()).collect();
        if !names.is_empty() {
            events.note(format!(
                "{} from the repository {name}: if it deletes these versions, only a store or cache that has \
                 them can build this lock",
                names.join(", ")
            ));
        }
    }
}
