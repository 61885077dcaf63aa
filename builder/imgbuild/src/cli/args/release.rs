//! Options of `release` and `verify`.

use super::common::{AuthorityArgs, ExpiryArgs, GlobalArgs, IdentityArgs};
use super::complete;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use imgbuild_attest::manifest::Packing;
use imgbuild_engine::output::names::NameTemplate;
use imgbuild_recipe::resolved::ImageFormat;
use std::path::PathBuf;

fn template_parser() -> impl TypedValueParser<Value = ImageFormat> {
    let formats = ImageFormat::ALL
        .into_iter()
        .filter(|format| format.is_virtual_disk());
    PossibleValuesParser::new(formats.map(ImageFormat::as_str))
        .try_map(|word| word.parse::<ImageFormat>())
}

/// Options of `release`.
#[derive(Args, Debug, Clone)]
pub(crate) struct ReleaseArgs {
    /// The recipe.
    #[arg(add = complete::recipes())]
    pub(crate) name: String,

    /// The output directory [default: releases/NAME]; an older release there is replaced.
    #[arg(long, short, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,

    /// The compression format for images.
    #[arg(
        long,
        value_enum,
        default_value_t = PackingArg::Zst,
        value_name = "COMPRESSION"
    )]
    pub(crate) compression: PackingArg,

    /// The formats of the template for virtual machines, instead of the recipe's image.formats.
    #[arg(long, value_name = "FORMAT", value_delimiter = ',', value_parser = template_parser())]
    pub(crate) format: Vec<ImageFormat>,

    /// Template for image names, with {node}, {cluster}, {etcd}, {arch} and {board}; {node} is
    /// `all` in images for all nodes [default: NAME-{arch}].
    #[arg(long, value_name = "TEMPLATE")]
    pub(crate) name_template: Option<NameTemplate>,

    /// Put all files into one directory, as GitHub Releases needs.
    #[arg(long)]
    pub(crate) flat: bool,

    #[command(flatten)]
    pub(crate) signing: SigningArgs,

    /// Add a signature to this release, if this checkout reproduces it.
    ///
    /// Everything is built again, without the store's results or a cache. Pass the same options as the first
    /// builder. Only the signature is written: into --out, the release's directory, or the working directory.
    #[arg(
        long,
        value_name = "DIR|URL",
        requires = "sign_key",
        conflicts_with_all = ["with_secrets", "boot_key"]
    )]
    pub(crate) countersign: Option<String>,

    /// Its first signer's public key [default: updates.key].
    #[arg(long, value_name = "KEY", requires = "countersign")]
    pub(crate) key: Option<String>,

    /// Sign for Secure Boot with this file from `imgbuild secret boot-key` [default: with the secret].
    #[arg(long, value_name = "FILE", conflicts_with = "with_secrets")]
    pub(crate) boot_key: Option<PathBuf>,

    /// Also include each node's own image, with its private keys, as NODE.SECRET.img….
    #[arg(long)]
    pub(crate) with_secrets: bool,

    #[command(flatten)]
    pub(crate) expiry: ExpiryArgs,

    /// The cluster's secret, for --with-secrets and for your own Secure Boot keys [default:
    /// NAME.secret next to the recipe].
    #[arg(long, value_name = "FILE", conflicts_with = "boot_key")]
    pub(crate) secret: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) opening: IdentityArgs,

    #[command(flatten)]
    pub(crate) authority: AuthorityArgs,
}

/// The key that signs a release.
#[derive(Args, Debug, Clone)]
pub(crate) struct SigningArgs {
    /// Sign with this minisign secret key.
    #[arg(long, value_name = "FILE")]
    pub(crate) sign_key: Option<PathBuf>,

    /// The file with the signing key's passphrase [default: $IMGBUILD_SIGN_PASSPHRASE].
    #[arg(long, value_name = "FILE", requires = "sign_key")]
    pub(crate) sign_passphrase: Option<PathBuf>,
}

/// Compression format for images.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum PackingArg {
    /// Compress with zstd.
    Zst,
    /// Compress with xz.
    Xz,
    /// Do not compress.
    Raw,
}

impl From<PackingArg> for Packing {
    fn from(arg: PackingArg) -> Self {
        match arg {
            PackingArg::Zst => Self::Zstd,
            PackingArg::Xz => Self::Xz,
            PackingArg::Raw => Self::Raw,
        }
    }
}

/// Options of `verify`.
#[derive(Args, Debug, Clone)]
pub(crate) struct VerifyArgs {
    /// The release: a directory or its URL (http, https).
    #[arg(value_name = "DIR|URL")]
    pub(crate) place: String,

    /// The minisign public key that must have signed the release, or its file. Repeat it to require several.
    #[arg(long, value_name = "KEY")]
    pub(crate) key: Vec<String>,

    /// Also rebuild the images from the release's recipe and lock, and compare.
    #[arg(long)]
    pub(crate) rebuild: bool,
}

/// Options that take the shared parts from a release.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct FromReleaseArgs {
    /// Take the shared layers from this signed release.
    #[arg(long, value_name = "DIR|URL")]
    pub(crate) from: Option<String>,

    /// Its signer's public key; repeatable [default: the recipe's].
    #[arg(long, value_name = "KEY", requires = "from")]
    pub(crate) key: Vec<String>,
}

impl FromReleaseArgs {
    /// With a release, nothing may be pinned or built here.
    pub(crate) fn restrict(&self, global: &GlobalArgs) -> GlobalArgs {
        let mut global = global.clone();
        global.locked |= self.from.is_some();
        global.cache.cache_only |= self.from.is_some();
        global
    }
}
