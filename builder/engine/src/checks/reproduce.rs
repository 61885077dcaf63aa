//! Checks that upstream's etcd binaries can be reproduced from upstream's source.
//!
//! Upstream's archive records how it was built ([`UpstreamBuild`]). The binaries are rebuilt with
//! the same Go version, modules and flags, in the sandbox used for `etcd.source = "build"`, and
//! then compared. Downloads and build results are kept in the store.

use crate::graph::{StepGraph, StepHandle};
use crate::lock::{EtcdLock, Lock};
use crate::realise::fetching::fetch_to_file;
use crate::realise::{Realisation, StepError};
use crate::resources::Resources;
use crate::steps::fetch::FetchRelease;
use crate::steps::go::FetchToolchain;
use crate::steps::reproduce::{
    AssembleRepository, CompileAsUpstream, DiscoverToolchain, UpstreamToolchain,
};
use imgbuild_base::{AnyError, Arch, Digest, EtcdVersion, Events, Failure};
use imgbuild_etcd::reproduce::{BinaryComparison, UpstreamBuild};
use imgbuild_etcd::{BuildLock, EtcdReleaseError, ReleaseLock, release};
use imgbuild_golang::{GoVersion, HostPlatform};

const MIRROR_HINT: &str =
    "this needs upstream's archive; to fetch it from another location, pass --etcd-mirror URL";

pub struct ReproductionReport {
    pub version: EtcdVersion,
    /// File name and SHA-256 of upstream's archive.
    pub archive: (String, Digest),
    pub upstream: UpstreamBuild,
    pub programs: Vec<BinaryComparison>,
}

impl ReproductionReport {
    /// Whether all binaries are bit-for-bit identical.
    pub fn is_identical(&self) -> bool {
        self.programs.iter().all(|one| one.place.is_none())
    }
}

/// Fetches upstream's release, rebuilds it locally and compares the binaries.
pub fn reproduce(
    lock: &Lock,
    arch: Arch,
    resources: &Resources,
    events: &Events,
) -> Result<ReproductionReport, AnyError> {
    let lock = first_source_build(lock)?;
    let release = resolve_current_release(lock.version, arch, resources)?;
    let run = Realisation::new(resources, events);
    let mut graph = StepGraph::default();
    let unusable = |error| Failure::Verify.error(error);
    let archive = release.archive(arch).map_err(unusable)?;
    let fetch = FetchRelease {
        lock: release.clone(),
        arch,
        sha256: archive.sha256,
    };
    let fetch = graph.add(&archive.name, ANY_COST, fetch);
    let file = run.release_archive(&fetch).map_err(|error| {
        let error = AnyError::from(error);
        match error.class().failure {
            Failure::Fetch => error.hint(MIRROR_HINT),
            _ => error,
        }
    })?;
    let theirs = release.unpack(arch, file.bytes()).map_err(unusable)?;
    let unlike = |error| Failure::Verify.error(error);
    let upstream = UpstreamBuild::of(&theirs).map_err(unlike)?;
    for limit in upstream.limitations() {
        events.warn(limit);
    }
    let compile = plan_upstream_build(&mut graph, lock, &upstream, arch)?;
    run.realise(&graph, &[compile.key().clone()].into())?;
    let programs = run.programs_as_upstream(&compile)?;
    Ok(ReproductionReport {
        version: lock.version,
        archive: (archive.name, archive.sha256),
        programs: upstream.compare(&theirs, &programs).map_err(unlike)?,
        upstream,
    })
}

/// Placeholder cost. These steps run sequentially, so it does not affect scheduling.
const ANY_COST: u64 = 1;

/// Returns the lock of the first etcd that is built from source.
fn first_source_build(lock: &Lock) -> Result<&BuildLock, AnyError> {
    lock.pinned_etcds()
        .find_map(|etcd| match etcd {
            EtcdLock::Build(lock) => Some(lock),
            EtcdLock::Release(_) => None,
        })
        .ok_or_else(|| {
            Failure::Recipe
            .error(
                "the recipe does not compile etcd, so the lock has no modules to build upstream's \
                 release from",
            )
            .hint("set etcd.source = \"build\" and lock the recipe again")
        })
}

/// Resolves the release archive against upstream's current checksums.
fn resolve_current_release(
    version: EtcdVersion,
    arch: Arch,
    resources: &Resources,
) -> Result<ReleaseLock, AnyError> {
    let scratch = resources.store.scratch()?;
    let fetch = fetch_to_file(&resources.fetcher);
    let resolved = release::resolve(version, &[arch], &resources.etcd, &fetch, scratch.path());
    resolved.map_err(|error| match error {
        EtcdReleaseError::NoArchive(arch) => Failure::Recipe
            .error(format!("upstream does not release etcd for {arch}"))
            .hint("only recipes for amd64 and arm64 can be compared with upstream"),
        error => Failure::Fetch.error(error).hint(MIRROR_HINT),
    })
}

/// Adds the steps that compile etcd the way upstream did.
fn plan_upstream_build(
    graph: &mut StepGraph,
    lock: &BuildLock,
    upstream: &UpstreamBuild,
    arch: Arch,
) -> Result<StepHandle<CompileAsUpstream>, StepError> {
    let toolchain = select_toolchain(graph, lock, upstream.go)?;
    let repository = AssembleRepository {
        version: lock.version,
        known: lock.go.go_sum.clone(),
        toolchain: toolchain.clone(),
    };
    let compile = CompileAsUpstream {
        repository: graph.add(lock.version.tag(), ANY_COST, repository),
        toolchain,
        arch,
        flags: upstream.flags(),
        commit: upstream.commit.clone(),
        top: upstream.root_module(),
    };
    Ok(graph.add(lock.version.to_string(), ANY_COST, compile))
}

/// Selects the Go toolchain: the locked one if it matches upstream's version, otherwise one
/// verified against Go's checksum database.
fn select_toolchain(
    graph: &mut StepGraph,
    lock: &BuildLock,
    version: GoVersion,
) -> Result<UpstreamToolchain, StepError> {
    let pinned = &lock.go.toolchain;
    if pinned.version == version {
        let fetch = FetchToolchain {
            lock: pinned.clone(),
        };
        let step = graph.add(version.to_string(), ANY_COST, fetch);
        return Ok(UpstreamToolchain::Pinned(step));
    }
    let host = HostPlatform::current().ok_or(StepError::Host)?;
    let discover = DiscoverToolchain { version, host };
    let step = graph.add(version.to_string(), ANY_COST, discover);
    Ok(UpstreamToolchain::Discovered(step))
}
