//! Options of `pki`.

use super::common::AuthorityArgs;
use super::complete;
use super::values::number_parser;
use clap::{Args, Subcommand};
use imgbuild_base::HostName;
use std::path::PathBuf;

/// Options of `pki`.
#[derive(Args, Debug, Clone)]
pub(crate) struct PkiArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// The cluster's secret [default: NAME.secret next to the recipe].
    #[arg(long, value_name = "FILE", global = true)]
    pub(crate) secret: Option<PathBuf>,

    /// An age or ssh private key that decrypts the secret; can be repeated.
    #[arg(long, value_name = "FILE", env = "IMGBUILD_IDENTITY", global = true)]
    pub(crate) identity: Vec<PathBuf>,

    #[command(flatten)]
    pub(crate) authority: AuthorityArgs,

    #[command(subcommand)]
    pub(crate) command: Option<PkiCommand>,
}

/// Subcommands of `pki`.
#[derive(Subcommand, Debug, Clone)]
pub(crate) enum PkiCommand {
    /// Issue a client certificate. The same common name always gets the same key.
    Client {
        /// The certificate's common name, which is the etcd user if authentication is on.
        common_name: String,
        /// The certificate's organisation.
        #[arg(long, value_name = "NAME")]
        organisation: Option<String>,
        /// Sign it with this [[pki.authority]] instead of the cluster's CA.
        #[arg(long = "authority", value_name = "NAME")]
        signer: Option<HostName>,
        /// Validity in days, from now [default: until the recipe's certificates expire].
        #[arg(long, value_name = "DAYS", value_parser = number_parser::<u32>(1, 18_250))]
        days: Option<u32>,
        /// The directory for the certificate and its key [default: images/NAME/clients].
        #[arg(long, short, value_name = "DIR")]
        out: Option<PathBuf>,
    },
}
