//! Cards, disks and image files.
//!
//! - [`medium`] opens an image file or device as a byte source, and [`opened`] locates its
//!   partitions, files and layers. [`unsupported`] recognises inputs that are not images.
//! - [`inspect`] identifies an image from its contents alone. [`description`] builds and compares
//!   the disk descriptions in a release manifest.
//! - [`signatures`] verifies signatures made with a cluster's own key.
//! - [`flash`] writes to cards and disks and reads them back. [`install`] does so on a different
//!   machine, over ssh.

pub mod boards;
pub mod description;
mod ext4;
pub mod flash;
pub mod inspect;
pub mod install;
pub mod last_boot;
mod luks;
pub mod medium;
pub mod opened;
pub mod signatures;
pub mod unsupported;
