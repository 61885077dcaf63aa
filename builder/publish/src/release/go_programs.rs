//! Go modules embedded in binaries that imgbuild did not compile. The lock pins only the archive
//! that contains the binaries.

use super::error::ReleaseError;
use imgbuild_attest::sbom::EmbeddedModule;
use imgbuild_base::{Arch, Failure, Kind};
use imgbuild_engine::images::assembly::Assembly;
use imgbuild_engine::lock::EtcdLock;
use imgbuild_engine::steps::layer::LayerName;
use imgbuild_formats::boot_partition::ARTIFACT_LAYER_PREFIX;
use imgbuild_formats::squashfs::{self, ReadLimits};
use imgbuild_golang::BuildInfo;
use std::collections::BTreeSet;

/// The version that Go records for a module built from a local directory.
const UNVERSIONED: &str = "(devel)";

/// Lists the modules recorded in the build information of upstream's etcd binaries, and of the
/// programs in content layers.
pub(super) fn embedded_modules(
    assembly: &Assembly<'_>,
    arch: Arch,
) -> Result<BTreeSet<EmbeddedModule>, ReleaseError> {
    let mut modules = BTreeSet::new();
    let lock = &assembly.request().lock;
    let is_upstream = lock
        .pinned_etcds()
        .any(|etcd| matches!(etcd, EtcdLock::Release(_)));
    for layer in assembly.disk_layers_of(arch) {
        let is_content = layer.name.starts_with(ARTIFACT_LAYER_PREFIX)
            || LayerName::PUBLIC_FILES.matches_file(&layer.name);
        if !(is_content || is_upstream && LayerName::ETCD.matches_file(&layer.name)) {
            continue;
        }
        let tree = squashfs::read_with(
            assembly.read_layer(layer)?.body.bytes(),
            &ReadLimits::GENEROUS,
        )
        .map_err(|error| Failure::Other.error(error))?;
        for (_, entry) in tree.iter() {
            if let Kind::File(body) = &entry.kind
                && let Ok(info) = BuildInfo::of(body.bytes())
            {
                modules.extend(program_modules(&info));
            }
        }
    }
    Ok(modules)
}

fn program_modules(info: &BuildInfo) -> Vec<EmbeddedModule> {
    let module = |path: &str, version: &str| EmbeddedModule::Module {
        path: path.to_owned(),
        version: version.to_owned(),
    };
    let go = info.go.trim_start_matches("go").to_owned();
    let mut modules = vec![EmbeddedModule::StandardLibrary { go }];
    for dependency in info.modules.values() {
        let used = dependency
            .replaced
            .as_ref()
            .filter(|replacement| replacement.version != UNVERSIONED)
            .unwrap_or(&dependency.module);
        modules.push(module(&used.path, &used.version));
    }
    // Upstream builds from a checkout, so the main module has no version. All etcd modules share
    // one version, so use that of the API module.
    if info.main.path.starts_with("go.etcd.io/etcd/")
        && let Some(api) = info.modules.get("go.etcd.io/etcd/api/v3")
    {
        modules.push(module(&info.main.path, &api.module.version));
    } else if !["", UNVERSIONED].contains(&info.main.version.as_str()) {
        modules.push(module(&info.main.path, &info.main.version));
    }
    modules
}
