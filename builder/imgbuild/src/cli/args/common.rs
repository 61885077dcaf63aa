//! Options shared by several commands.

use super::cache::CacheArgs;
use super::complete;
use super::values::number_parser;
use crate::settings::UserSettings;
use crate::terminal::{ColorMode, ask_passphrase};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{ArgMatches, Args};
use imgbuild_engine::output::names::NameTemplate;
use imgbuild_engine::project::authority::AuthorityFiles;
use imgbuild_engine::project::base_url::BaseUrl;
use imgbuild_engine::project::expiry::ExpiryPolicy;
use imgbuild_engine::project::request::BuildOptions;
use imgbuild_engine::project::secret::SecretOptions;
use imgbuild_engine::resources::ResourceOptions;
use imgbuild_recipe::resolved::ImageFormat;
use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::PathBuf;

/// Global options.
#[derive(Args, Debug, Clone)]
pub(crate) struct GlobalArgs {
    /// The store's directory [default: $XDG_CACHE_HOME/imgbuild or ~/.cache/imgbuild].
    #[arg(long, global = true, value_name = "DIR", env = "IMGBUILD_STORE")]
    pub(crate) store: Option<PathBuf>,

    /// A Debian mirror to try after the recipe's own (a URL or a directory); can be repeated.
    #[arg(long, global = true, value_name = "URL")]
    pub(crate) mirror: Vec<String>,

    /// A mirror to try first for etcd's release archives, with the same layout as upstream's
    /// download site.
    #[arg(long, global = true, value_name = "URL", env = "IMGBUILD_ETCD_MIRROR")]
    pub(crate) etcd_mirror: Option<String>,

    /// OpenPGP keys (ASCII-armoured) to trust for the archive, instead of Debian's own.
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) keyring: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) cache: CacheArgs,

    /// Number of parallel jobs [default: number of CPUs].
    #[arg(long, short, global = true, value_name = "N", value_parser = jobs_parser())]
    pub(crate) jobs: Option<NonZeroUsize>,

    /// Do not use the network. Fail if an input is not in the store.
    #[arg(long, global = true)]
    pub(crate) offline: bool,

    /// Fail if the lock does not match the recipe, instead of adding the missing pins. This is the
    /// default if the command does not run on a terminal.
    #[arg(long, global = true)]
    pub(crate) locked: bool,

    /// Print results, warnings and errors only.
    #[arg(long, short, global = true)]
    pub(crate) quiet: bool,

    /// Print one JSON object per line: results on standard output, events on standard error.
    #[arg(long, global = true)]
    pub(crate) json: bool,

    /// When to use colours.
    #[arg(long, global = true, value_enum, default_value_t = ColorMode::Auto, value_name = "WHEN")]
    pub(crate) color: ColorMode,

    /// Set from [`private_files`] after parsing.
    #[arg(skip)]
    pub(crate) private_files: BTreeMap<PathBuf, String>,
}

/// Returns the keys and secrets that any option names, each with its role.
pub(crate) fn private_files(matches: &ArgMatches) -> BTreeMap<PathBuf, String> {
    const ROLES: [(&str, &str); 7] = [
        ("secret", "the cluster's secret"),
        ("identity", "the key that decrypts secrets"),
        ("ca_key", "the key of your CA"),
        ("boot_key", "your Secure Boot key"),
        ("sign_key", "the signing key for releases"),
        ("sign_passphrase", "the passphrase of the signing key"),
        ("cache_sign_key", "the signing key for caches"),
    ];
    let mut files = BTreeMap::new();
    let levels = std::iter::successors(Some(matches), |it| Some(it.subcommand()?.1));
    for matches in levels {
        for (id, role) in ROLES {
            let paths = matches.try_get_many::<PathBuf>(id).ok().flatten();
            let paths = paths.into_iter().flatten();
            files.extend(paths.map(|path| (path.clone(), role.to_owned())));
        }
    }
    files
}

