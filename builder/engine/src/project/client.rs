//! etcd's own client for this machine: the release that a cluster runs, whatever its nodes are.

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

/// The client's name among etcd's programs.
const ETCDCTL: &str = "etcdctl";

/// Puts the client into `dir`, fetched or compiled when the store does not have it; where it is then.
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
    // Upstream's archives are pinned for the nodes alone.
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

/// Why this machine has no client of the cluster's release.
fn unavailable(why: impl Into<Box<dyn Error + Send + Sync>>) -> AnyError {
    Failure::Other.error(why).hint(
        "install etcdctl yourself, for example from Debian's package etcd-client: imgbuild then uses \
         it",
    )
}
