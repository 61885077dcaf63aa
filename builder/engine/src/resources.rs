//! The resources of a run: store, network, threads.

use crate::composed::ComposedSystems;
use crate::kept_downloads::KeptDownloads;
use crate::lock::Lock;
use imgbuild_base::{AnyError, Digest, Events, Failure, TreePath, input};
use imgbuild_cache::Cache;
use imgbuild_etcd::ReleaseMirrors;
use imgbuild_fetch::mirrors::{
    self, Archive, Mirror, MirrorConfig, MirrorError, MirrorOrigin, SnapshotTime,
};
use imgbuild_fetch::{FetchOptions, Fetcher, Location, LocationError, netrc};
use imgbuild_recipe::Recipe;
use imgbuild_store::{ExpectedObject, Store, StoreError, VerifiedObject};
use std::collections::BTreeMap;
use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Once};
use zeroize::Zeroizing;

/// Options for the store, network access and threads.
#[derive(Clone, Debug, Default)]
pub struct ResourceOptions {
    /// Store directory. Defaults to the user's cache directory.
    pub store: Option<PathBuf>,
    /// Debian mirrors to try first: URLs or directories.
    pub mirrors: Vec<String>,
    /// Debian mirrors from the user's settings, tried after those of the environment.
    pub user_mirrors: Vec<String>,
    /// Mirror of etcd's release archives, laid out like upstream's download site. Defaults to
    /// upstream.
    pub etcd_mirror: Option<String>,
    /// Whether network access is forbidden.
    pub offline: bool,
    /// The number of worker threads; one per processor by default.
    pub jobs: Option<NonZeroUsize>,
    pub cache: Option<Arc<Cache>>,
    /// Whether to build only cluster-specific parts, and require everything else from the store or
    /// a cache.
    pub only_own: bool,
    /// The caller's keys and secrets, each with its role. Nothing public may contain one.
    pub private_files: BTreeMap<PathBuf, String>,
    /// Filled by a lock with these options, for a build with the same ones.
    pub composed: ComposedSystems,
}

/// The resources of a run.
#[derive(Clone, Debug)]
pub struct Resources {
    /// The store of inputs and results.
    pub store: Store,
    /// A second store to check for inputs before fetching them.
    pub inputs: Option<Store>,
    pub fetcher: Arc<Fetcher>,
    /// Debian's mirrors, in the order in which they are tried.
    pub mirrors: Vec<Mirror>,
    /// Replacements for `mirrors` by the path of a locked package, with its time in the snapshot
    /// archive.
    package_mirrors: BTreeMap<TreePath, Arc<[Mirror]>>,
    /// URLs of the recipe's third-party repositories, by name.
    pub repositories: BTreeMap<String, Location>,
    /// Download locations of etcd releases.
    pub etcd: ReleaseMirrors,
    /// Whether network access is forbidden.
    pub offline: bool,
    pub jobs: NonZeroUsize,
    /// Shared cache of results built on other machines. Not used when offline.
    pub cache: Option<Arc<Cache>>,
    /// Whether building cacheable results locally is forbidden.
    pub only_own: bool,
    /// Set while a recipe is being locked.
    pub(crate) downloads: Option<Arc<KeptDownloads>>,
    pub(crate) composed: ComposedSystems,
    snapshot_note: Arc<Once>,
}

