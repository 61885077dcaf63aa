//! Debian packages become a root file system, an initramfs and the files of a boot partition.
//! Nothing is run, nothing is mounted, nothing is read from the host: trees go in, trees come out.
//!
//! The way through it:
//! 1. [`packages::PackageSelection`] names the packages of a board, and those that are cut.
//! 2. [`prune::Keep`] tells which files an image has no use for.
//! 3. [`compose()`] installs the packages as dpkg would, their maintainer scripts interpreted
//!    ([`imgbuild_scripts`]), and makes of that what a node is: the base's own packages are pruned
//!    and their units switched off, kernel modules are selected and indexed ([`kmod`]), …
//! 4. [`check`] finds what was cut too deep: libraries, units and users that are missing;
//!    [`outline()`] is what node layers are held against.
//! 5. [`boot::make`] packs the initramfs and the other files that start the node.
//!
//! All files that are ours rather than Debian's come from [`Overlays`], the folder `overlays/`
//! of the sources, compiled in and replaceable.

mod accounts;
mod base_outline;
pub mod boot;
pub mod check;
mod compose;
mod dpkg;
mod elf;
pub mod initramfs;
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
pub mod units;
mod users;

pub use accounts::with_accounts;
pub use base_outline::outline;
pub use compose::{
    BaseRequest, BaseSystem, ComposeError, EfiPrograms, InstalledKernel, PackageChoices, compose,
};
pub use imgbuild_recipe::resolved::Board;
pub use imgbuild_scripts::install::Problem;
pub use overlays::{OverlayError, Overlays};
