//! Cards, disks and image files.
//!
//! - [`medium`] opens an image file or a device as a source of bytes, [`opened`] finds the
//!   partitions, files and layers on it; [`unsupported`] names what is given in place of an image.
//! - [`inspect`] tells what an image is from its bytes alone; [`description`] describes it as a
//!   release's manifest does, and says how two differ.
//! - [`signatures`] checks what a cluster's own key has signed.
//! - [`flash`] writes to cards and disks and reads them back.

pub mod boards;
pub mod description;
pub mod flash;
pub mod inspect;
mod luks;
pub mod medium;
pub mod opened;
pub mod signatures;
pub mod unsupported;