/// Returns the clap IDs of the global options that `command` uses.
pub(super) fn global_options_used_by(command: &str) -> Vec<&'static str> {
    let output = ["quiet", "json", "color"];
    let work = ["store", "mirror", "etcd_mirror", "jobs", "offline"];
    let building = [
        "store",
        "cache",
        "cache_key",
        "cache_push",
        "cache_sign_key",
        "cache_strict",
        "cache_only",
        "mirror",
        "etcd_mirror",
        "jobs",
        "offline",
    ];
    let own: &[&str] = match command {
        "build" | "run" | "deploy" => &[&building[..], &["keyring", "locked"]].concat(),
        "flash" | "install" | "node-layer" | "release" | "renew" | "member" | "restore"
        | "etcdctl" | "fleet" | "diff" => &building,
        "verify" | "reproduce" => &work,
        "lock" | "upgrade" => &[
            "store",
            "mirror",
            "etcd_mirror",
            "jobs",
            "offline",
            "keyring",
        ],
        "check" | "show" | "why" | "graph" | "store" | "status" => &["store"],
        "cache" => &[
            "store",
            "cache",
            "cache_key",
            "mirror",
            "etcd_mirror",
            "jobs",
            "offline",
        ],
        _ => &[],
    };
    [&output[..], own].concat()
}

/// Returns the clap IDs of the options that `command` accepts, but that do not affect it.
pub(super) fn list_idle_options(command: &str) -> Vec<&'static str> {
    let ca = ["ca_cert", "ca_key"];
    let of_build = [
        "secret",
        "identity",
        "new_secret",
        "check",
        "base_url",
        "name_template",
    ];
    match command {
        "show" | "graph" => [&ca[..], &of_build, &["images"]].concat(),
        "why" => [&ca[..], &of_build].concat(),
        "logs" | "ssh" | "replace-disk" => ca.into(),
        "run" => vec!["check"],
        _ => Vec::new(),
    }
}

impl GlobalArgs {
    /// Returns the store, network and thread options. Shared caches are opened separately.
    pub(crate) fn resource_options(&self) -> crate::failure::Result<ResourceOptions> {
        Ok(ResourceOptions {
            store: self.store.clone(),
            mirrors: self.mirror.clone(),
            user_mirrors: UserSettings::read()?.mirror.urls,
            etcd_mirror: self.etcd_mirror.clone(),
            offline: self.offline,
            jobs: self.jobs,
            cache: None,
            only_own: self.cache.cache_only,
            private_files: self.private_files.clone(),
            ..ResourceOptions::default()
        })
    }
}

/// Parses `--jobs`. The upper bound exceeds any real machine's thread count.
fn jobs_parser() -> impl TypedValueParser<Value = NonZeroUsize> {
    number_parser::<usize>(1, 4096).try_map(NonZeroUsize::try_from)
}

/// Parses the values of `--format`.
fn format_parser() -> impl TypedValueParser<Value = ImageFormat> {
    let words =
        ImageFormat::ALL.map(|one| PossibleValue::new(one.as_str()).help(one.description()));
    PossibleValuesParser::new(words).try_map(|word| word.parse::<ImageFormat>())
}

/// Build options.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct BuildArgs {
    /// The output directory [default: images/NAME].
    #[arg(id = "images", long = "out", short = 'o', value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,

    /// Build only this node's image; can be repeated.
    #[arg(long, value_name = "NODE", add = complete::nodes())]
    pub(crate) node: Vec<String>,

    /// The cluster's secret [default: NAME.secret next to the recipe; created if missing].
    #[arg(long, value_name = "FILE")]
    pub(crate) secret: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) opening: IdentityArgs,

    /// Build even if the secret is missing, or not that of earlier builds. An existing file is kept.
    /// Running nodes will not trust the new certificates.
    #[arg(long)]
    pub(crate) new_secret: bool,

    /// Output formats, instead of the recipe's image.formats; separated by commas, or repeated.
    #[arg(long, value_name = "FORMAT", value_delimiter = ',', value_parser = format_parser())]
    pub(crate) format: Vec<ImageFormat>,

    /// Template for the nodes' file names, with {node}, {cluster}, {etcd}, {arch} and {board}
    /// [default: as in the last build in the output directory, else {node}].
    #[arg(long, value_name = "TEMPLATE")]
    pub(crate) name_template: Option<NameTemplate>,

    /// The URL where the images will be available, for --format os-list.
    #[arg(long, value_name = "URL")]
    pub(crate) base_url: Option<BaseUrl>,

    /// Build everything twice, and check that the results are bit-for-bit identical.
    #[arg(long)]
    pub(crate) check: bool,

    #[command(flatten)]
    pub(crate) authority: AuthorityArgs,

    /// Set by the commands that accept expired certificates.
    #[arg(skip)]
    pub(crate) on_expiry: ExpiryPolicy,
}

