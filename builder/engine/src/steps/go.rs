//! Fetches the Go toolchain and modules pinned in the lock.

use crate::graph::{ResultStorage, Step, StepFacts, StepHandle, StepKind, StoredAs};
use crate::kept_downloads::KeptDownloads;
use crate::realise::StepError;
use crate::realise::fetching::{fetch_to_file, import_file};
use crate::realise::realisation::{FixedOutput, Realisation};
use crate::realise::timing::run_timed;
use crate::resources::Resources;
use imgbuild_base::{AnyError, Digest};
use imgbuild_golang::bundle::BundleFile;
use imgbuild_golang::toolchain::{self, ToolchainSources};
use imgbuild_golang::{GoLock, HostGo, HostPlatform, ToolchainLock, modules};
use imgbuild_store::{ExpectedObject, StepKey, StepResult, Store, StoreError, VerifiedObject};
use std::path::Path;

/// Fetches the pinned Go toolchain. There is one per host platform, but they all produce the same
/// output, so the key covers all of them.
#[derive(Debug)]
pub struct FetchToolchain {
    pub lock: ToolchainLock,
}

impl FetchToolchain {
    /// Returns the host platform and the digest of its toolchain bundle, if one is pinned.
    pub fn pinned_bundle(&self) -> Option<(HostPlatform, Digest)> {
        let host = HostPlatform::current()?;
        Some((host, *self.lock.bundles.get(&host)?))
    }
}

