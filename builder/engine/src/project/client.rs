//! Provides an `etcdctl` for the host in the version that the cluster runs, regardless of the
//! nodes' architecture.

use crate::graph::StepGraph;
use crate::lock::Lock;
use crate::plan::programs;
use crate::realise::Realisation;
use crate::resources::Resources;
use imgbuild_base::{AnyError, Events, Failure};
use imgbuild_golang::HostPlatform;
use imgbuild_recipe::resolved::EtcdSource;
use imgbuild_store::VerifiedObject;
use std::error::Error;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

/// File name of the client binary.
const ETCDCTL: &str = "etcdctl";

/// Writes `etcdctl` to `dir` and returns its path. It is fetched or compiled if it is not in the
/// store.
pub fn etcdctl(
    lock: &Lock,
    source: EtcdSource,
    resources: &Resources,
    events: &Events,
    dir: &Path,
) -> Result<PathBuf, AnyError> {
    let host = HostPlatform::current()
        .ok_or_else(|| unavailable("etcdctl is not available for this architecture"))?;
    let arch = host.arch();
    let etcd = lock.etcd(source).ok().flatten().ok_or_else(|| {
        unavailable(
            "the recipe uses Debian's etcd packages, which are pinned only for the nodes' architecture",
        )
    })?;
    let mut graph = StepGraph::default();
    // Upstream's archives are pinned only for the nodes' architecture.
    let programs = programs::provide(&mut graph, etcd, arch).map_err(unavailable)?;
    let subject = format!("{}-{}", source.as_str(), arch.debian());
    let programs = graph.add(subject, 1, programs);
    let run = Realisation::new(resources, events);
    run.realise(&graph, &[programs.key().clone()].into())?;
    let program: VerifiedObject = run.program(&programs, ETCDCTL)?;
    let path = dir.join(ETCDCTL);
    fs_err::write(&path, program.bytes())?;
    fs_err::set_permissions(&path, Permissions::from_mode(0o755))?;
    Ok(path)
}

/// Returns the error for when no matching client is available for the host.
fn unavailable(why: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
    Failure::Other.error(why).hint(
        "install etcdctl yourself, for example from Debian's package etcd-client: imgbuild then uses \
         it",
    )
}
