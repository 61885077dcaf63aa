//! Command-line definitions, from which help, completions and manual pages are generated.

mod cache;
mod card;
mod check;
mod common;
mod comparison;
pub(crate) mod complete;
mod diff;
mod fleet;
mod init;
mod machine;
mod node;
mod operate;
mod pki;
mod power;
mod release;
mod run;
mod secret;
pub(crate) mod spellings;
mod store;
mod values;

pub(crate) use cache::CacheCommand;
pub(crate) use card::{FlashArgs, InspectArgs, InstallArgs, NodeLayerArgs};
pub(crate) use check::CheckArgs;
pub(crate) use common::{BuildArgs, GlobalArgs, IdentityArgs, TimingsArgs, private_files};
pub(crate) use comparison::ComparisonArgs;
pub(crate) use diff::DiffArgs;
pub(crate) use fleet::{FleetBuildArgs, FleetCommand};
pub(crate) use init::{AddressOrNone, InitArgs};
pub(crate) use machine::ImitatedMachine;
pub(crate) use node::{LogsArgs, ReplaceDiskArgs, SshArgs};
pub(crate) use operate::{
    ClusterArgs, DefragArgs, DeployArgs, EtcdctlArgs, MemberArgs, NodesArgs, RenewArgs,
    RestoreArgs, SnapshotArgs, StatusArgs, UpdatesArgs, UpdatesChange, UpgradeArgs,
};
pub(crate) use pki::{PkiArgs, PkiCommand};
pub(crate) use power::{PowerArgs, RebootArgs, ShutdownArgs};
pub(crate) use release::{FromReleaseArgs, ReleaseArgs, SigningArgs, VerifyArgs};
pub(crate) use run::{AcceleratorArg, FirmwareArg, NetworkOptions, RunArgs, Until};
pub(crate) use secret::{ReplaceSecretArgs, SecretArgs, SecretCommand, ShowSecretArgs};
pub(crate) use store::StoreCommand;

use clap::{Arg, CommandFactory, Parser, Subcommand};
use std::path::PathBuf;

/// Builds the clap command. Every subcommand accepts all global options, but its help shows only
/// those that it uses.
pub(crate) fn grammar() -> clap::Command {
    let mut grammar = Cli::command();
    let options: Vec<Arg> = grammar
        .get_arguments()
        .filter(|option| option.is_global_set())
        .cloned()
        .collect();
    let commands: Vec<String> = grammar
        .get_subcommands()
        .map(clap::Command::get_name)
        .map(str::to_owned)
        .collect();
    for name in commands {
        let used = common::global_options_used_by(&name);
        let hidden: Vec<Arg> = options
            .iter()
            .filter(|option| !used.contains(&option.get_id().as_str()))
            .map(|option| option.clone().hide(true))
            .collect();
        let idle = common::list_idle_options(&name);
        let hide_if_idle = |option: Arg| {
            let is_hidden = option.is_hide_set() || idle.contains(&option.get_id().as_str());
            option.hide(is_hidden)
        };
        grammar =
            grammar.mut_subcommand(name, |command| command.mut_args(hide_if_idle).args(hidden));
    }
    without_empty_variables(spellings::declare_spellings(grammar))
}

