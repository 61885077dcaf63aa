//! Types shared by all crates.
//!
//! - [`Digest`]: a SHA-256 digest; [`Hasher`] and [`Hashed`] compute one from a stream, and
//!   [`SparseHasher`] from a disk.
//! - [`Arch`]: the CPU architectures that images can be built for.
//! - [`HostName`], [`NodeName`], [`ClusterName`], [`PackageName`]: validated names.
//! - [`EtcdVersion`], [`KeyKind`]: values that recipes pass on to other crates.
//! - [`TreePath`]: a normalised path inside an image; [`Tree`]: files with owners, modes and
//!   [`FileCapabilities`]; [`follow_links`] resolves a path in them.
//! - [`AccountLine`], [`AccountIds`]: users and groups.
//! - [`ByteSize`], [`Epoch`]: sizes and the timestamps used in outputs.
//! - [`Bounded`], [`Untrusted`]: safe reading and display of untrusted input.
//! - [`input`]: reads the files that users name.
//! - [`credentials`]: keeps passwords and tokens in URLs out of locks, releases and messages.
//! - [`Failure`]: failure kinds. [`Classified`] errors declare one, and [`AnyError`] wraps any such
//!   error.
//! - [`date()`], [`counted()`], [`quoted()`]: formatting of dates, counts (`1 node`, `3 nodes`) and
//!   shell arguments.
//! - [`find_closest`]: the suggestion for a misspelt word.
//! - [`embedded`]: directories that are compiled into the program.
//! - [`event`]: progress reporting for long-running work. Only the CLI prints.
//!
//! Apart from [`input`], this crate does no I/O. It never reads the clock or the environment.

mod account_line;
mod arch;
mod bounded;
mod capabilities;
mod count;
pub mod credentials;
mod date;
mod digest;
pub mod embedded;
mod epoch;
mod etcd;
pub mod event;
mod failure;
mod hashed;
mod host_path;
mod ids;
pub mod input;
mod key_kind;
mod links;
mod name;
mod package;
mod path;
mod shell;
mod size;
mod spelling;
pub mod tree;
mod untrusted;
mod version_pattern;

pub use account_line::AccountLine;
pub use arch::{Arch, ArchError};
pub use bounded::{Bounded, TooLarge};
pub use capabilities::FileCapabilities;
pub use count::counted;
pub use date::{DAY, date};
pub use digest::{
    Digest, DigestError, Hasher, SavedHasher, SparseHasher, disable_sha_instructions,
};
pub use epoch::{Epoch, EpochError};
pub use etcd::{EtcdNote, EtcdRequirement, EtcdRequirementError, EtcdVersion, EtcdVersionError};
pub use event::{Event, Events};
pub use failure::{AnyError, Classified, ErrorClass, Failure, is_full, with_causes};
pub use hashed::Hashed;
pub use host_path::normalize_path;
pub use ids::{AccountIds, IdTable};
pub use key_kind::KeyKind;
pub use links::{MAX_SYMLINKS, follow_links};
pub use name::{ClusterName, HostName, NameError, NodeName};
pub use package::{PackageName, PackageNameError, PackageOrigin, Pocket};
pub use path::{PathError, TreePath};
pub use shell::quoted;
pub use size::{ByteSize, SizeError};
pub use spelling::{edit_distance, find_closest};
pub use tree::{Body, Entry, Kind, Meta, Tree};
pub use untrusted::{Untrusted, visible_in_place, visible_json};
pub use version_pattern::{VersionPattern, VersionPatternError};
