//! Reads the settings for base layers: the package-related keys of `[image]`, `[[package]]`, and
//! their per-node overrides.

use super::package_list::PackageList;
use super::repositories::check_known;
use crate::checker::{KeyDeclaration, Located, LocatedPair, Reported, Table, error_at};
use crate::keys::image as image_keys;
use crate::keys::package as keys;
use crate::keys::words::Script;
use crate::lock::defaults::LockedDefaults;
use crate::resolved::{BaseSpec, Board, Node, Repository, TIME_ZONES};
use crate::values::{
    DebconfAnswer, DebconfQuestion, KernelPackage, PackageName, RepositoryName, SourcePath,
    TimeZone, ValueError,
};
use std::collections::{BTreeMap, BTreeSet};

/// The `[[package]]` sections of the cluster or of a node.
#[derive(Clone, Copy)]
pub(super) struct PackageSections<'a> {
    pub(super) sections: &'a [Table<'a>],
    /// The repositories that they may refer to.
    pub(super) repositories: &'a [Repository],
}

/// Reads the cluster's base settings. `image` is the `[image]` table.
pub(super) fn read(
    image: &Table<'_>,
    about: PackageSections<'_>,
    board: Board,
    packages: &PackageList,
) -> Result<BaseSpec, Reported> {
    let kernel = image.default_by(&image_keys::KERNEL, board)?;
    let without = BaseSpec {
        packages: packages.names.iter().cloned().collect(),
        versions: packages.versions.clone(),
        essential: true,
        docs: false,
        kernel_package: kernel.value,
        backports: BTreeSet::new(),
        sources: BTreeMap::new(),
        repositories: BTreeMap::new(),
        skipped_scripts: BTreeSet::new(),
        partial_scripts: BTreeSet::new(),
        node_scripts: BTreeSet::new(),
        debconf: BTreeMap::new(),
        timezone: None,
    };
    apply_overrides(&without, image, about, board)
}

/// Applies a node's overrides to the cluster's base settings.
pub(super) fn read_node(
    image: &Table<'_>,
    about: PackageSections<'_>,
    board: Board,
    packages: PackageList,
    cluster: &BaseSpec,
) -> Result<BaseSpec, Reported> {
    let mut base = apply_overrides(cluster, image, about, board)?;
    // The cluster's cloud kernel is for its other nodes.
    if (&base.kernel_package, board) == (&KernelPackage::Cloud, Board::RaspberryPi) {
        base.kernel_package = KernelPackage::Generic;
    }
    let all: BTreeSet<PackageName> = base.packages.into_iter().chain(packages.names).collect();
    base.versions.extend(packages.versions);
    base.packages = all.into_iter().collect();
    Ok(base)
}

/// Gives Debian's Essential packages to each node with additional packages, which rely on them
/// without declaring it. Packages that are locked without them wait for the next `imgbuild lock`.
pub(super) fn add_essential(nodes: &mut [Node], locked: &LockedDefaults) {
    for node in nodes {
        let has_packages = node.system.base.named_packages().next().is_some();
        let runs_scripts = !node.system.base.node_scripts.is_empty();
        if runs_scripts || has_packages && !locked.omits_essential(node) {
            node.system.base.essential = true;
        }
    }
}