impl Resources {
    /// Opens the store and resolves the download sources. `snapshot` is the time to use with the
    /// snapshot archive, the mirror of last resort.
    pub fn new(
        options: &ResourceOptions,
        recipe: &Recipe,
        snapshot: Option<SnapshotTime>,
        events: &Events,
    ) -> Result<Self, AnyError> {
        let jobs = options
            .jobs
            .or_else(|| std::thread::available_parallelism().ok())
            .unwrap_or(NonZeroUsize::MIN);
        // This only fails if the pool was already set up, with the same number of threads.
        let _ = rayon::ThreadPoolBuilder::new()
            .num_threads(jobs.get())
            .build_global();
        let path = store_path(options.store.as_deref())?;
        let store = open_store(&path, events)?;
        let fetching = FetchOptions {
            offline: options.offline,
            ..FetchOptions::default()
        };
        let etcd = match &options.etcd_mirror {
            Some(base) => ReleaseMirrors::from_bases([base.as_str()]),
            None => ReleaseMirrors::upstream(),
        };
        let repositories = recipe
            .repositories
            .iter()
            .map(|one| Ok((one.name.to_string(), one.url.as_str().parse()?)))
            .collect::<Result<_, LocationError>>();
        let fetcher = Fetcher::new(fetching, events)?;
        apply_netrc(&fetcher, &recipe.input_urls(), events);
        Ok(Self {
            repositories: repositories.map_err(|error| Failure::Recipe.error(error))?,
            store,
            inputs: None,
            fetcher: Arc::new(fetcher),
            mirrors: configure_mirrors(options, recipe, snapshot)
                .map_err(|error| Failure::Fetch.error(error))?,
            package_mirrors: BTreeMap::new(),
            etcd,
            offline: options.offline,
            jobs,
            cache: options.cache.clone().filter(|_| !options.offline),
            only_own: options.only_own,
            downloads: None,
            composed: options.composed.clone(),
            snapshot_note: Arc::new(Once::new()),
        })
    }

    /// Creates the resources for building from a lock, with the lock's snapshots as a last resort.
    pub(crate) fn for_lock(
        options: &ResourceOptions,
        recipe: &Recipe,
        lock: &Lock,
        events: &Events,
    ) -> Result<Self, AnyError> {
        let snapshot = SnapshotTime::Locked(lock.debian(lock.first_machine()).snapshot.clone());
        Self::new(options, recipe, Some(snapshot), events)?.with_snapshots(options, recipe, lock)
    }

    /// Adds the time at which the snapshot archive has each package of `lock`.
    pub(crate) fn with_snapshots(
        mut self,
        options: &ResourceOptions,
        recipe: &Recipe,
        lock: &Lock,
    ) -> Result<Self, AnyError> {
        let mut by_time: BTreeMap<&str, Vec<&TreePath>> = BTreeMap::new();
        for (_, debian) in lock.machines() {
            for package in &debian.packages {
                let paths = by_time.entry(debian.snapshot_of(package)).or_default();
                paths.push(&package.path);
            }
        }
        for (time, paths) in by_time {
            let snapshot = SnapshotTime::Locked(time.to_owned());
            let mirrors: Arc<[Mirror]> = configure_mirrors(options, recipe, Some(snapshot))
                .map_err(|error| Failure::Fetch.error(error))?
                .into();
            for path in paths {
                self.package_mirrors.insert(path.clone(), mirrors.clone());
            }
        }
        Ok(self)
    }

    /// Returns a copy with an empty store at `path` and no cache, so that everything is rebuilt.
    /// Inputs are taken from the current store.
    pub fn with_empty_store(&self, path: &Path, events: &Events) -> Result<Self, AnyError> {
        Ok(Self {
            store: open_store(path, events)?,
            inputs: Some(self.store.clone()),
            cache: None,
            only_own: false,
            composed: ComposedSystems::default(),
            ..self.clone()
        })
    }

    /// Copies an input from the original store into a second build's store. A corrupt input counts
    /// as missing.
    pub(crate) fn copy_input(
        &self,
        expected: &ExpectedObject<'_>,
    ) -> Result<Option<VerifiedObject>, StoreError> {
        let Some(inputs) = &self.inputs else {
            return Ok(None);
        };
        let Some(object) = inputs.read(expected)? else {
            return Ok(None);
        };
        self.store.put(object.bytes()).map(Some)
    }

    /// Returns a directory for the downloads of `subject`: one that outlives an interrupted `lock`,
    /// or else one below `scratch`.
    pub(crate) fn download_dir(&self, subject: &str, scratch: &Path) -> io::Result<PathBuf> {
        let parent = self
            .downloads
            .as_deref()
            .map_or(scratch, KeptDownloads::path);
        let dir = parent.join(Digest::of(subject.as_bytes()).to_string());
        fs_err::create_dir_all(&dir)?;
        Ok(dir)
    }

