//! A shared cache that lets machines reuse each other's build results.
//!
//! A cache is a plain directory on object storage, a web server or a shared disk. It needs no
//! imgbuild server. Its layout is:
//!
//! ```text
//! imgbuild-cache                    "1": which layout this is
//! cas/<sha256>                      an object: raw bytes, named by their digest
//! ac/<kind>-<step key>.<signer>     what a step gave: one signed record for each signer
//! ```
//!
//! - A [`CacheAddress`] locates a cache. [`Cache::open`] opens any number of them, which are
//!   queried in order.
//! - [`Cache::results`] looks up step results, [`Cache::objects`] fetches objects into the store,
//!   and [`Cache::publish`] uploads local results.
//! - [`Cache::usage`], [`Cache::check`] and [`Cache::collect`] are for maintenance.
//!
//! # Trust
//!
//! A cache's operator and writers are not trusted. Objects are hashed during download and discarded
//! unless they match the requested digest. A step's result is accepted only if it is signed by a
//! key that the user trusts. The signature covers the step's key, so a record cannot be replayed
//! for a different step. Keys come from the user, never from a recipe. Only locally built results
//! are signed, never imported ones.
//!
//! **Secrets never reach a cache**: only results and objects from the
//! [`Store`](imgbuild_store::Store) can be published, and it contains none.
//!
//! # When something is wrong
//!
//! A cache that fails or times out triggers one warning and is disabled for the rest of the run. An
//! invalid record or object triggers a warning and is treated as missing. In both cases the step
//! runs locally. With [`CacheOptions::strict`], all of these are errors.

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
