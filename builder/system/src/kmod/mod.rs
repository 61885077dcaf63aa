//! Kernel modules: which ones an image needs, and the indexes that kmod and udev read.
//!
//! The kernel's package ships modules but none of the files `depmod` makes; without them udev
//! loads no driver. [`select`] takes the wanted modules and all they depend on, [`depmod`]
//! writes `modules.dep`, `modules.alias` and the rest, as text and in kmod's binary form
//! ([`index`]).
//!
//! Sources: depmod(8), modules.dep(5) and the kernel's `.modinfo` strings.

mod depmod;
pub mod index;
mod module;
mod packages;
mod select;
#[cfg(test)]
mod tests;

pub use depmod::{depmod, for_busybox};
pub use module::{KernelModule, ModuleError};
pub use packages::ModulesOfPackages;
pub use select::{
    LoadStage, ModuleRequester, Modules, SelectError, WantedModule, of_servers, select, wanted,
};

/// The name under which modules are compared: hyphens are underscores, as the kernel has it.
#[must_use]
pub fn canonical(name: &str) -> String {
    name.replace('-', "_")
}