impl BuildArgs {
    /// Returns the arguments with a different treatment of expired certificates.
    pub(crate) fn with_expiry(&self, on_expiry: ExpiryPolicy) -> Self {
        Self {
            on_expiry,
            ..self.clone()
        }
    }

    /// Converts the arguments to build options.
    pub(crate) fn options(&self) -> BuildOptions {
        BuildOptions {
            out: self.out.clone(),
            nodes: self.node.clone(),
            secret: self.opening.options(self.secret.as_ref()),
            new_secret: self.new_secret,
            formats: self.format.clone(),
            names: self.name_template.clone(),
            base_url: self.base_url.clone(),
            authority: self.authority.files(),
            on_expiry: self.on_expiry,
        }
    }
}

/// The option of commands that may put expired certificates on a disk.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct ExpiryArgs {
    /// Accept certificates that are expired or not valid yet.
    #[arg(long)]
    pub(crate) allow_expired: bool,
}

impl ExpiryArgs {
    pub(crate) const fn policy(&self) -> ExpiryPolicy {
        if self.allow_expired {
            ExpiryPolicy::Warn
        } else {
            ExpiryPolicy::RefuseUnlessAllowed
        }
    }
}

/// Options for the build timing report.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct TimingsArgs {
    /// Write an HTML page with the duration of each step and the critical path [default:
    /// timings.html next to the images].
    #[arg(long, value_name = "FILE", num_args = 0..=1, require_equals = true)]
    pub(crate) timings: Option<Option<PathBuf>>,
}

/// Options for decrypting an encrypted secret.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct IdentityArgs {
    /// An age or ssh private key that decrypts the secret; can be repeated.
    #[arg(long, value_name = "FILE", env = "IMGBUILD_IDENTITY")]
    pub(crate) identity: Vec<PathBuf>,
}

impl IdentityArgs {
    /// Returns the options for opening the secret in `file`, or in the default location.
    pub(crate) fn options(&self, file: Option<&PathBuf>) -> SecretOptions {
        SecretOptions {
            file: file.cloned(),
            identities: self.identity.clone(),
            ask: Some(ask_passphrase),
        }
    }
}

/// Options for a user-supplied CA.
#[derive(Args, Debug, Clone, Default)]
pub(crate) struct AuthorityArgs {
    /// Sign with your own CA: its certificate (PEM) and its issuers
    /// [default: as in the recipe].
    #[arg(long, value_name = "FILE")]
    pub(crate) ca_cert: Option<PathBuf>,

    /// The private key of your own CA (PEM, without a passphrase). It is read, but never copied.
    #[arg(long, value_name = "FILE")]
    pub(crate) ca_key: Option<PathBuf>,
}

impl AuthorityArgs {
    /// Returns the CA's certificate and key files.
    pub(crate) fn files(&self) -> AuthorityFiles {
        AuthorityFiles {
            cert: self.ca_cert.clone(),
            key: self.ca_key.clone(),
        }
    }
}

/// Options that locate the keys of an existing cluster.
#[derive(Args, Debug, Clone)]
pub(crate) struct KeyArgs {
    /// The cluster's secret [default: NAME.secret next to the recipe].
    #[arg(long, value_name = "FILE")]
    pub(crate) secret: Option<PathBuf>,

    #[command(flatten)]
    pub(crate) opening: IdentityArgs,

    #[command(flatten)]
    pub(crate) authority: AuthorityArgs,
}

impl KeyArgs {
    /// Returns the arguments for building these nodes' disks. An empty list means all nodes.
    pub(crate) fn build_args(&self, node: Vec<String>) -> BuildArgs {
        BuildArgs {
            node,
            secret: self.secret.clone(),
            opening: self.opening.clone(),
            authority: self.authority.clone(),
            format: vec![ImageFormat::Img],
            ..BuildArgs::default()
        }
    }
}
