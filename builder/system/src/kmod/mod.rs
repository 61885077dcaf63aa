//! Selects the kernel modules that an image needs and generates the indexes that kmod and udev
//! read.
//!
//! The kernel package ships modules but none of the files that `depmod` generates, and without
//! those udev loads no drivers. [`select`] collects the wanted modules and their dependencies.
//! [`depmod`] writes `modules.dep`, `modules.alias` and the rest, both as text and in kmod's binary
//! format ([`index`]).
//!
//! Sources: depmod(8), modules.dep(5) and the kernel's `.modinfo` strings.

mod depmod;
pub mod index;
mod module;
mod packages;
mod select;
#[cfg(test)]
mod tests;

pub use depmod::{busybox_indexes, depmod};
pub use module::{KernelModule, ModuleError};
pub use packages::ModulePatterns;
pub(crate) use select::builtin_modules;
pub use select::{
    LoadStage, ModuleRequester, Modules, SelectError, WantedModule, disk_drivers, select,
    server_modules, wanted_modules,
};

/// Normalises a module name by replacing hyphens with underscores, as the kernel does.
pub fn canonical_name(name: &str) -> String {
    name.replace('-', "_")
}
