//! Warns about container images that nothing would import.

use super::one_node::NodeContext;
use crate::resolved::{ArtifactSource, Warning};

/// Engines come under many package names, and also as downloads.
const ENGINES: [&str; 3] = ["podman", "docker", "containerd"];

pub(super) fn check(at: &NodeContext<'_>, warnings: &mut Vec<Warning>) {
    let system = &at.node.system;
    let (images, others): (Vec<_>, Vec<_>) = system
        .artifacts
        .iter()
        .partition(|artifact| matches!(artifact.source, ArtifactSource::ContainerImage(_)));
    let packages = system.base.packages.iter().map(|package| package.as_str());
    let names: Vec<&str> = packages
        .chain(others.iter().map(|it| it.name.as_str()))
        .collect();
    let has = |word: &&str| names.iter().any(|name| name.contains(word));
    let etcd_uses_podman = at
        .node
        .member()
        .is_some_and(|it| it.etcd.container_image().is_some());
    let package = if images.is_empty() {
        return;
    } else if names.contains(&"docker.io") && !has(&"-cli") {
        "docker-cli"
    } else if !etcd_uses_podman && !ENGINES.iter().any(has) {
        "podman, containerd, or docker.io and docker-cli"
    } else {
        return;
    };
    let node = at.node.name.clone();
    warnings.push(Warning::NoContainerEngine { node, package });
}