/// Treats empty environment variables as unset.
fn without_empty_variables(grammar: clap::Command) -> clap::Command {
    let grammar = grammar.mut_args(|option| {
        let value = option.get_env().and_then(std::env::var_os);
        if value.is_some_and(|value| value.is_empty()) {
            option.env(None::<&'static str>)
        } else {
            option
        }
    });
    grammar.mut_subcommands(without_empty_variables)
}

/// Builds flashable images that form a TLS-secured etcd cluster on first boot.
///
/// A recipe and its lock determine every byte of every image. `imgbuild --recipe NAME` builds all
/// images of a recipe; NAME is a recipe file, a name under recipes/, or a built-in recipe
/// (`imgbuild recipes` lists them).
#[derive(Parser, Debug)]
#[command(name = "imgbuild", version = env!("VERSION_WITH_COMMIT"))]
pub(crate) struct Cli {
    /// The recipe to build.
    #[arg(long, short, value_name = "NAME", add = complete::recipes())]
    pub(crate) recipe: Option<String>,

    #[command(flatten)]
    pub(crate) build: BuildArgs,

    #[command(flatten)]
    pub(crate) timings: TimingsArgs,

    #[command(flatten)]
    pub(crate) release: FromReleaseArgs,

    #[command(flatten)]
    pub(crate) global: GlobalArgs,

    #[command(subcommand)]
    pub(crate) command: Option<CliCommand>,
}

/// Top-level subcommands.
#[derive(Subcommand, Debug)]
pub(crate) enum CliCommand {
    /// Build all images of a recipe.
    Build {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
        #[command(flatten)]
        build: BuildArgs,
        #[command(flatten)]
        timings: TimingsArgs,
        #[command(flatten)]
        release: FromReleaseArgs,
    },
    /// Pin every input of a recipe by its hash.
    ///
    /// Inputs are packages, etcd, the Go toolchain, firmware and the time.
    /// Existing pins stay unless you pass --update or --all, a new package needs a different
    /// version, or the file is no longer available anywhere.
    ///
    /// A recipe's first lock records the cluster's secret, and creates it if there is none.
    Lock {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
        /// Update these packages, with all others of their source package, or these downloads,
        /// programs or images.
        #[arg(long, value_name = "PKG", num_args = 1.., conflicts_with = "all")]
        update: Vec<String>,
        /// Update everything to the newest version.
        #[arg(long)]
        all: bool,
        /// Take the versions that this other recipe's lock has, such as those that staging has tested.
        ///
        /// For a recipe that follows a different cluster's release, this is the directory or URL of that release
        /// [default: updates.url].
        #[arg(long, value_name = "NAME", conflicts_with = "all", add = complete::recipes())]
        from: Option<String>,
        /// Accept older versions from that lock or release.
        #[arg(long)]
        allow_downgrade: bool,
        /// Make certificates valid from now, and keep everything else. This needs no network, and the
        /// next build rebuilds only the node layers.
        #[arg(long)]
        renew: bool,
        /// Skip a suite, such as trixie-updates, if its index on the mirrors does not match its signed
        /// Release file. Its updates are not used.
        #[arg(long, value_name = "SUITE")]
        skip_suite: Vec<String>,
        /// Show what would change and write nothing.
        #[arg(long)]
        dry_run: bool,
        /// Record no secret in a first lock, because several clusters will share it.
        #[arg(long, conflicts_with = "secret")]
        no_secret: bool,
        #[command(flatten)]
        secret: SecretArgs,
    },
    /// Report a recipe's errors and warnings, without building it.
    ///
    /// It checks the recipe, its lock, its files and secrets, and each node's templates. It needs no
    /// network and never prompts, so it suits a pre-commit hook. Only a build can check files and units
    /// against the packages.
    Check(CheckArgs),
    /// Create a recipe from options or interactively.
    ///
    /// On a terminal, it prompts for every value not passed as an option. The recipe lists the
    /// other settings and their defaults as comments.
    Init(InitArgs),
    /// List the recipes available to --recipe.
    Recipes,
    /// Show a recipe with all defaults, and what a build would do.
    Show {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
        /// Print one of a node's files instead, rendered for --node and with secrets masked:
        /// a path on the node, a unit's name, or admin/PATH.
        #[arg(long, value_name = "PATH")]
        file: Option<String>,
        #[command(flatten)]
        build: BuildArgs,
    },
    /// Show what a change would do to the nodes.
    ///
    /// It compares the checkout with a git revision, or two recipes. It needs no node and no secret,
    /// and prints none.
    Diff(DiffArgs),
    /// Explain what needs a package, or the inputs of a step.
    Why {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
        /// A package, or a step as shown by `imgbuild graph`, for example base-layer:amd64.
        #[arg(value_name = "PACKAGE|STEP")]
        step: String,
        #[command(flatten)]
        build: BuildArgs,
    },
    /// Print the build graph, in Graphviz's language.
    Graph {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
        #[command(flatten)]
        build: BuildArgs,
    },
    /// Manage the store.
    #[command(subcommand)]
    Store(StoreCommand),
    /// Manage a shared cache.
    ///
    /// Builds download results from it with --cache URL and --cache-key KEY, and upload results
    /// with --cache-push.
    #[command(subcommand)]
    Cache(CacheCommand),
    /// Build many clusters, on one machine or spread over many.
    #[command(subcommand)]
    Fleet(FleetCommand),
    /// Boot the images in QEMU and watch the cluster form.
    ///
    /// While it runs, it accepts commands on standard input: `disconnect NODE`, `connect NODE`,
    /// `power-off NODE`, `start NODE`, `restart NODE`, `console NODE`, `screen NODE`, `logs NODE`, `status`,
    /// `env`, `help`, `quit`. The same commands work from another terminal (--attach) and on a web
    /// page (--web).
    Run(RunArgs),
    /// Show the state of a running cluster, and how to fix problems.
    ///
    /// For monitoring: the exit code is 9 if something is broken or will break within days.
    Status {
        #[command(flatten)]
        args: StatusArgs,
        #[command(flatten)]
        comparison: ComparisonArgs,
    },
    /// Show the journal of a running node, or of all.
    ///
    /// It shows the current boot, with times in UTC and control characters escaped. It needs no
    /// login, and also works during a deploy. The node must have been built with `deploy = true` in
    /// [access].
    Logs(LogsArgs),
    /// Log in to a running node with your own ssh key.
    ///
    /// imgbuild gives ssh the node's address, port and host key. Your public key must be in the
    /// recipe's `ssh_keys`. The exit code is that of the remote command, or 9 if ssh fails.
    Ssh(SshArgs),
    /// Run etcdctl on a running cluster as its administrator.
    ///
    /// imgbuild sets the members' addresses and a client certificate. It uses the etcdctl that
    /// matches the cluster's version, and downloads or compiles it if necessary. imgbuild's own
    /// options go before the recipe.
    Etcdctl(EtcdctlArgs),
    /// Save a snapshot of a running cluster to a file, and verify it.
    ///
    /// It contains every key with its history. `etcdutl snapshot restore` accepts it.
    Snapshot {
        #[command(flatten)]
        args: SnapshotArgs,
        #[command(flatten)]
        comparison: ComparisonArgs,
    },
    /// Reclaim the space used by deleted keys in a running cluster.
    ///
    /// Members are defragmented one at a time, the leader last, each after the previous one has
    /// caught up. A NOSPACE alarm is cleared once there is space again.
    Defrag(DefragArgs),
    /// Show automatic updates, or pause them.
    ///
    /// Nodes with [updates] in their recipe install signed releases automatically, one node at a
    /// time. This shows what each node did last, which node is restarting, and which releases were
    /// rolled back.
    Updates(UpdatesArgs),
    /// Apply the current recipe and lock to a running cluster.
    ///
    /// This covers packages, the kernel, etcd, certificates and every other file on a node.
    ///
    /// Each node receives the new system alongside the running one and boots it on trial: one node
    /// at a time, the leader last, each after the previous one is healthy again. A node that does
    /// not become healthy rolls back automatically, and the remaining nodes are not changed. The
    /// nodes must have been built with `deploy = true` in [access].
    Deploy(DeployArgs),
    /// Upgrade or downgrade etcd on a running cluster.
    ///
    /// It first saves a snapshot next to the images. It then writes the version to the recipe and
    /// the lock and deploys it, one node and one minor version at a time.
    Upgrade(UpgradeArgs),
    /// Replace the certificates of a running cluster without a restart.
    ///
    /// The new certificates are valid from now on. The lock records their start date.
    Renew(RenewArgs),
    /// Add, replace or remove a member of a running cluster.
    ///
    /// A new node, or one with a new disk, waits until this command admits it. It joins as a
    /// learner and gets a vote once it has caught up.
    Member(MemberArgs),
    /// Rebuild a cluster from a snapshot or its surviving member.
    ///
    /// All nodes in the recipe must be running, with or without data. Their old data stays on disk,
    /// but is no longer used.
    Restore(RestoreArgs),
    /// Accept a blank disk for a node's missing data disk.
    ///
    /// The node formats the blank disk that the recipe's `disks` selects, or else its only blank one.
    /// It never erases a disk that has data. After its next reboot, the disk has the image's files.
    ReplaceDisk(ReplaceDiskArgs),
    /// Reboot a node, or all nodes one at a time.
    ///
    /// A node reboots only while the others are healthy. The recipe's `before_restart` and
    /// `after_restart` commands run as in a deploy.
    Reboot(RebootArgs),
    /// Power off a node, or the whole cluster.
    ///
    /// A single node first runs `before_restart`, and only while the others are healthy. imgbuild
    /// cannot power it on again.
    Shutdown(ShutdownArgs),
    /// Show when certificates expire, or issue client certificates.
    ///
    /// All certificates are derived from the recipe, lock and secret: nothing is looked up or
    /// stored.
    Pki(PkiArgs),
    /// Manage a cluster's secret, from which all its keys are derived.
    #[command(subcommand)]
    Secret(SecretCommand),
    /// Write the file that turns a public image into a node's image.
    ///
    /// Copy it into the `layers` directory of the boot partition. It contains the node's keys.
    NodeLayer(NodeLayerArgs),
    /// Write a node's disk to a card, stick or disk, and read it back.
    ///
    /// Without a device, it lists the candidates. It assembles the disk in memory, so it needs no
    /// image file. It writes the first MiB last, so a half-written card does not boot. It reads
    /// everything back from the medium, not from the page cache, and detects cards with less
    /// capacity than they claim.
    #[command(
        override_usage = "imgbuild flash [OPTIONS] NAME NODE [DEVICE]\n       \
                                imgbuild flash [OPTIONS] NAME --all [DEVICE]\n       \
                                imgbuild flash [OPTIONS] --image FILE [DEVICE]"
    )]
    Flash(FlashArgs),
    /// Install a node on a PC or server, from its rescue system.
    ///
    /// It logs in over ssh, checks that the image has drivers for the machine, writes the disk, reads
    /// it back, reboots, and waits for the node. It never writes a disk that is in use. After an
    /// interruption, run the same command again.
    Install(InstallArgs),
    /// Describe an image or a card.
    ///
    /// Prints its board, versions, node, certificates and layers. No recipe or secret is needed. It
    /// verifies the hash of every layer, and the signatures of a disk with `secure_boot = "own"`.
    /// To check that it was signed with your cluster's key, pass --recipe or --certificates. If
    /// anything does not match, the exit code is 6.
    Inspect(InspectArgs),
    /// Create a release: images that you can publish.
    ///
    /// Anyone can verify it. It contains images without secrets, a bill of materials, checksums and a
    /// signature. The same recipe and lock always produce the same files. The cluster's secret is used only
    /// with --with-secrets, and to sign with your own Secure Boot keys.
    Release(ReleaseArgs),
    /// Verify a release, including the files inside its images.
    ///
    /// You need only the public key. It lists every missing, extra, changed or renamed file; the
    /// exit code is then 6.
    Verify(VerifyArgs),
    /// Build etcd as upstream does, and compare the binaries.
    ///
    /// For recipes with etcd.source = "build" on amd64 and arm64. The Go version, commit and flags
    /// are read from upstream's binaries; etcd's modules are laid out as in upstream's repository.
    /// It lists all differences; the exit code is then 8.
    Reproduce {
        /// The recipe.
        #[arg(add = complete::recipes())]
        name: String,
    },
    /// Print a completion script for a shell.
    Completions {
        /// The shell.
        shell: clap_complete::Shell,
    },
    /// Write the manual pages into a directory.
    Man {
        /// The directory.
        dir: PathBuf,
    },
    /// Print the reference for recipes, or for the output of --json.
    ///
    /// The output is Markdown, or a JSON Schema with --schema.
    Reference {
        /// Print the reference for the output of --json.
        #[arg(long)]
        output: bool,
        /// Print the options of etcd that a recipe can set.
        #[arg(long, conflicts_with_all = ["output", "schema"])]
        etcd_options: bool,
        /// Print the JSON Schema instead.
        #[arg(long)]
        schema: bool,
    },
}

/// The subject of `imgbuild reference`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Topic {
    /// The recipe language.
    Recipe,
    EtcdOptions,
    /// The output of `--json`.
    Output,
}