fn apply_overrides(
    below: &BaseSpec,
    image: &Table<'_>,
    about: PackageSections<'_>,
    board: Board,
) -> Result<BaseSpec, Reported> {
    let essential = image.get_unless_inherited(&image_keys::ESSENTIAL);
    let docs = image.get_unless_inherited(&image_keys::DOCS);
    let kernel = image.get_optional(&image_keys::KERNEL);
    let kernel = kernel.and_then(|kernel| check_kernel(image, board, kernel));
    let debconf = image.get_optional(&image_keys::DEBCONF);
    let timezone = image.get_optional(&image_keys::TIMEZONE);
    let about = read_package_sections(about);

    let mut base = below.clone();
    if let Some(essential) = essential? {
        base.essential = essential.value;
    }
    if let Some(docs) = docs? {
        base.docs = docs.value;
    }
    if let Some(kernel) = kernel? {
        base.kernel_package = kernel;
    }
    let answers = debconf?.map_or_default(|found| found.value);
    let timezone = timezone?;
    if let Some(zone) = &timezone {
        check_answers(image, zone, &answers)?;
    }
    base.debconf.extend(
        answers
            .into_iter()
            .map(|(question, answer)| (question.value, answer.value)),
    );
    if let Some(zone) = timezone {
        set_timezone(&mut base, zone.value).map_err(|why| image.report_error(&why.to_string()))?;
    }
    for about in about? {
        let name = about.name.value;
        base.backports.remove(&name);
        base.sources.remove(&name);
        base.repositories.remove(&name);
        base.skipped_scripts.remove(&name);
        base.partial_scripts.remove(&name);
        base.node_scripts.remove(&name);
        if about.backports {
            base.backports.insert(name.clone());
        }
        if let Some(source) = about.source {
            base.sources.insert(name.clone(), source);
        }
        if let Some(repository) = about.repository {
            base.repositories.insert(name.clone(), repository);
        }
        match about.script {
            Some(Script::Skip) => base.skipped_scripts.extend([name]),
            Some(Script::Partial) => base.partial_scripts.extend([name]),
            Some(Script::Node) => base.node_scripts.extend([name]),
            None => {}
        }
    }
    Ok(base)
}

/// Preseeds tzdata so that its scripts set the time zone, as on any Debian system.
fn set_timezone(base: &mut BaseSpec, zone: TimeZone) -> Result<(), ValueError> {
    // UTC is the default and does not need the package.
    if zone.is_utc() && base.timezone.is_none() {
        return Ok(());
    }
    let package: PackageName = TIME_ZONES.parse().expect("a valid package name");
    if let Err(at) = base.packages.binary_search(&package) {
        base.packages.insert(at, package);
    }
    let question = |name: &str| format!("{TIME_ZONES}/{name}").parse::<DebconfQuestion>();
    if let Some(before) = base.timezone.take() {
        let place = question(&format!("Zones/{}", before.area()))?;
        base.debconf.remove(&place);
    }
    let place = question(&format!("Zones/{}", zone.area()))?;
    base.debconf
        .insert(question("Areas")?, zone.area().parse()?);
    base.debconf.insert(place, zone.place().parse()?);
    base.timezone = Some(zone);
    Ok(())
}

/// Rejects debconf answers for tzdata when `timezone` is also set.
fn check_answers(
    image: &Table<'_>,
    zone: &Located<TimeZone>,
    answers: &[LocatedPair<DebconfQuestion, DebconfAnswer>],
) -> Result<(), Reported> {
    let of_zone = |question: &DebconfQuestion| {
        let own = question.as_str().strip_prefix(TIME_ZONES);
        own.is_some_and(|rest| rest.starts_with('/'))
    };
    let Some((question, _)) = answers
        .iter()
        .find(|(question, _)| of_zone(&question.value))
    else {
        return Ok(());
    };
    let (key, other) = (
        image.key_path(&image_keys::DEBCONF),
        image.key_path(&image_keys::TIMEZONE),
    );
    let message = format!("`{key}`: `{other}` already answers {}", question.value);
    Err(image.checker().report(
        error_at(question.span.clone(), message)
            .label("answered twice")
            .also(zone.span.clone(), "the time zone")
            .help("remove the answer"),
    ))
}

