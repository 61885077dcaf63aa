//! Plans the steps that provide the etcd binaries for any architecture.

use super::go::{self, MAX_COST};
use crate::graph::StepGraph;
use crate::lock::EtcdLock;
use crate::steps::etcd::ProvideEtcd;
use crate::steps::fetch::FetchRelease;
use imgbuild_base::Arch;
use imgbuild_etcd::{BuildLock, EtcdReleaseError, ReleaseLock};

/// Returns the step that provides the binaries of a pinned etcd for `arch`.
///
/// # Errors
/// Fails if the lock has no archive for `arch`.
pub fn provide(
    graph: &mut StepGraph,
    etcd: &EtcdLock,
    arch: Arch,
) -> Result<ProvideEtcd, EtcdReleaseError> {
    match etcd {
        EtcdLock::Release(lock) => provide_from_release(graph, lock, arch),
        EtcdLock::Build(lock) => Ok(provide_from_source(graph, lock, arch)),
    }
}

fn provide_from_release(
    graph: &mut StepGraph,
    lock: &ReleaseLock,
    arch: Arch,
) -> Result<ProvideEtcd, EtcdReleaseError> {
    let archive = lock.archive(arch)?;
    let fetch = FetchRelease {
        lock: lock.clone(),
        arch,
        sha256: archive.sha256,
    };
    Ok(ProvideEtcd::Release {
        archive: graph.add(archive.name, MAX_COST, fetch),
    })
}

fn provide_from_source(graph: &mut StepGraph, lock: &BuildLock, arch: Arch) -> ProvideEtcd {
    let (toolchain, modules) = go::plan_inputs(graph, &lock.go, lock.version.to_string());
    ProvideEtcd::Build {
        modules,
        toolchain,
        lock: lock.clone(),
        arch,
    }
}
