//! Which libraries a step's bytes depend on: their versions are part of its key, so that an
//! imgbuild with another version of one makes the step again instead of mixing results of both.

use imgbuild_formats::Library;

/// What compresses a squashfs.
pub(super) fn squashfs() -> String {
    Library::Zstd.version()
}

/// What compresses the initramfs, and GRUB's core for a PC's BIOS.
pub(super) fn boot_files() -> [String; 2] {
    [Library::Zstd.version(), Library::Liblzma.version()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::graph::{Facts, Step, StepGraph};
    use crate::steps::base_layer::WriteBaseLayer;
    use crate::steps::boot_files::MakeBootFiles;
    use crate::steps::compose::ComposeBase;
    use crate::steps::squash::Squash;
    use imgbuild_base::Arch;
    use imgbuild_formats::squashfs::Level;
    use imgbuild_recipe::resolved::Board;
    use imgbuild_system::{Overlays, PackageChoices};
    use std::collections::{BTreeMap, BTreeSet};
    use std::sync::Arc;

    fn described(work: &impl Step) -> String {
        let mut facts = Facts::default();
        work.describe(&mut facts);
        format!("{:?}", facts.shown())
    }

    /// That another version of a library has another name is tested where the names are made.
    #[test]
    fn steps_that_compress_name_their_libraries() {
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
            squash: Squash {
                level: Level::new(9).unwrap(),
                epoch: None,
                verity: false,
            },
        });
        assert!(layer.contains(&Library::Zstd.version()), "{layer}");
        let boot = described(&MakeBootFiles {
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
