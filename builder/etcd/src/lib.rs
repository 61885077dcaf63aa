//! Sources of etcd binaries: upstream releases, our own cross-compilation, or Debian packages.
//!
//! Every source produces [`EtcdBinaries`]: etcd, etcdctl and etcdutl, verified to match one
//! architecture, with a [`BinaryOrigin`] that records where they came from.
//! [`EtcdBinaries::layer_tree`] turns them into a file tree.
//!
//! - [`release`]: upstream's archives, hosted at two locations and pinned by SHA-256.
//! - [`build`]: the [`imgbuild_golang`] build parameters for a given version.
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
pub use release::{EtcdReleaseError, PinnedArchive, ReleaseLock, ReleaseMirrors};
