//! A shared cache: what one machine built, every other one takes over.
//!
//! A cache is a directory that machines can reach: on object storage, on a web server, on a disk that
//! they share. No program of ours runs there. It holds
//!
//! ```text
//! imgbuild-cache                    "1": which layout this is
//! cas/<sha256>                      an object: raw bytes, named by their digest
//! ac/<kind>-<step key>.<signer>     what a step gave: one signed record for each signer
//! ```
//!
//! - An [`CacheAddress`] is where a cache is; [`Cache::open`] opens any number of them, which are asked in
//!   order.
//! - [`Cache::results`] tells what steps gave elsewhere, [`Cache::objects`] gets bytes into the store,
//!   [`Cache::publish`] adds what was built here.
//! - [`Cache::usage`], [`Cache::check`] and [`Cache::collect`] look after a cache.
//!
//! # Trust
//!
//! A cache's operator and writers are not trusted. An object is hashed as it comes, and is of no use
//! unless its digest is the one that was asked for. Which digest a step gives is only believed when
//! a key says so that the user trusts; the signature covers the step's key, so a record is of no use
//! for another step. Keys come from the user, never from a recipe. Only what was built here is
//! signed, never what was taken over.
//!
//! **Secrets cannot get here**: all that can be published is results and objects of the
//! [`Store`](imgbuild_store::Store), which holds none.
//!
//! # When something is wrong
//!
//! A cache that does not answer, or not in time, costs one warning and is left alone for the rest of the
//! run; a record or an object that is not what it must be costs a warning and counts as absent. Then the step
//! runs here. With [`CacheOptions::strict`] all of these are errors.

mod address;
mod cache;
mod error;
mod maintenance;
mod publish;
mod record;
mod storage;

pub use address::{AddressError, CacheAddress};
pub use cache::{Cache, CacheOptions, SignedResult};
pub use error::CacheError;
pub use maintenance::{CacheContents, CacheGcReport, CacheVerifyReport};
