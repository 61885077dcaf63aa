//! Sources of etcd binaries: upstream releases, our own cross-compilation, or Debian packages.
//!
//! Each ends in the same [`EtcdBinaries`]: etcd, etcdctl and
//! etcdutl for one architecture, checked to be programs of that architecture, with a
//! [`BinaryOrigin`] that says what they were made from. [`EtcdBinaries::layer_tree`] lays them out.
//!
//! - [`release`]: upstream's archives, hosted at two locations and pinned by SHA-256.
//! - [`build`]: what to ask of [`imgbuild_golang`] for a given version.
//! - [`reproduce`]: compares upstream's binaries with ones rebuilt the same way.
//! - [`debian`]: the names and required contents of Debian's packages.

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
