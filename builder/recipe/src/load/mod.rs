//! Turns text into a [`Recipe`], with one reader per section, in the order of the recipe reference.
//!
//! Each reader reads all of its keys before failing on any of them, so that one run reports every
//! error. Checks that involve several sections run where those sections are combined.

mod access;
mod accounts;
mod admin;
pub(crate) mod artifacts;
mod base;
mod config_txt;
mod consistency;
mod container_image;
mod declaration;
mod directories;
mod disabled_section;
mod disks;
mod download;
mod etcd;
mod files;
mod firewall;
mod groups;
mod hazards;
mod homes;
mod image;
mod kernel;
mod listeners;
mod network;
mod nodes;
mod options;
mod package_list;
mod paths;
mod persistence;
mod pki;
mod program;
mod repositories;
mod rights;
mod secrets;
mod selection;
mod snapshots;
mod subjects;
mod system;
mod tuning;
mod units;
mod updates;
mod without_etcd;

pub use consistency::unrendered::find_expressions;
pub use directories::can_persist;
pub use files::find_managed_path as managed_path;
pub use hazards::{UNRENDERED_SECRET_HELP, find_secret_tag};

use crate::checker::{Checker, Reported, Table};
use crate::error::RecipeErrors;
use crate::etcd_options::OptionValue;
use crate::extend::{self, SiblingFiles, SourceText};
use crate::keys;
use crate::lock::defaults::LockedDefaults;
use crate::lock::validity::DEFAULT_LEAF_DAYS;
use crate::print::{KeyLocations, print_document};
use crate::resolved::{Board, Cluster, ConsoleAccess, Encryption, Node, Recipe, Warning, majority};
use crate::source_files::{ExtendsChain, unix_lines};
use imgbuild_base::{Arch, ByteSize, HostName};
use serde::Deserialize as _;
use std::collections::BTreeSet;
use toml::Spanned;
use toml::de::{DeTable, Deserializer};

/// A loaded recipe, including everything that it extends.
#[derive(Clone, Debug)]
pub struct LoadedRecipe {
    pub recipe: Recipe,
    /// The recipe as self-contained text. This is the original text if it extends nothing.
    pub text: String,
    /// The source location of each key. Empty if the recipe extends no other file.
    pub places: KeyLocations,
    /// Values that the lock pins for omitted keys.
    pub defaults: LockedDefaults,
    /// Known leaks and wrong results, which stop only some commands.
    pub hazards: Option<RecipeErrors>,
}

/// Parses and validates a recipe from a string, which cannot use `extends`. `file_name` is shown in
/// errors.
///
/// # Errors
/// Returns [`RecipeErrors`] with every error and its span.
pub fn load(text: &str, file_name: &str) -> Result<Recipe, RecipeErrors> {
    let written = SourceText {
        text,
        name: file_name,
        siblings: SiblingFiles::None,
    };
    validate_then(
        written,
        |_| LockedDefaults::default(),
        |_, recipe, _, _| recipe,
    )
}

/// Like [`load`], with the defaults that the text of its `lock` pins.
///
/// # Errors
/// Returns [`RecipeErrors`] with every error and its span.
pub fn load_with_lock(text: &str, file_name: &str, lock: &str) -> Result<Recipe, RecipeErrors> {
    let written = SourceText {
        text,
        name: file_name,
        siblings: SiblingFiles::None,
    };
    Ok(load_source(written, |recipe| LockedDefaults::of(recipe, lock))?.recipe)
}

