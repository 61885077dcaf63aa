//! The content-addressed store: what was fetched or built once is kept under its SHA-256.
//!
//! A tour:
//!
//! - [`Store`] is a directory opened for use; several processes may have it open at once.
//! - [`Store::writer`] gives an [`ObjectWriter`] (a stream, hashed as it passes),
//!   [`Store::seek_writer`] a [`SeekWriter`] (for formats whose header is patched at the end)
//!   and [`Store::partial_writer`] one that a later run can continue. Committing yields a
//!   [`VerifiedObject`], whose [`VerifiedObject::bytes`] are mapped into memory, never copied.
//! - [`Store::read`] and [`Store::output`] give the content of an object of an earlier run, as a
//!   [`VerifiedObject`] too: it is hashed when it is read. [`Store::holds`] only looks whether
//!   there is one ([`ExpectedObject`]).
//! - A [`StepKey`] names a step of a plan; [`Store::record`] remembers its [`StepResult`],
//!   [`Store::result`] finds it again, [`Store::lock`] keeps two imgbuilds from doing the
//!   same work twice, and [`Store::realise`] is the three of them together.
//! - [`Store::keep`], [`Store::gc`], [`Store::du`] and [`Store::verify`] look after it.
//!
//! The crate knows neither Debian nor etcd. What it knows of a step is a kind, a digest and a
//! line for people.
//!
//! **Secrets never enter the store.** Its files are readable by everybody who can reach the
//! directory, live as long as their roots, and are shared between clusters. Whatever is made
//! from a cluster's secret (node layers, disk images with a node layer in them, certificates'
//! keys) is computed in memory and written to the output directory only. That is why a result
//! carries digests and short texts, and why nothing here writes under a name of the caller's
//! choosing.
//!
//! # The directory
//!
//! ```text
//! VERSION                  "imgbuild store 1"; another version is refused, never converted in place
//! objects/ab/abcdef…       one file per content, 0444, its name the SHA-256 of its bytes
//! results/<kind>/<key>     what a step gave: a small JSON file naming objects and their lengths
//! roots/<digest>           for one recipe, the step keys and digests that gc must keep, as JSON
//! partial/<digest>         a download that was cut off, to be continued; locked while it grows
//! tmp/<pid>-<n>/           what one process is writing; its `lock` is held while it lives
//! locks/<kind>-<key>       held exclusively by the process that builds that step
//! locks/root-<digest>      held exclusively by the process that changes that root
//! gc.lock                  held shared by every open store, exclusively by gc
//! tmp.lock                 held for the moment in which a directory under tmp/ comes or goes
//! ```
//!
//! # What keeps it sound
//!
//! An object is written under `tmp/`, hashed, synchronised to the disk and only then renamed
//! to its name: there is no moment at which a wrong or short file bears a digest's name,
//! whether the process is killed, the disk fills up or the power fails. A result is written
//! and renamed after its objects, and is believed only while every object it names is there
//! with the right length: a rename that a power cut undid costs a rebuild and nothing else.
//! Results are not synchronised (a build makes a hundred of them, and each would wait for the
//! disk): what a power cut can leave of one, nothing, its beginning, or zeros in places, is
//! not JSON, counts as no result and costs a rebuild as well. Roots are synchronised, since
//! the loss of one would make `gc` remove what the user wanted kept.
//! Objects are never written to again; they are only removed, and a process that has one
//! mapped keeps it.
//!
//! Disks fail, and people delete and copy files: an object may be missing, cut short, changed, or
//! something else than a file by the time it is needed. Therefore every object is hashed when it
//! is read, and only [`VerifiedObject`]s give bytes. What is damaged is removed with a warning
//! that names the disk, and counts as absent: a build that needs it runs the step again.
//!
//! File locks are released by the kernel when their holder dies, so that nothing has to be
//! broken by hand or by age. Files left under `tmp/` by the dead are removed by the next to open
//! the store.
//!
//! # Garbage collection
//!
//! Looking a result or an object up sets its file's modification time: the time of last use.
//! [`Store::gc`] needs the store for itself (it does not wait, it refuses) and then removes what
//! no root reaches and what was not used for long, or, oldest first, what exceeds a size.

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
mod writer;

pub use error::StoreError;
pub use gc::{GcPolicy, GcReport, KindUsage, StoreContents};
pub use lock::StepLock;
pub use object::{ExpectedObject, VerifiedObject};
pub use result::{KindError, Realised, StepKey, StepKind, StepOutput, StepResult};
pub use roots::{Coverage, RootContent, RootOwner};
pub use store::{Scratch, Store};
pub use verify::{CorruptObject, VerifyReport};
pub use writer::{ObjectWriter, SeekWriter};
