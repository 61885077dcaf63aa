//! Fatal cache errors.

use crate::CacheAddress;
use imgbuild_base::{Classified, ErrorClass, Failure};
use imgbuild_store::StoreError;
use std::io;

/// A fatal cache error. Unless [`crate::CacheOptions::strict`] is set, only local failures are
/// fatal.
#[derive(Debug, thiserror::Error)]
pub enum CacheError {
    #[error("setting up the cache")]
    Setup(#[source] io::Error),
    #[error("no cache is set")]
    NoCache,
    #[error("the cache {0} does not exist")]
    Missing(Box<CacheAddress>),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("writing results from a cache to the store")]
    Write(#[source] io::Error),
    /// A cache is malfunctioning and the problem cannot be ignored.
    #[error("the cache {address}: {problem}")]
    Faulty {
        address: Box<CacheAddress>,
        problem: String,
    },
}

impl Classified for CacheError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Setup(_) => Failure::Other.into(),
            Self::NoCache => Failure::Usage.hint("set one with --cache URL or IMGBUILD_CACHE"),
            Self::Store(error) => error.class(),
            Self::Write(_) => Failure::Storage.into(),
            Self::Missing(_) => Failure::Storage.hint(
                "the first build with --cache-push creates it; make sure that its disk is mounted",
            ),
            Self::Faulty { .. } => {
                Failure::Verify.hint("without --cache-strict, missing results are built locally")
            }
        }
    }
}
