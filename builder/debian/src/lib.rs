//! Debian archive formats, as pure functions over bytes. Nothing here uses the network, the file
//! system or the clock; the current time is a parameter.
//!
//! Getting from a mirror's files to resolved packages takes three steps, each returning a type that
//! only that step can construct:
//!
//! 1. [`release::verify_inrelease`] turns signed bytes and a [`release::Keyring`] into a
//!    [`release::DebianRelease`], which lists indexes by hash ([`release::IndexRef`]).
//! 2. [`release::IndexRef::verify`] turns downloaded bytes into an [`index::VerifiedIndex`], which
//!    is parsed into [`index::IndexRecord`]s that borrow from it.
//! 3. [`resolve::resolve`] turns indexes and requested packages into the [`lock::LockedPackage`]s
//!    recorded in a lock.
//!
//! [`deb::unpack`] extracts the files of a package.
//!
//! Supporting types: [`version::Version`] (ordered like dpkg), [`relation`] (the grammar of
//! `Depends`) and [`control`] (stanzas of fields).

mod compression;
pub mod control;
pub mod copyright;
pub mod deb;
pub mod index;
pub mod lock;
pub mod relation;
pub mod release;
pub mod resolve;
pub mod version;
