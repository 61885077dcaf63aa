//! Splits a composed system into the base layer and the layer of kernel modules.
//!
//! The modules make up two thirds of a system and change only with the kernel, so a deploy that
//! adds or updates a different package does not have to send them.

use crate::BaseSystem;
use crate::compose::MODULES;
use imgbuild_base::{Entry, Epoch, Meta, Tree};

impl BaseSystem {
    /// Returns the content of the base layer: everything except the kernel modules.
    pub fn base_layer(&self) -> Tree {
        let modules = self.modules_dir();
        let mut tree = self.tree.clone();
        tree.retain(|path, _| !path.is_within(&modules));
        tree
    }

    /// Returns the content of the modules layer: the kernel modules and their indexes.
    ///
    /// All entries get the timestamp `mtime`, and their parent directories are created from
    /// scratch. Copying those from the system would make the layer depend on the newest package's
    /// timestamp.
    pub fn modules_layer(&self, mtime: Epoch) -> Tree {
        let modules = self.modules_dir();
        let mut tree = Tree::new();
        for (path, entry) in self.tree.iter() {
            if path.is_within(&modules) {
                let entry = Entry {
                    meta: Meta {
                        mtime,
                        ..entry.meta
                    },
                    kind: entry.kind.clone(),
                };
                tree.put(path.clone(), entry);
            }
        }
        tree
    }

    fn modules_dir(&self) -> String {
        format!("{MODULES}/{}", self.kernel.version)
    }
}

#[cfg(test)]
mod tests {
    use crate::testing;
    use imgbuild_base::{Epoch, Kind, Tree};

    #[test]
    fn layers_add_up_to_the_system() {
        let system = testing::base();
        let mut stacked = system.base_layer();
        assert!(stacked.at("usr/lib/modules/6.12-test").is_none());
        let modules = system.modules_layer(Epoch::ZERO);
        assert!(
            modules
                .at("usr/lib/modules/6.12-test/modules.dep")
                .is_some()
        );
        stacked.merge(modules).unwrap();
        let without_times = |tree: Tree| -> Vec<(String, u16, Kind)> {
            tree.into_iter()
                .map(|(path, entry)| (path.to_string(), entry.meta.mode, entry.kind))
                .collect()
        };
        assert_eq!(without_times(stacked), without_times(system.tree));
    }

    #[test]
    fn modules_layer_ignores_other_packages_timestamps() {
        let system = testing::base();
        let mut later = system.clone();
        for (_, entry) in later.tree.iter_mut() {
            entry.meta.mtime = Epoch::from_u32(1_900_000_000);
        }
        let time = system.kernel.time;
        assert_eq!(later.modules_layer(time), system.modules_layer(time));
    }
}