impl Step for FetchToolchain {
    const KIND: StepKind = StepKind {
        name: "go-toolchain",
        version: 1,
        doing: ("fetching the Go toolchain", "fetching the Go toolchain {}"),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    fn describe(&self, facts: &mut StepFacts) {
        let bundles = self.lock.bundles.iter();
        facts
            .text("version", self.lock.version)
            .list("sha256", bundles.map(|(host, sha)| format!("{host}={sha}")));
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::locked_object(self)
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.ensure_file(step)
    }
}

impl FixedOutput for FetchToolchain {
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError> {
        let (_, digest) = pinned_for_host(self)?;
        Ok((digest, None))
    }

    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError> {
        let (host, digest) = pinned_for_host(step.work())?;
        require_online(&run.resources, "Go toolchain")?;
        let scratch = run.store().scratch()?;
        let bundle = scratch.path().join("toolchain.bundle");
        let work = scratch.path().join("work");
        fs_err::create_dir(&work)?;
        with_sources(&run.resources, |sources| {
            toolchain::acquire(&step.work().lock, host, sources, &work, &bundle)
        })?;
        import_file(run.store(), &bundle, digest)
    }
}

/// Fetches the pinned Go modules.
///
/// The lock's `go.sum` pins their contents. The bundle digest in the lock only matches if the
/// archives are compressed the same way as at lock time. Any other bundle is recorded under
/// [`equivalent_key`].
#[derive(Debug)]
pub struct FetchModules {
    /// The module list and its digest.
    pub lock: GoLock,
    pub toolchain: StepHandle<FetchToolchain>,
}

impl Step for FetchModules {
    const KIND: StepKind = StepKind {
        name: "go-modules",
        version: 1,
        doing: ("fetching the Go modules", "fetching the Go modules ({})"),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    // The toolchain is not part of the key, since the lock already pins the result.
    fn describe(&self, facts: &mut StepFacts) {
        facts
            .digest("sha256", self.lock.modules)
            .tool(self.toolchain.as_input());
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::ObjectOrEquivalent {
            digest: self.lock.modules,
            key: equivalent_key(&self.lock),
        }
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.go_modules(step).map(drop)
    }
}

impl FetchModules {
    fn download(&self, run: &Realisation) -> Result<VerifiedObject, StepError> {
        if !self.lock.go_sum.is_empty() {
            require_online(&run.resources, "Go modules")?;
        }
        let toolchain = run.pinned_file(&self.toolchain)?;
        let scratch = run.store().scratch()?;
        let go = unpack_toolchain(&self.lock.toolchain, &toolchain, scratch.path())?;
        let out = scratch.path().join("modules.bundle");
        let identity = self.lock.go_sum.to_string();
        let downloads = KeptDownloads::open(run.store(), &identity, "downloading Go modules")?;
        let bundle = modules::acquire(&self.lock, &go, downloads.path(), &out, &run.events);
        downloads.finish(&bundle);
        let bundle = bundle.map_err(StepError::from_go_fetch)?;
        store_modules(run.store(), &self.lock, &bundle)
    }
}

impl Realisation {
    /// Returns a bundle of the pinned modules from a store, or downloads it.
    pub(crate) fn go_modules(
        &self,
        step: &StepHandle<FetchModules>,
    ) -> Result<VerifiedObject, StepError> {
        let (lock, what) = (&step.work().lock, step.name().to_string());
        if let Some(object) = stored_modules(self.store(), lock, &what)? {
            return Ok(object);
        }
        if let Some(inputs) = &self.resources.inputs
            && let Some(object) = stored_modules(inputs, lock, &what)?
        {
            return store_modules(self.store(), lock, &bundle_file(&object));
        }
        let _guard = self.store().lock(step.key(), &what)?;
        // Another imgbuild process may have downloaded them while we waited for the lock.
        if let Some(object) = stored_modules(self.store(), lock, &what)? {
            return Ok(object);
        }
        run_timed(&self.events, step.name(), || step.work().download(self))
            .map_err(|error| error.with_context(step.name().progress_message()))
    }
}

/// Output name of the bundle in the result stored under [`equivalent_key`].
const BUNDLE: &str = "bundle";

/// Returns the store key for a bundle of the locked modules, regardless of their compression.
fn equivalent_key(lock: &GoLock) -> StepKey {
    let go_sum = Digest::of(lock.go_sum.to_string().as_bytes());
    StepKey::new(FetchModules::KIND.store_kind(), go_sum)
}

fn stored_modules(
    store: &Store,
    lock: &GoLock,
    what: &str,
) -> Result<Option<VerifiedObject>, StoreError> {
    let (digest, len) = (lock.modules, None);
    if let Some(object) = store.read(&ExpectedObject { digest, len, what })? {
        return Ok(Some(object));
    }
    match store.result(&equivalent_key(lock))? {
        Some(result) => store.output(&result, BUNDLE),
        None => Ok(None),
    }
}

/// Stores a bundle whose modules were checked against the lock's `go.sum`.
pub(crate) fn store_modules(
    store: &Store,
    lock: &GoLock,
    bundle: &BundleFile,
) -> Result<VerifiedObject, StepError> {
    let object = import_file(store, &bundle.path, bundle.digest)?;
    if bundle.digest != lock.modules {
        let result = StepResult {
            what: FetchModules::KIND.name().to_owned(),
            outputs: [(BUNDLE.to_owned(), (&object).into())].into(),
            ..StepResult::default()
        };
        store.record(&equivalent_key(lock), &result)?;
    }
    Ok(object)
}

pub(crate) fn bundle_file(object: &VerifiedObject) -> BundleFile {
    BundleFile {
        path: object.path().to_owned(),
        digest: object.digest(),
    }
}

/// Returns the host platform, if a toolchain supports it.
fn host_platform() -> Result<HostPlatform, StepError> {
    HostPlatform::current().ok_or(StepError::Host)
}

/// Returns the host platform and the digest of the toolchain pinned for it.
fn pinned_for_host(step: &FetchToolchain) -> Result<(HostPlatform, Digest), StepError> {
    let host = host_platform()?;
    step.pinned_bundle().ok_or(StepError::Unpinned(host))
}

/// Fails if `what` would have to be fetched in offline mode.
pub(crate) fn require_online(resources: &Resources, what: &str) -> Result<(), StepError> {
    if resources.offline {
        Err(StepError::Offline {
            what: what.to_owned(),
        })
    } else {
        Ok(())
    }
}

/// Calls `get` with all available toolchain sources.
pub(crate) fn with_sources<T>(
    resources: &Resources,
    get: impl FnOnce(ToolchainSources<'_>) -> Result<T, AnyError>,
) -> Result<T, StepError> {
    let go = HostGo::find();
    let fetch = fetch_to_file(&resources.fetcher);
    let sources = ToolchainSources {
        go: go.as_ref(),
        fetch: &fetch,
    };
    get(sources).map_err(StepError::from_go_fetch)
}

/// Unpacks the toolchain into `scratch`, which the caller must remove, and returns its `go` for
/// downloading modules. Uses the settings of the host's `go`, if installed.
pub(crate) fn unpack_toolchain(
    lock: &ToolchainLock,
    bundle: &VerifiedObject,
    scratch: &Path,
) -> Result<HostGo, StepError> {
    let dir = scratch.join("go");
    fs_err::create_dir(&dir)?;
    toolchain::unpack(lock, host_platform()?, bundle.path(), &dir)
        .map_err(StepError::from_go_fetch)?;
    let pinned = dir.join("bin/go");
    Ok(match HostGo::find() {
        Some(go) => go.with_binary(&pinned),
        None => HostGo::at(&pinned).map_err(StepError::from_compiler)?,
    })
}
