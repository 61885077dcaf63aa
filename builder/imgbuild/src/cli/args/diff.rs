//! Options of `diff`.

use super::complete;
use clap::Args;

#[derive(Args, Debug, Clone)]
pub(crate) struct DiffArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// A second recipe. The changes then lead from the first one to this one.
    #[arg(add = complete::recipes())]
    pub(crate) other: Option<String>,

    /// The git revision to compare the checkout with [default: HEAD].
    #[arg(long, value_name = "REVISION", conflicts_with = "other")]
    pub(crate) rev: Option<String>,

    /// Also list the files of changed packages, and show all lines of long changes.
    #[arg(long)]
    pub(crate) all: bool,

    /// Exit with 8 if anything differs.
    #[arg(long)]
    pub(crate) exit_code: bool,
}
