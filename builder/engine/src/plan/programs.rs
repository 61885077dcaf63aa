//! The steps that etcd's programs come from, for any machine.

use crate::graph::StepGraph;
use crate::lock::EtcdLock;
use crate::steps::etcd::ProvideEtcd;
use crate::steps::fetch::FetchRelease;
use crate::steps::go::{FetchModules, FetchToolchain};
use imgbuild_base::Arch;
use imgbuild_etcd::{BuildLock, EtcdReleaseError, ReleaseLock};

/// Work that takes longer than any other and begins first.
pub(super) const LONGEST: u64 = u64::MAX;

/// What provides the programs of an etcd that the lock pins, for a machine.
///
/// # Errors
/// When the lock has no archive for such machines.
pub fn provide(
    graph: &mut StepGraph,
    etcd: &EtcdLock,
    arch: Arch,
) -> Result<ProvideEtcd, EtcdReleaseError> {
    match etcd {
        EtcdLock::Release(lock) => released(graph, lock, arch),
        EtcdLock::Build(lock) => Ok(compiled(graph, lock, arch)),
    }
}

fn released(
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
        archive: graph.add(archive.name, LONGEST, fetch),
    })
}

fn compiled(graph: &mut StepGraph, lock: &BuildLock, arch: Arch) -> ProvideEtcd {
    let toolchain = FetchToolchain {
        lock: lock.go.toolchain.clone(),
    };
    let version = toolchain.lock.version.to_string();
    let toolchain = graph.add(version, LONGEST, toolchain);
    let modules = FetchModules {
        lock: lock.go.clone(),
        toolchain: toolchain.clone(),
    };
    ProvideEtcd::Build {
        modules: graph.add(lock.version.to_string(), LONGEST, modules),
        toolchain,
        lock: lock.clone(),
        arch,
    }
}
