//! On-disk formats as pure byte transformations, with no access to the clock, network or file
//! system.

pub mod archive;
pub mod bmap;
pub mod boot_partition;
pub mod compress;
pub mod config_disk;
pub mod cpio;
mod deflate;
pub mod delta;
pub mod disk;
pub mod efi_variable;
pub mod fat;
mod file_name;
pub mod gce;
pub mod gpt;
pub mod grub;
mod in_order;
pub mod install_plan;
pub mod iso9660;
mod library;
pub mod mbr;
pub mod oci;
pub mod ova;
mod overlap;
pub mod partitions;
pub mod pe;
pub mod qcow2;
pub mod source;
pub mod squashfs;
mod ustar;
pub mod vagrant;
pub mod verity;
pub mod vhd;
pub mod vhdx;
pub mod vmdk;

pub use file_name::{FileName, FileNameError};
pub use library::Library;
