//! Where etcd's binaries come from: upstream's release, our own cross-compilation, or
//! Debian's packages.
//!
//! Each ends in the same [`EtcdBinaries`]: etcd, etcdctl and
//! etcdutl for one architecture, checked to be programs of that architecture, with a
//! [`BinaryOrigin`] that says what they were made from. [`EtcdBinaries::layer_tree`] lays them out.
//!
//! - [`release`]: upstream's archives, at two locations, pinned by SHA-256.
//! - [`build`]: what to ask of [`imgbuild_golang`] for a given version.
//! - [`reproduce`]: upstream's programs held against ones built as upstream builds them.
//! - [`debian`]: the names of Debian's packages and what must be in them.

mod binaries;
pub mod build;
pub mod container;
pub mod debian;
pub mod elf;
pub mod release;
pub mod reproduce;

pub use binaries::{BinariesError, BinaryOrigin, EtcdBinaries, PROGRAMS};
pub use build::BuildLock;
pub use release::{EtcdReleaseError, Locations, PinnedArchive, ReleaseLock};
