//! Subcommands of `fleet`.

use super::common::IdentityArgs;
use super::release::SigningArgs;
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// Subcommands of `fleet`.
#[derive(Subcommand, Debug)]
pub(crate) enum FleetCommand {
    /// Show which worker would build which clusters.
    Plan {
        /// The directory that contains the recipes.
        #[arg(value_name = "DIR")]
        recipes: PathBuf,
        /// The number of workers.
        #[arg(long, value_name = "N", default_value = "1")]
        shards: std::num::NonZeroUsize,
    },
    /// Build the clusters' common parts once, for a shared cache.
    ///
    /// No secrets are needed.
    Warm {
        /// The directory that contains the recipes.
        #[arg(value_name = "DIR")]
        recipes: PathBuf,
    },
    /// Build one worker's share of the clusters.
    Build(FleetBuildArgs),
    /// Check that the output of all workers is complete, and write the checksums of all files.
    Check {
        /// The directory that contains the output of all workers.
        #[arg(value_name = "DIR")]
        out: PathBuf,
    },
}

/// Options of `fleet build`.
#[derive(Args, Debug)]
#[command(mut_arg("sign_key", |arg| arg.requires("public")))]
pub(crate) struct FleetBuildArgs {
    /// The directory that contains the recipes. It only needs the secrets of this worker's
    /// clusters.
    #[arg(value_name = "DIR")]
    pub(crate) recipes: PathBuf,

    /// This worker's share, such as 2/16. `auto` reads it from a Slurm job array or GitLab's
    /// parallel jobs, `auto/16` from a Kubernetes indexed Job.
    #[arg(long, value_name = "I/N", default_value = "1/1")]
    pub(crate) shard: String,

    /// The output directory, with a subdirectory for each cluster.
    #[arg(long, short, value_name = "DIR", default_value = "images")]
    pub(crate) out: PathBuf,

    /// Build images without keys, as `imgbuild release` does. This needs no secrets. Complete the
    /// images with `imgbuild node-layer` on a machine that has the secrets. Recipes that follow a different
    /// cluster's release are skipped.
    #[arg(long, conflicts_with = "identity")]
    pub(crate) public: bool,

    #[command(flatten)]
    pub(crate) signing: SigningArgs,

    #[command(flatten)]
    pub(crate) opening: IdentityArgs,
}
