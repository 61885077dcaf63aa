//! A content-addressed store that keeps downloads and build results under their SHA-256.
//!
//! Overview:
//!
//! - [`Store`] is an open store directory. Several processes may have it open at once.
//! - [`Store::writer`] returns an [`ObjectWriter`], which hashes data as it is written.
//!   [`Store::seek_writer`] returns a [`SeekWriter`] for formats whose header is patched at the
//!   end, and [`Store::partial_writer`] a writer that a later run can resume. Committing yields a
//!   [`VerifiedObject`], whose [`VerifiedObject::bytes`] are memory-mapped rather than copied.
//! - [`Store::read`] and [`Store::output`] hash an existing object and also return a
//!   [`VerifiedObject`]. [`Store::holds`] only checks that an [`ExpectedObject`] exists.
//! - A [`StepKey`] identifies a step of a plan. [`Store::record`] saves its [`StepResult`],
//!   [`Store::result`] looks it up, and [`Store::lock`] stops two imgbuild processes from doing the
//!   same work. [`Store::realise`] combines all three.
//! - [`Store::keep`], [`Store::gc`], [`Store::du`] and [`Store::verify`] are for maintenance.
//!
//! This crate is independent of Debian and etcd. It sees a step only as a kind, a digest and a
//! description.
//!
//! **Secrets never enter the store.** Its files are readable by anyone with access to the
//! directory, live as long as their roots, and are shared between clusters. Anything derived from a
//! cluster secret (node layers, disk images that contain one, private keys) is computed in memory
//! and written only to the output directory. This is why results hold only digests and short
//! strings, and why callers cannot choose file names in the store.
//!
//! # The directory
//!
//! ```text
//! VERSION                  "imgbuild store 1"; another version is refused, never converted in place
//! objects/ab/abcdef…       one file per content, 0444, its name the SHA-256 of its bytes
//! results/<kind>/<key>     what a step gave: a small JSON file naming objects and their lengths
//! roots/<digest>           for one recipe, the step keys and digests that gc must keep, as JSON
//! partial/<digest>         a download that was cut off, to be continued; locked while it grows
//! work/<kind>-<key>/       files that speed up the next run of a step, which must verify them
//! tmp/<pid>-<n>/           what one process is writing; its `lock` is held while it lives
//! locks/<kind>-<key>       held exclusively by the process that builds that step
//! locks/root-<digest>      held exclusively by the process that changes that root
//! gc.lock                  held shared by every open store, exclusively by gc
//! tmp.lock                 held for the moment in which a directory under tmp/ comes or goes
//! ```
//!
//! # What keeps it sound
//!
//! An object is written under `tmp/`, hashed, synced and only then renamed, so a wrong or truncated
//! file never appears under a digest's name, even after a kill, a full disk or a power loss. A
//! result is written and renamed after its objects, and is valid only while all of them exist with
//! the right length, so a rename lost in a power cut only costs a rebuild. Results are not synced,
//! because a build creates about a hundred and each would wait for the disk. A power cut can leave
//! one empty, truncated or partly zeroed, but that is invalid JSON and also just triggers a
//! rebuild. Roots are synced, since losing one would make `gc` remove data that the user wanted to
//! keep. Objects are immutable. They can only be removed, and existing mappings stay valid.
//!
//! Disks fail and users delete or copy files, so an object may be missing, truncated, modified or
//! not a regular file by the time it is needed. Every object is therefore hashed when it is read,
//! and bytes are only available through a [`VerifiedObject`]. A corrupt object is removed with a
//! warning about the disk and treated as missing, so a build that needs it reruns the step.
//!
//! The kernel releases file locks when their holder dies, so stale locks never need to be broken
//! manually or by timeout. Files that dead processes left under `tmp/` are removed by the next
//! process that opens the store.
//!
//! # Garbage collection
//!
//! Looking up a result or object updates its modification time, which serves as the time of last
//! use. [`Store::gc`] needs exclusive access and fails rather than waiting for it. It removes
//! entries that no root references if they have been unused for too long, or, oldest first, until
//! the store fits a size limit. No root references a [`Workspace`], and they are the first to go.

mod directory;
mod error;
mod files;
mod gc;
mod layout;
mod lock;
mod map;
mod object;
mod opening;
mod result;
mod roots;
mod store;
mod verify;
mod workspace;
mod writer;

pub use error::StoreError;
pub use gc::{GcPolicy, GcReport, KindUsage, StoreContents};
pub use lock::StepLock;
pub use object::{ExpectedObject, VerifiedObject};
pub use result::{KindError, Realised, StepKey, StepKind, StepOutput, StepResult};
pub use roots::{Coverage, RootContent, RootOwner};
pub use store::{Scratch, Store};
pub use verify::{CorruptObject, VerifyReport};
pub use workspace::Workspace;
pub use writer::{ObjectWriter, SeekWriter};
