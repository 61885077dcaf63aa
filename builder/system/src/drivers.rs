//! Finds an image's driver for a device.

use crate::compose::{BaseSystem, MODULES};
use crate::kmod::{builtin_modules, canonical_name};
use globset::Glob;
use std::collections::BTreeSet;

/// The devices that an image supports. Queries take the content of a `modalias` file in /sys.
#[derive(Clone, Debug)]
pub struct Drivers {
    aliases: Vec<ModuleAlias>,
    initramfs: BTreeSet<String>,
    built_in: BTreeSet<String>,
}

#[derive(Clone, Debug)]
struct ModuleAlias {
    pattern: String,
    module: String,
}

impl ModuleAlias {
    fn matches(&self, modalias: &str) -> bool {
        // The literal prefix rules out most of the thousands of patterns without compiling them.
        let prefix = self.pattern.split(['*', '?', '[']).next().unwrap_or("");
        modalias.starts_with(prefix)
            && Glob::new(&self.pattern).is_ok_and(|glob| glob.compile_matcher().is_match(modalias))
    }
}

impl Drivers {
    pub fn of(system: &BaseSystem) -> Self {
        let modules = &system.kernel.modules;
        let aliases = modules.all.iter().flat_map(|module| {
            module.modinfo_values("alias").map(|pattern| ModuleAlias {
                pattern: pattern.to_owned(),
                module: module.name.clone(),
            })
        });
        Self {
            aliases: aliases.collect(),
            initramfs: modules
                .early
                .iter()
                .chain(&modules.found)
                .cloned()
                .collect(),
            built_in: builtin_modules(
                &system.tree,
                &format!("{MODULES}/{}", system.kernel.version),
            ),
        }
    }

    /// Returns a module that the initramfs loads for the device.
    pub fn initramfs_module(&self, modalias: &str) -> Option<&str> {
        self.aliases
            .iter()
            .find(|alias| self.initramfs.contains(&alias.module) && alias.matches(modalias))
            .map(|alias| alias.module.as_str())
    }

    /// Returns a module that the running system loads for the device.
    pub fn system_module(&self, modalias: &str) -> Option<&str> {
        self.aliases
            .iter()
            .find(|alias| alias.matches(modalias))
            .map(|alias| alias.module.as_str())
    }

    /// Whether a module is part of the kernel itself, which does not list its devices.
    pub fn is_built_in(&self, module: &str) -> bool {
        self.built_in.contains(&canonical_name(module))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    #[test]
    fn distinguishes_the_initramfs_from_the_system() {
        let mut system = testing::base();
        for module in &mut system.kernel.modules.all {
            let pattern = match module.name.as_str() {
                "virtio_blk" => "usb:v0BDAd0[0-2]*ic08*",
                "virtio_net" => "pci:v*d00008168sv*",
                _ => continue,
            };
            module.info.push(("alias".to_owned(), pattern.to_owned()));
        }
        let drivers = Drivers::of(&system);
        assert_eq!(
            drivers.initramfs_module("usb:v0BDAd0100ic08in00"),
            Some("virtio_blk")
        );
        assert_eq!(drivers.system_module("usb:v0BDAd0300ic08in00"), None);
        let card = "pci:v000010ECd00008168sv00001043";
        assert_eq!(drivers.system_module(card), Some("virtio_net"));
        assert_eq!(drivers.initramfs_module(card), None);
        assert!(drivers.is_built_in("ext4") && !drivers.is_built_in("virtio-net"));
    }
}
