//! Subcommands of `store`.

use super::complete;
use super::values::parse_age;
use clap::Subcommand;
use std::time::Duration;

/// Subcommands of `store`.
#[derive(Subcommand, Debug)]
pub(crate) enum StoreCommand {
    /// Verify the hash of every object. Damaged ones are removed and rebuilt when needed.
    Verify,
    /// Remove results that no recent build used. The results of each recipe's last build are kept.
    Gc {
        /// Remove results not used for this long: a number of days, or a duration such as 2w or 12h.
        #[arg(long, value_name = "DAYS", default_value = "30", value_parser = parse_age)]
        older_than: Duration,
        /// Also remove the least recently used results until the store is at most this large, such as 10G.
        #[arg(long, value_name = "SIZE")]
        max_size: Option<imgbuild_base::ByteSize>,
        /// Do not keep the results of this recipe's last builds (name or path); can be repeated.
        #[arg(long, value_name = "NAME", add = complete::recipes())]
        forget: Vec<String>,
        /// Only show what would be removed.
        #[arg(long)]
        dry_run: bool,
    },
    /// Show the store's disk usage.
    Du,
}
