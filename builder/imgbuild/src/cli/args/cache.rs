//! Options and subcommands for shared caches.

use super::complete;
use super::values::parse_age;
use clap::{Args, Subcommand};
use imgbuild_cache::CacheAddress;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

/// Options that select shared caches and their trusted keys.
#[derive(Args, Debug, Clone)]
pub(crate) struct CacheArgs {
    /// URL of a shared cache (http, https, s3, gs, az or file); can be repeated.
    #[arg(
        long,
        global = true,
        value_name = "URL",
        env = "IMGBUILD_CACHE",
        value_delimiter = ','
    )]
    pub(crate) cache: Vec<CacheAddress>,

    /// Trust results signed with this minisign key: the public key, or its file; can be repeated.
    #[arg(
        long,
        global = true,
        value_name = "KEY",
        env = "IMGBUILD_CACHE_KEY",
        value_delimiter = ','
    )]
    pub(crate) cache_key: Vec<String>,

    /// Upload results to the first cache, signed with --cache-sign-key.
    #[arg(long, global = true)]
    pub(crate) cache_push: bool,

    /// The minisign secret key for --cache-push.
    #[arg(long, global = true, value_name = "FILE", env = "IMGBUILD_CACHE_SIGN")]
    pub(crate) cache_sign_key: Option<PathBuf>,

    /// Fail, instead of warning, if a cache is unreachable or returns bad data.
    #[arg(long, global = true)]
    pub(crate) cache_strict: bool,

    /// Fail instead of building anything that a cache could provide: etcd binaries, shared layers,
    /// boot files.
    #[arg(long, global = true)]
    pub(crate) cache_only: bool,
}

/// Subcommands of `cache`.
#[derive(Subcommand, Debug)]
pub(crate) enum CacheCommand {
    /// Show the size of a cache.
    Du,
    /// Verify all files in a cache, and list the damaged ones.
    Verify,
    /// Rebuild some results that came from a cache, and compare.
    ///
    /// They are rebuilt from the lock's inputs, without the cache. Each difference is listed with
    /// its step and path; the exit code is then 8.
    Audit {
        /// The recipe that was built with the cache.
        #[arg(add = complete::recipes())]
        name: String,
        /// The number of results to check.
        #[arg(long, value_name = "N", default_value = "1")]
        sample: NonZeroUsize,
        /// Seed for the random choice; the same seed selects the same results.
        #[arg(long, value_name = "TEXT", default_value = "")]
        seed: String,
    },
    /// Remove old results from a cache, and files that no result uses any more.
    Gc {
        /// Remove results older than this: a number of days, or a duration such as 2w or 12h.
        #[arg(long, value_name = "DAYS", default_value = "90", value_parser = parse_age)]
        older_than: Duration,
        /// Only show what would be removed.
        #[arg(long)]
        dry_run: bool,
    },
    /// Discard all results signed with a stolen key.
    ///
    /// They are removed from the local store and rebuilt when needed.
    Revoke {
        /// The key ID, the public key, or its file.
        key: String,
    },
}
