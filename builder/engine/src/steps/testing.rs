//! Steps for tests.

use super::fetch::FetchPackage;
use super::unpack::UnpackPackage;
use crate::graph::{StepGraph, StepHandle};
use imgbuild_debian::lock::LockedPackage;
use imgbuild_system::Overlays;
use imgbuild_system::prune::{KeepRules, PruneOptions};
use std::sync::Arc;

/// Returns a fake package whose digest is derived from its name and version.
pub(crate) fn package(name: &str, version: u32) -> FetchPackage {
    let sha256 = imgbuild_base::Digest::of(format!("{name} {version}").as_bytes());
    let text = format!(
        "name = \"{name}\"\nversion = \"{version}\"\narch = \"all\"\nsuite = \"trixie\"\n\
         component = \"main\"\npath = \"pool/{name}.deb\"\nsize = 1\nsha256 = \"{sha256}\"\n"
    );
    let package: LockedPackage = toml::from_str(&text).unwrap();
    FetchPackage { package }
}

/// Returns a graph with the fetch and unpack steps of one package.
pub(crate) fn fetch_and_unpack(
    name: &str,
    version: u32,
) -> (
    StepGraph,
    StepHandle<FetchPackage>,
    StepHandle<UnpackPackage>,
) {
    let mut graph = StepGraph::default();
    let fetch = graph.add(name, 1, package(name, version));
    let unpack = UnpackPackage {
        package: fetch.clone(),
        keep: Arc::new(KeepRules::for_base(&Overlays::builtin(), PruneOptions::default()).unwrap()),
    };
    let unpack = graph.add(name, 1, unpack);
    (graph, fetch, unpack)
}