/// Parses and validates a recipe and the files that it extends, with the defaults that its lock pins.
pub(crate) fn load_source(
    written: SourceText<'_>,
    find_defaults: impl FnOnce(&DeTable<'_>) -> LockedDefaults,
) -> Result<LoadedRecipe, RecipeErrors> {
    validate_then(
        written,
        find_defaults,
        |chain, recipe, document, defaults| {
            let found = hazards::find(document.get_ref(), &recipe);
            let hazards = (!found.is_empty()).then(|| RecipeErrors::new(chain, found));
            if !chain.is_extended() {
                return LoadedRecipe {
                    recipe,
                    text: unix_lines(written.text),
                    places: KeyLocations::new(),
                    defaults,
                    hazards,
                };
            }
            let places = extend::locate_keys(chain, document.get_ref());
            // The document was just validated, so this cannot fail.
            let document =
                toml::Table::deserialize(Deserializer::from(document)).unwrap_or_default();
            let about: String = written
                .text
                .lines()
                .take_while(|line| line.starts_with('#'))
                .map(|line| format!("{line}\n"))
                .collect();
            LoadedRecipe {
                text: about + &print_document(&document, &recipe, &KeyLocations::new()),
                recipe,
                places,
                defaults,
                hazards,
            }
        },
    )
}

/// Parses and validates a recipe. If there are no errors, passes it and its document to `make`.
fn validate_then<T>(
    written: SourceText<'_>,
    find_defaults: impl FnOnce(&DeTable<'_>) -> LockedDefaults,
    make: impl FnOnce(&ExtendsChain, Recipe, Spanned<DeTable<'_>>, LockedDefaults) -> T,
) -> Result<T, RecipeErrors> {
    let (checker, chain) = (Checker::default(), ExtendsChain::default());
    let document = extend::load_document(&checker, &chain, written);
    let merged = document.as_ref().map(Spanned::get_ref);
    let defaults = merged.map_or_default(find_defaults);
    let checker = checker.with_defaults(defaults.clone());
    let read = document.and_then(|document| Ok((read_recipe(&checker, &document)?, document)));
    let mistakes = checker.into_mistakes();
    match read {
        Ok((recipe, document)) if mistakes.is_empty() => {
            Ok(make(&chain, recipe, document, defaults))
        }
        _ => Err(RecipeErrors::new(&chain, mistakes)),
    }
}

fn read_recipe(checker: &Checker, document: &Spanned<DeTable<'_>>) -> Result<Recipe, Reported> {
    let root = Table::root(checker, &keys::RECIPE, document);

    let cluster_table = root.section(&keys::CLUSTER);
    let cluster_table = cluster_table.as_ref().map_err(|&reported| reported);
    let cluster = cluster_table.and_then(read_cluster);
    let has_etcd = cluster_table
        .and_then(|table| table.get(&keys::cluster::ETCD))
        .map_or(true, |found| found.value);
    let image_table = root.section(&keys::IMAGE);
    let image_table = image_table.as_ref().map_err(|&reported| reported);
    let node_tables = root.sections(&keys::NODE);
    let image = image_table
        .and_then(|table| image::read(table, node_tables.as_deref().unwrap_or_default()));
    let disposable = image_table.and_then(directories::read_disposable);
    let etcd_table = root.section(&keys::ETCD);
    // If the architecture is unknown, skip the architecture-specific restrictions below.
    let machines = image.as_ref().ok().map(|cluster| &cluster.machines);
    let arch = image
        .as_ref()
        .ok()
        .map(|cluster| cluster.image.machine.arch);
    let has_armhf_member = machines.is_some_and(|all| all.has_armhf_member());
    let etcd_written = etcd_table
        .as_ref()
        .map_err(|&reported| reported)
        .map(etcd::EtcdKeys::read);
    let etcd = match (&etcd_table, &etcd_written) {
        (Ok(table), Ok(written)) => written.resolve(table, arch, has_armhf_member),
        (&Err(reported), _) | (_, &Err(reported)) => Err(reported),
    };
    let defaults = etcd_table
        .as_ref()
        .map_err(|&reported| reported)
        .and_then(|table| {
            let board = machines.map(|all| all.slowest_board());
            let arch = has_armhf_member.then_some(Arch::Armhf);
            let is_taking_over = cluster.as_ref().is_ok_and(|cluster| cluster.is_taking_over);
            tuning::TuningDefaults::of(table, board, arch, etcd.as_ref().ok(), is_taking_over)
        });
    let secrets = root.sections(&keys::SECRET);
    let secrets = secrets.and_then(|tables| secrets::read(&tables));
    let declared = secrets.as_deref().map_err(|&reported| reported);
    let rights = etcd_table.as_ref().map_err(|&reported| reported);
    let rights = rights.and_then(|table| rights::read(table, declared));
    let tuning = match (&etcd_table, &defaults) {
        (Ok(table), Ok(defaults)) => tuning::read(table, defaults),
        (&Err(reported), _) | (_, &Err(reported)) => Err(reported),
    };
    let image_read = image
        .as_ref()
        .map_err(|&reported| reported)
        .and_then(|cluster| Ok((image_table?, cluster)));
    let system = system::ClusterSystem::read(&root, image_read);
    let pki_table = root.section(&keys::PKI);
    let pki = pki_table
        .as_ref()
        .map_err(|&reported| reported)
        .and_then(|table| pki::read(table, has_etcd, system.vars()));
    let sans = pki_table
        .as_ref()
        .map_err(|&reported| reported)
        .and_then(|table| table.get_list(&keys::pki::EXTRA_SANS));
    let network_table = root.section(&keys::NETWORK);
    let subnet = network_table
        .as_ref()
        .map_err(|&reported| reported)
        .and_then(network::read_subnet);
    let context = network::NetworkContext {
        subnet: subnet.as_ref().ok().and_then(Option::as_ref),
        // All nodes inherit `[network.wifi]`.
        board: machines.map(|all| all.prefer_board(Board::Vm).value),
    };
    let network = network_table
        .as_ref()
        .map_err(|&reported| reported)
        .and_then(|table| network::read(table, context));
    let firewall = root
        .section(&keys::FIREWALL)
        .and_then(|table| firewall::read(&table, context.subnet));
    let snapshot_table = root.section(&keys::SNAPSHOTS);
    let section = snapshot_table.as_ref().map_err(|&reported| reported);
    let restore_without = section.and_then(snapshots::read_restore_without);
    let snapshots = section.and_then(snapshots::read);
    let updates = root.section(&keys::UPDATES);
    let hooks = updates
        .as_ref()
        .map_err(|&reported| reported)
        .and_then(updates::read_restart_hooks);
    let name = cluster.as_ref().ok().map(|cluster| &cluster.name);
    let updates = updates.and_then(|table| updates::read(&table, name));
    let admin_files = root
        .section(&keys::ADMIN)
        .and_then(|table| admin::read(&table));
    // With an invalid `[image]`, any architecture serves to find the errors in these sections.
    let archs: BTreeSet<Arch> = machines.map_or_else(
        || [Arch::Amd64].into(),
        |all| all.iter().map(|one| one.arch).collect(),
    );
    let artifacts: Result<Vec<_>, Reported> = archs
        .into_iter()
        .map(|arch| Ok((arch, artifacts::read(&root, arch)?)))
        .collect();
    let disks = disks::read(&root);
    let nodes = node_tables.and_then(|tables| {
        let shared = nodes::InheritedSettings {
            context,
            image: image.as_ref().map_err(|&reported| reported),
            // Nodes cannot inherit invalid cluster settings.
            etcd: etcd
                .as_ref()
                .map_err(|&reported| reported)
                .and(etcd_written.as_ref().map_err(|&reported| reported)),

            firewall: firewall.as_ref().map_err(|&reported| reported),
            network: network.as_ref().map_err(|&reported| reported),
            tuning: tuning.as_ref().map_err(|&reported| reported),
            defaults: defaults.as_ref().map_err(|&reported| reported),
            pki: pki.as_ref().map_err(|&reported| reported),
            sans: sans.as_deref().unwrap_or_default(),
            has_etcd,
            checks: updates.as_ref().map_or(&[], |(_, checks)| checks),
            hooks: hooks.as_ref().map_err(|&reported| reported),
            system: &system,
        };
        nodes::read(&tables, &shared)
    });

    if !has_etcd {
        without_etcd::check(&root)?;
    }
    let (mut pki, nodes) = (pki?.pki, nodes?);
    pki::settle_nodes(&pki_table?, &mut pki, &nodes)?;
    let mut rights = rights;
    if let (Ok(table), Ok(Some(rights))) = (&etcd_table, &mut rights) {
        rights::expand_per_node_users(table, rights, &nodes)?;
    }
    network?;
    let names: Vec<&HostName> = nodes.iter().flat_map(Node::names).collect();
    network::check_hosts(&network_table?, &names);
    firewall?;
    etcd?;

    let (cluster, image) = (cluster?, image?.image);
    let has_custom_job = snapshots::has_custom_job(&snapshot_table?, &nodes);
    let mut recipe = Recipe {
        cluster,
        default_leaf_days: checker
            .defaults()
            .leaf_days()
            .or(DEFAULT_LEAF_DAYS.parse().ok()),
        keeps_serial_console: checker.defaults().has_serial_console(),
        image,
        disposable: disposable?,
        pki,
        rights: rights?,
        secrets: secrets?,
        snapshots: snapshots?.filter(|_| has_etcd && !has_custom_job),
        restore_without: restore_without?,
        updates: updates?.0,
        repositories: system.repositories()?.to_vec(),
        vars: system.vars()?.clone(),
        admin_files: admin_files?,
        subnet: subnet?,
        nodes,
        warnings: Vec::new(),
    };
    artifacts::assign_to_nodes(&artifacts?, &mut recipe.nodes)?;
    recipe.follow_locked_etcd(checker.defaults().inputs());
    base::add_essential(&mut recipe.nodes, checker.defaults());
    if checker.defaults().persists_srv() {
        directories::persist_srv(&mut recipe.nodes);
    }
    persistence::add_defaults(&mut recipe.nodes, &recipe.disposable);
    disks::assign_to_nodes(&disks?, &mut recipe.nodes)?;
    secrets::check_files(&root, &recipe.secrets)?;
    image::enlarge_default_disks(&mut recipe);
    recipe.warnings = cluster_warnings(&recipe);
    let together = consistency::check(&root, &recipe)?;
    recipe.warnings.extend(together);
    recipe.warnings.extend(checker.take_warnings());
    Ok(recipe)
}

fn read_cluster(table: &Table<'_>) -> Result<Cluster, Reported> {
    let name = table.get(&keys::cluster::NAME);
    let token = table.get_optional(&keys::cluster::TOKEN);
    let takeover = table.get(&keys::cluster::TAKEOVER);
    let edition = table.get(&keys::cluster::EDITION)?.value;
    let name = name?.value;
    let token = match token? {
        Some(token) => token.value,
        // A host name label is always a valid token: it uses allowed characters and has at most 63
        // of them.
        None => name
            .as_str()
            .parse()
            .map_err(|why| table.report_error(&format!("{why}")))?,
    };
    Ok(Cluster {
        name,
        token,
        is_taking_over: takeover?.value,
        is_unchecked: edition == 1,
    })
}

fn cluster_warnings(recipe: &Recipe) -> Vec<Warning> {
    let members = recipe.members().count();
    let mut warnings = Vec::new();
    if members > 7 {
        warnings.push(Warning::ManyMembers {
            members,
            majority: majority(members),
        });
    }
    let open = |node: &Node| node.access.console == ConsoleAccess::Shell;
    if recipe.nodes.iter().any(open) {
        warnings.push(Warning::OpenConsole);
    }
    if recipe.nodes_with_arch(Arch::Arm64).max_encryption() == Encryption::Tpm2 {
        warnings.push(Warning::TpmOnArm);
    }
    let series = recipe.members().filter_map(|node| node.etcd.series());
    if let (Some(oldest), Some(newest)) = (series.clone().min(), series.max())
        && oldest != newest
    {
        warnings.push(Warning::MixedSeries {
            oldest: oldest.to_string(),
            newest: newest.to_string(),
        });
    }
    for node in recipe.members() {
        if node.tuning.options.get("unsafe-no-fsync") == Some(&OptionValue::Flag(true)) {
            warnings.push(Warning::NoFsync {
                node: node.name.clone(),
            });
        }
        if let Some(quota) = node.tuning.quota
            && quota > ByteSize::mib(8 << 10)
        {
            warnings.push(Warning::LargeQuota {
                node: node.name.clone(),
                quota,
            });
        }
    }
    warnings
}
