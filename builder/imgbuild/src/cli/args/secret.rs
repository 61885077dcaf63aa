//! Subcommands of `secret`.

use super::common::IdentityArgs;
use super::complete;
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// Subcommands of `secret`.
#[derive(Subcommand, Debug)]
pub(crate) enum SecretCommand {
    /// Print a secret's fingerprint, which reveals nothing about the secret itself.
    Fingerprint {
        /// The recipe, or the secret file.
        #[arg(value_name = "NAME|FILE", add = complete::recipes())]
        name: String,
        #[command(flatten)]
        opening: IdentityArgs,
    },
    /// Write a secret's fingerprint into the recipe's lock.
    ///
    /// A build from a checkout without the secret then fails, instead of creating a different cluster.
    /// A recipe's first lock does this automatically. A lock that is behind the secret or the last
    /// build also gets their keys. While nodes run, use `imgbuild deploy --keep-ids` for that.
    Pin {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
        #[command(flatten)]
        secret: SecretArgs,
    },
    /// Encrypt a secret file for age or ssh keys, or with a passphrase.
    ///
    /// Every command accepts the encrypted file, with --identity. The plain file is replaced only
    /// after a test decryption. `age` can decrypt it, too.
    #[command(group = clap::ArgGroup::new("whom").required(true).args(["recipient", "passphrase"]))]
    Encrypt {
        /// The recipe, or the secret file.
        #[arg(value_name = "NAME|FILE", add = complete::recipes())]
        name: String,
        /// A public key to encrypt for (age1…, ssh-ed25519 …, ssh-rsa …) or a file of public keys;
        /// can be repeated.
        #[arg(long, value_name = "KEY|FILE")]
        recipient: Vec<String>,
        /// Encrypt with a passphrase, from a prompt or IMGBUILD_SECRET_PASSPHRASE.
        #[arg(long)]
        passphrase: bool,
        /// Write to this new file, and keep the original.
        #[arg(long, short, value_name = "FILE")]
        out: Option<PathBuf>,
        #[command(flatten)]
        opening: IdentityArgs,
    },
    /// Decrypt a secret file.
    Decrypt {
        /// The recipe, or the secret file.
        #[arg(value_name = "NAME|FILE", add = complete::recipes())]
        name: String,
        /// Write to this new file, and keep the original.
        #[arg(long, short, value_name = "FILE")]
        out: Option<PathBuf>,
        #[command(flatten)]
        opening: IdentityArgs,
    },
    /// Create a new secret for a running cluster, after a leak or when someone leaves.
    ///
    /// This changes only the secret file and the lock. The steps of `imgbuild renew NAME --ca` then move
    /// the nodes to the new secret. Services keep the values of their [[secret]] sections.
    Replace(ReplaceSecretArgs),
    /// Print the value of a [[secret]] in the recipe.
    ///
    /// Bytes are printed in base64, and written unchanged with --out.
    Show(ShowSecretArgs),
    /// Print the key that unlocks a node's encrypted state.
    ///
    /// Type it on the node's console, or save it as NODE.key on a FAT volume labelled KEY.
    StateKey {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
        /// The node.
        #[arg(add = complete::nodes())]
        node: String,
        /// Write it to this new file instead.
        #[arg(long, short, value_name = "FILE")]
        out: Option<PathBuf>,
        /// Print the key of a replaced secret, for an older copy of the disk.
        #[arg(long, value_name = "FINGERPRINT")]
        former: Option<String>,
        #[command(flatten)]
        secret: SecretArgs,
    },
    /// Export the Secure Boot signing key, for `imgbuild release --boot-key`.
    ///
    /// The file lets CI sign releases without the secret. Nodes boot anything that is signed with
    /// it.
    BootKey {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
        /// The file to write the key to.
        #[arg(long, short, value_name = "FILE")]
        out: PathBuf,
        #[command(flatten)]
        secret: SecretArgs,
    },
    /// Split a secret into parts, so that a chosen number of them can restore it.
    Split {
        /// The recipe, or the secret file.
        #[arg(value_name = "NAME|FILE", add = complete::recipes())]
        name: String,
        /// The number of parts.
        #[arg(long, value_name = "N")]
        parts: u8,
        /// The number of parts needed to restore the secret.
        #[arg(long, value_name = "K")]
        threshold: u8,
        /// The directory for the parts [default: next to the secret].
        #[arg(long, short, value_name = "DIR")]
        out: Option<PathBuf>,
        #[command(flatten)]
        opening: IdentityArgs,
    },
    /// Restore a secret from its parts.
    Join {
        /// The files containing the parts.
        #[arg(value_name = "PART", required = true)]
        parts: Vec<PathBuf>,
        /// The file to write the secret to.
        #[arg(long, short, value_name = "FILE")]
        out: PathBuf,
    },
}

/// Options of `secret replace`.
#[derive(Args, Debug)]
pub(crate) struct ReplaceSecretArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// A public key to encrypt the new secret for, or a file of public keys; can be repeated.
    #[arg(long, value_name = "KEY|FILE")]
    pub(crate) recipient: Vec<String>,

    /// Encrypt the new secret with a passphrase, from a prompt or IMGBUILD_SECRET_PASSPHRASE.
    #[arg(long, conflicts_with = "recipient")]
    pub(crate) passphrase: bool,

    #[command(flatten)]
    pub(crate) secret: SecretArgs,
}

/// Options of `secret show`.
#[derive(Args, Debug)]
pub(crate) struct ShowSecretArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// The name of the [[secret]].
    #[arg(value_name = "SECRET")]
    pub(crate) wanted: String,

    /// The node, if each has its own value.
    #[arg(long, value_name = "NODE", add = complete::nodes())]
    pub(crate) node: Option<String>,

    /// Print the public half of a key pair.
    #[arg(long)]
    pub(crate) public: bool,

    /// Print the value that it had with a replaced secret, for an older backup.
    #[arg(long, value_name = "FINGERPRINT")]
    pub(crate) former: Option<String>,

    /// Write it to this new file instead.
    #[arg(long, short, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) secret: SecretArgs,
}

/// Options that locate the secret from which a key is derived.
#[derive(Args, Debug)]
pub(crate) struct SecretArgs {
    /// The cluster's secret [default: NAME.secret next to the recipe].
    #[arg(long, value_name = "FILE")]
    pub(crate) secret: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) opening: IdentityArgs,
}
