//! The build steps. Each has one file with its inputs, its key and its implementation.
//!
//! [`squash`] and [`compressors`] are shared helpers. The steps in [`node`] are in the graph only
//! for display.

pub mod base_layer;
pub mod boot_files;
pub mod compose;
mod compressors;
pub mod container_image;
pub mod content_layer;
pub mod download;
pub mod etcd;
pub mod etcd_layer;
pub mod fetch;
pub mod go;
pub mod layer;
pub mod modules_layer;
pub mod node;
pub mod program;
pub(crate) mod public_files;
pub(crate) mod released_layer;
pub mod reproduce;
pub mod squash;
#[cfg(test)]
pub(crate) mod testing;
pub mod unpack;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::{Step as _, StepKind};

    /// The name and version are part of every key, so changing either invalidates all stored
    /// results of that kind. `base_layer.pin` tells when a version must rise.
    #[test]
    fn kind_names_and_versions_are_stable() {
        let all: &[(StepKind, &str, u32)] = &[
            (fetch::FetchPackage::KIND, "fetch", 1),
            (fetch::FetchRelease::KIND, "fetch", 1),
            (go::FetchToolchain::KIND, "go-toolchain", 1),
            (go::FetchModules::KIND, "go-modules", 1),
            (unpack::UnpackPackage::KIND, "unpack", 3),
            (compose::ComposeBase::KIND, "compose", 8),
            (base_layer::WriteBaseLayer::KIND, "base-layer", 5),
            (modules_layer::WriteModulesLayer::KIND, "modules-layer", 1),
            (boot_files::MakeBootFiles::KIND, "boot", 6),
            (program::CompileProgram::KIND, "go-program", 1),
            (etcd::ProvideEtcd::KIND, "etcd", 1),
            (etcd_layer::WriteEtcdLayer::KIND, "etcd-layer", 5),
            (download::FetchDownload::KIND, "fetch", 1),
            (content_layer::WriteContentLayer::KIND, "content-layer", 1),
            (node::NODE_LAYER, "node-layer", 3),
            (node::DISK, "disk", 1),
            (node::OVERLAY, "overlay", 1),
            (
                reproduce::DiscoverToolchain::KIND,
                "discover-go-toolchain",
                1,
            ),
            (reproduce::AssembleRepository::KIND, "etcd-repository", 1),
            (reproduce::CompileAsUpstream::KIND, "etcd-as-upstream", 1),
        ];
        for &(kind, name, version) in all {
            assert_eq!((kind.name, kind.version), (name, version));
        }
    }
}