/// Rejects the cloud kernel on a Raspberry Pi. It runs only on PCs and servers.
fn check_kernel(
    image: &Table<'_>,
    board: Board,
    kernel: Option<Located<KernelPackage>>,
) -> Result<Option<KernelPackage>, Reported> {
    match kernel {
        Some(found) if (&found.value, board) == (&KernelPackage::Cloud, Board::RaspberryPi) => {
            let message = format!(
                "`{}`: the cloud kernel does not run on a {board}",
                image.key_path(&image_keys::KERNEL)
            );
            Err(image.checker().report(
                error_at(found.span, message)
                    .label("expected generic or a package name")
                    .help("remove it: the image then uses the board's kernel"),
            ))
        }
        found => Ok(found.map(|found| found.value)),
    }
}

/// The settings from one `[[package]]` section.
struct PackageSettings {
    name: Located<PackageName>,
    source: Option<SourcePath>,
    repository: Option<RepositoryName>,
    script: Option<Script>,
    backports: bool,
}

fn read_package_sections(about: PackageSections<'_>) -> Result<Vec<PackageSettings>, Reported> {
    let mut seen: Vec<PackageSettings> = Vec::new();
    let mut all = Ok(());
    for table in about.sections {
        match read_package_section(table, about.repositories, &seen) {
            Ok(about) => seen.push(about),
            Err(reported) => all = Err(reported),
        }
    }
    all.map(|()| seen)
}

/// Rejects a package that has more than one origin.
fn check_single_origin(table: &Table<'_>) -> Result<(), Reported> {
    let all: [(&'static dyn KeyDeclaration, &str); 3] = [
        (&keys::SOURCE, "from this file"),
        (&keys::REPOSITORY, "from this repository"),
        (&keys::SUITE, "from this suite"),
    ];
    let written: Vec<_> = all
        .into_iter()
        .filter_map(|(key, label)| Some((key, label, table.span_of(key)?)))
        .collect();
    let [(first, label, from), .., (last, _, other)] = written.as_slice() else {
        return Ok(());
    };
    let (one, two) = (table.key_path(*last), table.key_path(*first));
    let message = format!("`{one}` and `{two}` cannot be combined");
    Err(table.checker().report(
        error_at(other.clone(), message)
            .label("a second source")
            .also(from.clone(), *label)
            .help("remove one of them"),
    ))
}

fn read_package_section(
    table: &Table<'_>,
    repositories: &[Repository],
    seen: &[PackageSettings],
) -> Result<PackageSettings, Reported> {
    let name = table.get(&keys::NAME);
    let source = table.get_optional(&keys::SOURCE);
    let repository = table.get_optional(&keys::REPOSITORY);
    let script = table.get_optional(&keys::SCRIPT);
    let suite = table.get_optional(&keys::SUITE);
    let (source, repository, suite) = (source?, repository?, suite?);
    check_single_origin(table)?;
    if let Some(found) = &repository {
        check_known(table, &keys::REPOSITORY, found, repositories)?;
    }
    let about = PackageSettings {
        name: name?,
        source: source.map(|found| found.value.0),
        repository: repository.map(|found| found.value),
        script: script?.map(|found| found.value),
        backports: suite.is_some(),
    };
    let name = &about.name;
    let found = |message: &str| {
        let key = table.key_path(&keys::NAME);
        error_at(name.span.clone(), format!("`{key}`: {message}"))
    };
    if let Some(first) = seen.iter().find(|first| first.name.value == name.value) {
        let message = format!("there are two sections for {}", name.value);
        return Err(table.checker().report(
            found(&message)
                .label("again")
                .also(first.name.span.clone(), "first defined here")
                .help("merge them into one section"),
        ));
    }
    let from_elsewhere = about.source.is_some() || about.repository.is_some();
    if about.script.is_none() && !about.backports && !from_elsewhere {
        let message = format!("the section for the package {} has no settings", name.value);
        return Err(table
            .checker()
            .report(found(&message).label("has no effect").help(
                "to install the package, add it to `image.packages`; in this section, add \
             `script = \"skip\"`, `suite = \"trixie-backports\"`, `repository = \"NAME\"` or \
             `source = \"FILE.deb\"`",
            )));
    }
    Ok(about)
}
