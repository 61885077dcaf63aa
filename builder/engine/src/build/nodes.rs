//! The nodes' disks and systems in memory, for the commands that flash or deploy them.

use crate::images::assembly::Assembly;
use crate::images::node_disk::{NodeDisk, NodeSystem};
use crate::project::passphrase;
use crate::project::request::BuildRequest;
use imgbuild_base::AnyError;
use imgbuild_cluster::config::JoinMode;
use imgbuild_pki::ClusterSecret;
use rayon::prelude::*;

/// Returns the disks of the selected nodes. Requires an existing cluster secret and writes only to
/// the store.
pub fn node_disks(request: &BuildRequest) -> Result<Vec<NodeDisk<'_>>, AnyError> {
    request.project.check_edition()?;
    let secret = request
        .secret()
        .read(request.secret_record(), &request.events)?;
    assemble_disks(request, &secret, &JoinMode::Founds)
}

/// Returns the system that each selected node runs after a build. If `origin` is that of a new
/// cluster, this matches the built images.
pub fn node_systems(
    request: &BuildRequest,
    secret: &ClusterSecret,
    origin: &JoinMode,
) -> Result<Vec<NodeSystem>, AnyError> {
    request.project.check_edition()?;
    assemble_systems(request, secret, origin)
}

/// Like [`node_systems`], for a renewal, which takes only their certificates.
pub fn renewed_systems(
    request: &BuildRequest,
    secret: &ClusterSecret,
) -> Result<Vec<NodeSystem>, AnyError> {
    assemble_systems(request, secret, &JoinMode::Founds)
}

fn assemble_systems(
    request: &BuildRequest,
    secret: &ClusterSecret,
    origin: &JoinMode,
) -> Result<Vec<NodeSystem>, AnyError> {
    let disks = assemble_disks(request, secret, origin)?;
    // This must not happen on one of rayon's threads.
    for disk in &disks {
        disk.read_shared_content()?;
    }
    Ok(disks
        .par_iter()
        .map(NodeDisk::system)
        .collect::<Result<_, _>>()?)
}

fn assemble_disks<'a>(
    request: &'a BuildRequest,
    secret: &ClusterSecret,
    origin: &JoinMode,
) -> Result<Vec<NodeDisk<'a>>, AnyError> {
    let plan = request.plan()?;
    let passphrases = passphrase::read(&request.project, &request.nodes(), &request.events)?;
    let secret_files = request.secret_files()?;
    let assembly = Assembly::realise(request, plan, request.boot_keys(secret)?)?;
    let composer = request
        .composer(secret)?
        .with_passphrases(passphrases)
        .with_secret_files(secret_files);
    assembly.node_disks(&composer.with_origin(origin.clone()), secret)
}