    /// Whether an archive has a mirror other than the snapshot archive.
    pub(crate) fn has_mirror(&self, archive: Archive) -> bool {
        self.mirrors
            .iter()
            .any(|mirror| mirror.archive == archive && mirror.origin != MirrorOrigin::Snapshot)
    }

    /// Explains, once per run, how to set a mirror that is faster than the snapshot archive.
    pub(crate) fn note_snapshot_use(&self, archive: Archive, events: &Events) {
        if self.offline {
            return;
        }
        let what = match archive {
            Archive::Main => "Debian",
            Archive::Security => "Debian's security updates",
        };
        self.snapshot_note.call_once(|| {
            events.note(format!(
                "no usable mirror of {what} is set: using the snapshot archive, which is slower\nto use \
                 a mirror near you from now on, set `urls = [\"URL\"]` under [mirror] in \
                 ~/.config/imgbuild/config.toml; https://www.debian.org/mirror/list lists them"
            ));
        });
    }

    /// Returns the candidate URLs of a file in the Debian archive.
    pub fn debian_urls(
        &self,
        archive: Archive,
        path: &TreePath,
    ) -> Result<Vec<Location>, LocationError> {
        let own = self.package_mirrors.get(path);
        let mirrors = own.map_or(self.mirrors.as_slice(), |own| own);
        mirrors::candidates(mirrors, archive, [path.as_str()])
    }
}

/// Returns the store directory: `option` if set, otherwise one in the user's cache directory (XDG
/// Base Directory Specification).
pub fn store_path(option: Option<&Path>) -> Result<PathBuf, AnyError> {
    let absolute = |name: &str| {
        std::env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    option
        .map(Path::to_owned)
        .or_else(|| absolute("XDG_CACHE_HOME").map(|cache| cache.join("imgbuild")))
        .or_else(|| absolute("HOME").map(|home| home.join(".cache/imgbuild")))
        .ok_or_else(|| {
            Failure::Storage
                .error("cannot determine the store's directory")
                .hint("pass one with --store DIR, or set HOME or XDG_CACHE_HOME")
        })
}

/// Applies the user's netrc file to these servers.
pub fn apply_netrc(fetcher: &Fetcher, urls: &[&str], events: &Events) {
    let servers: Vec<Location> = urls.iter().filter_map(|url| url.parse().ok()).collect();
    let Some(path) = netrc::path().filter(|path| !servers.is_empty() && path.exists()) else {
        return;
    };
    match input::read_to_string(path).map(Zeroizing::new) {
        Ok(text) => fetcher.log_in(&text, &servers),
        Err(error) => events.warn_once(format!("downloading without your logins: {error}")),
    }
}

/// Opens the store. A read-only store is enough for a build that needs nothing new.
pub(crate) fn open_store(path: &Path, events: &Events) -> Result<Store, AnyError> {
    Store::open(path, events).map_err(|error| {
        Failure::Storage
            .error(error)
            .while_doing(format!("opening the store {}", path.display()))
            .hint("pass a writable directory with --store DIR")
    })
}

fn configure_mirrors(
    options: &ResourceOptions,
    recipe: &Recipe,
    snapshot: Option<SnapshotTime>,
) -> Result<Vec<Mirror>, MirrorError> {
    let config = MirrorConfig {
        recipe: recipe
            .image
            .mirrors
            .iter()
            .map(|mirror| mirror.as_str().to_owned())
            .collect(),
        flag: options
            .mirrors
            .iter()
            .map(|text| absolute_mirror(text))
            .collect(),
        environment: std::env::var("IMGBUILD_MIRROR").ok(),
        settings: options.user_mirrors.clone(),
        host: mirrors::apt_mirrors(Path::new("/")),
        snapshot,
        snapshot_archive: std::env::var("IMGBUILD_SNAPSHOT_ARCHIVE")
            .ok()
            .filter(|url| !url.is_empty()),
    };
    mirrors::mirrors(&config)
}

/// Makes a mirror directory absolute. URLs are left unchanged.
fn absolute_mirror(text: &str) -> String {
    if text.contains("://") {
        return text.to_owned();
    }
    std::path::absolute(text).map_or_else(|_| text.to_owned(), |path| path.display().to_string())
}
