//! Versions of the compression libraries that affect a step's output. They are part of the step's
//! key, so an imgbuild with a different version reruns the step instead of mixing results.

use imgbuild_formats::Library;

pub(super) fn squashfs_version() -> String {
    Library::Zstd.version()
}

/// Returns the versions of the compressors for the initramfs and GRUB's BIOS core image.
pub(super) fn boot_files_versions() -> [String; 2] {
    [Library::Zstd.version(), Library::Liblzma.version()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::{Step, StepFacts, StepGraph};
    use crate::steps::base_layer::WriteBaseLayer;
    use crate::steps::boot_files::MakeBootFiles;
    use crate::steps::compose::ComposeBase;
    use crate::steps::squash::SquashSettings;
    use imgbuild_base::Arch;
    use imgbuild_formats::squashfs::Level;
    use imgbuild_recipe::resolved::Board;
    use imgbuild_system::{Overlays, PackageChoices};
    use std::collections::{BTreeMap, BTreeSet};
    use std::sync::Arc;

    fn described(work: &impl Step) -> String {
        let mut facts = StepFacts::default();
        work.describe(&mut facts);
        format!("{:?}", facts.display_values())
    }

    /// The code that generates library names has its own test that they change with the version.
    #[test]
    fn step_keys_include_compressor_versions() {
        let base = StepGraph::default().add(
            "amd64",
            1,
            ComposeBase {
                board: Board::Vm,
                arch: Arch::Amd64,
                epoch: None,
                overlays: Arc::new(Overlays::builtin()),
                features: BTreeSet::new(),
                modules: Vec::new(),
                all_modules: false,
                choices: PackageChoices::default(),
                packages: Vec::new(),
                known_problems: BTreeSet::new(),
            },
        );
        let layer = described(&WriteBaseLayer {
            base: base.clone(),
            squash: SquashSettings {
                level: Level::new(9).unwrap(),
                epoch: None,
                verity: false,
                index: true,
            },
        });
        assert!(layer.contains(&Library::Zstd.version()), "{layer}");
        let boot = described(&MakeBootFiles {
            serial_console: true,
            base,
            args: Vec::new(),
            config: Vec::new(),
            device_trees: BTreeMap::new(),
        });
        for library in [Library::Zstd, Library::Liblzma] {
            assert!(boot.contains(&library.version()), "{boot}");
        }
    }
}
