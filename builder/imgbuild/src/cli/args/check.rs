//! Options of `check`.

use super::common::KeyArgs;
use super::complete;
use clap::Args;

#[derive(Args, Debug, Clone)]
pub(crate) struct CheckArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// Skip the cluster's secret, your own secrets and Wi-Fi passphrases, in a checkout without them.
    #[arg(long, conflicts_with = "secret")]
    pub(crate) no_secret: bool,

    #[command(flatten)]
    pub(crate) keys: KeyArgs,
}
