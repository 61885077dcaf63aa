//! Gets the Go compiler and the Go modules that the lock pins.

use crate::plan::{Facts, Kind, ResultStorage, Step, StepHandle, StoredAs};
use crate::realise::StepError;
use crate::realise::fetching::{adopt, fetch_to_file};
use crate::realise::realisation::{FixedOutput, Realisation};
use crate::resources::Resources;
use imgbuild_base::{AnyError, Digest};
use imgbuild_golang::toolchain::{self, ToolchainSources};
use imgbuild_golang::{GoLock, HostGo, HostPlatform, ToolchainLock, modules};
use imgbuild_store::VerifiedObject;
use std::path::Path;

/// Gets the pinned Go compiler. It is one for each kind of machine that imgbuild runs on, but
/// what it compiles is the same, so that the key covers all of them.
#[derive(Debug)]
pub struct FetchToolchain {
    pub lock: ToolchainLock,
}

impl FetchToolchain {
    /// The kind of machine that this is, and the digest of its compiler's bundle: nothing where
    /// there is none.
    pub fn pinned(&self) -> Option<(HostPlatform, Digest)> {
        let host = HostPlatform::current()?;
        Some((host, *self.lock.bundles.get(&host)?))
    }
}

impl Step for FetchToolchain {
    const KIND: Kind = Kind {
        name: "go-toolchain",
        version: 1,
        doing: ("fetching the Go toolchain", "getting the Go toolchain {}"),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    fn describe(&self, facts: &mut Facts) {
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
        let (_, digest) = pinned_here(self)?;
        Ok((digest, None))
    }

    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError> {
        let (host, digest) = pinned_here(step.work())?;
        online(&run.resources, "Go toolchain")?;
        let scratch = run.store().scratch()?;
        let bundle = scratch.path().join("toolchain.bundle");
        let work = scratch.path().join("work");
        fs_err::create_dir(&work)?;
        with_sources(&run.resources, |sources| {
            toolchain::acquire(&step.work().lock, host, sources, &work, &bundle)
        })?;
        adopt(run.store(), &bundle, digest)
    }
}

/// Gets the pinned Go modules.
#[derive(Debug)]
pub struct FetchModules {
    /// Their digest, and what they are.
    pub lock: GoLock,
    pub toolchain: StepHandle<FetchToolchain>,
}

impl Step for FetchModules {
    const KIND: Kind = Kind {
        name: "go-modules",
        version: 1,
        doing: (
            "fetching the Go modules",
            "getting the Go modules of etcd {}",
        ),
        kept: ResultStorage::Store,
        is_shared: false,
    };

    // What downloads them does not matter: the lock says what must come out.
    fn describe(&self, facts: &mut Facts) {
        facts
            .digest("sha256", self.lock.modules)
            .tool(self.toolchain.input());
    }

    fn stored_as(&self) -> StoredAs {
        StoredAs::locked_object(self)
    }

    fn run(step: &StepHandle<Self>, run: &Realisation) -> Result<(), StepError> {
        run.ensure_file(step)
    }
}

impl FixedOutput for FetchModules {
    fn expected(&self) -> Result<(Digest, Option<u64>), StepError> {
        Ok((self.lock.modules, None))
    }

    fn obtain(step: &StepHandle<Self>, run: &Realisation) -> Result<VerifiedObject, StepError> {
        let work = step.work();
        online(&run.resources, "Go modules")?;
        let toolchain = run.file(&work.toolchain)?;
        let scratch = run.store().scratch()?;
        let go = unpacked_go(&work.lock.toolchain, &toolchain, scratch.path())?;
        let bundle = scratch.path().join("modules.bundle");
        let downloads = scratch.path().join("downloads");
        fs_err::create_dir(&downloads)?;
        modules::acquire(&work.lock, &go, &downloads, &bundle, &run.events)
            .map_err(StepError::fetching_go)?;
        adopt(run.store(), &bundle, work.lock.modules)
    }
}

/// This machine, if a compiler runs on it.
fn host() -> Result<HostPlatform, StepError> {
    HostPlatform::current().ok_or(StepError::Host)
}

/// This machine, and the digest of the compiler that is pinned for it.
fn pinned_here(step: &FetchToolchain) -> Result<(HostPlatform, Digest), StepError> {
    let host = host()?;
    step.pinned().ok_or(StepError::Unpinned(host))
}

/// Refuses to get `what` when the network must not be used.
pub(crate) fn online(resources: &Resources, what: &str) -> Result<(), StepError> {
    match resources.offline {
        false => Ok(()),
        true => Err(StepError::Offline {
            what: what.to_owned(),
        }),
    }
}

/// Does something with all places a compiler may come from.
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
    get(sources).map_err(StepError::fetching_go)
}

/// The compiler's go, unpacked into a directory that the caller removes, for downloads: with the
/// settings of the host's go where there is one.
pub(crate) fn unpacked_go(
    lock: &ToolchainLock,
    bundle: &VerifiedObject,
    scratch: &Path,
) -> Result<HostGo, StepError> {
    let dir = scratch.join("go");
    fs_err::create_dir(&dir)?;
    toolchain::unpack(lock, host()?, bundle.path(), &dir).map_err(StepError::fetching_go)?;
    let pinned = dir.join("bin/go");
    Ok(match HostGo::find() {
        Some(go) => go.with_binary(&pinned),
        None => HostGo::at(&pinned).map_err(StepError::compiling)?,
    })
}
