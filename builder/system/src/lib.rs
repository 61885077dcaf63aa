//! Turns Debian packages into a root file system, an initramfs and the files of a boot partition.
//! The crate only transforms trees: it does not run programs, mount anything or read from the host.
//!
//! The pipeline:
//! 1. [`packages::PackageSelection`] lists the packages to install and to exclude for a board.
//! 2. [`prune::KeepRules`] determines which files to leave out of an image.
//! 3. [`compose()`] installs the packages as dpkg would, interpreting their maintainer scripts
//!    ([`imgbuild_scripts`]), and adapts the result for a node. Among other things, it prunes the
//!    base packages, disables their units, and selects and indexes kernel modules ([`kmod`]).
//! 4. [`check`] finds libraries, units and users that are missing because too much was pruned. Node
//!    layers are checked against the base's [`outline()`].
//! 5. [`boot::build`] packs the initramfs and the other boot files.
//!
//! All files that are not from Debian come from [`Overlays`], a compiled-in, overridable copy of
//! the repository's `overlays/` directory.

mod accounts;
mod base_outline;
pub mod boot;
pub mod check;
mod compose;
mod device_firmware;
mod dpkg;
mod drivers;
mod elf;
pub mod initramfs;
mod keyboards;
pub mod kmod;
mod ld_so;
mod overlays;
pub mod packages;
pub mod prune;
mod requested_packages;
mod resolve;
mod split;
#[cfg(test)]
mod testing;
mod triggers;
pub mod units;
mod users;

pub use accounts::{is_in_recipe_range, with_accounts};
pub use base_outline::outline;
pub use compose::{
    BaseRequest, BaseSystem, ComposeError, EfiPrograms, InstalledKernel, PackageChoices,
    account_ids, compose,
};
pub use device_firmware::Microcode;
pub use drivers::Drivers;
pub use imgbuild_recipe::resolved::Board;
pub use imgbuild_scripts::install::Problem;
pub use keyboards::read_keyboard_drivers;
pub use overlays::{OverlayError, Overlays};
pub use resolve::resolve;
pub use triggers::{TriggerError, run_triggers};
