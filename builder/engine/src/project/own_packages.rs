//! Local Debian packages: files next to the recipe, declared with `[[package]]`. The resolver
//! treats them as a separate suite, and they are stored like packages from mirrors.

use crate::lock::Lock;
use crate::project::Project;
use crate::project::private::PrivateInputs;
use crate::resources::Resources;
use imgbuild_base::{AnyError, ByteSize, Digest, Events, Failure, PackageOrigin, Tree, input};
use imgbuild_debian::control::Stanza;
use imgbuild_debian::deb;
use imgbuild_debian::index::VerifiedIndex;
use imgbuild_debian::lock::PackageArch;
use imgbuild_debian::release::{Compression, IndexRef};
use imgbuild_recipe::resolved::Machine;
use imgbuild_recipe::values::{PackageName, SourcePath};
use imgbuild_store::ExpectedObject;
use imgbuild_system::check::Binaries;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// A local package file.
struct LocalPackage<'a> {
    name: &'a PackageName,
    source: &'a SourcePath,
    file: PathBuf,
    machine: Machine,
}

/// Returns the local packages used by any node on `machine`.
fn local_packages(project: &Project, machine: Machine) -> Vec<LocalPackage<'_>> {
    let all: BTreeSet<_> = project
        .recipe
        .nodes_on(machine)
        .bases()
        .into_iter()
        .flat_map(|base| &base.sources)
        .collect();
    all.into_iter()
        .map(|(name, source)| LocalPackage {
            machine,
            name,
            source,
            file: project.resolve_path(&source.to_string()),
        })
        .collect()
}

/// Adds the local packages to the store and returns their index, or `None` if there are none.
///
/// # Errors
/// Fails if a file is missing or contains a different package than the recipe declares.
pub(crate) fn build_index(
    project: &Project,
    machine: Machine,
    resources: &Resources,
    events: &Events,
) -> Result<Option<VerifiedIndex>, AnyError> {
    let mut text = String::new();
    let private = PrivateInputs::of(project);
    for package in local_packages(project, machine) {
        let bytes = read_package(&package.file)?;
        let unreadable = |error| {
            Failure::Recipe
                .error(error)
                .while_doing(reading_message(&package))
        };
        let unpacked = deb::unpack(&bytes, &|_| true).map_err(unreadable)?;
        check_control(project, &package, unpacked.control())?;
        check_binaries(&package, &unpacked.tree(), events)?;
        private.check_package(package.source, &unpacked.tree())?;
        let digest = Digest::of(&bytes);
        resources.store.put(&bytes)?;
        let file = package.file.file_name().unwrap_or_default();
        text.push_str(&format!(
            "{}\nFilename: {}\nSize: {}\nSHA256: {digest}\n\n",
            unpacked.control().as_str().trim_end(),
            file.to_string_lossy(),
            bytes.len(),
        ));
    }
    if text.is_empty() {
        return Ok(None);
    }
    let name = |error| Failure::Other.error(error);
    let index = IndexRef {
        suite: PackageOrigin::LOCAL_SUITE.parse().map_err(name)?,
        component: "main".parse().map_err(name)?,
        path: "the packages next to the recipe".to_owned(),
        compression: Compression::Plain,
        by_hash: None,
        sha256: Digest::of(text.as_bytes()),
        size: ByteSize::bytes(text.len() as u64),
        not_automatic: false,
    };
    let verified = index.verify(text.as_bytes());
    verified
        .map(Some)
        .map_err(|error| Failure::Recipe.error(error))
}

fn read_package(file: &Path) -> Result<Vec<u8>, AnyError> {
    // A layer is a file on FAT32, and so cannot be larger.
    const MAX_SIZE: ByteSize = ByteSize::mib(4 << 10);
    input::read_at_most(file, MAX_SIZE).map_err(|error| Failure::Recipe.error(error))
}

fn reading_message(package: &LocalPackage<'_>) -> String {
    format!("reading {}", package.source)
}

/// Checks that the package's name and architecture match the recipe.
fn check_control(
    project: &Project,
    package: &LocalPackage<'_>,
    control: &Stanza,
) -> Result<(), AnyError> {
    let LocalPackage { name, source, .. } = package;
    let field = |name| control.get(name).unwrap_or_default();
    let (found, arch) = (field("Package"), field("Architecture"));
    if found != name.as_str() {
        let error = Failure::Recipe.error(format!(
            "{source} contains the package {found}, but its [[package]] is for {name}"
        ));
        return Err(error.hint(format!(
            "set `name = \"{found}\"`, and use that name in `packages`"
        )));
    }
    let own = package.machine.arch;
    match arch.parse() {
        Ok(PackageArch::All) => Ok(()),
        Ok(PackageArch::Only(arch)) if arch == own => Ok(()),
        _ => {
            let error = Failure::Recipe.error(format!(
                "{source} is for {arch}, but the images are for {own}"
            ));
            let mut hint = format!("build the package for {own}, or for all architectures");
            if project.recipe.archs().len() > 1 {
                hint.push_str("; each node can have its own file in a [[node.package]]");
            }
            Err(error.hint(hint))
        }
    }
}

/// Checks the architecture of the package's programs. Their libraries are checked with the base system.
fn check_binaries(
    package: &LocalPackage<'_>,
    files: &Tree,
    events: &Events,
) -> Result<(), AnyError> {
    let arch = package.machine.arch;
    for found in Binaries::of(files).find_wrong_arch(arch) {
        let problem = format!("{}: {}", package.source, found.problem);
        if !found.is_warning {
            let error = Failure::Recipe.error(problem);
            return Err(error.hint(format!("build the package's programs for {arch}")));
        }
        events.warn(problem);
    }
    Ok(())
}

/// Adds the local packages found next to the recipe to the store. Any others must already be in the
/// store, unless the layers come from elsewhere.
///
/// # Errors
/// Fails if a file does not match the lock or cannot be found.
pub(crate) fn add_to_store(
    project: &Project,
    lock: &Lock,
    resources: &Resources,
) -> Result<(), AnyError> {
    let machines = project.recipe.machines().into_iter();
    for package in machines.flat_map(|machine| local_packages(project, machine)) {
        let LocalPackage {
            name,
            source,
            file,
            machine,
        } = &package;
        let mut locked = lock.debian(*machine).packages.iter();
        let Some(locked) =
            locked.find(|one| one.name == **name && one.origin() == PackageOrigin::Local)
        else {
            continue;
        };
        let what = source.to_string();
        let expected = ExpectedObject {
            digest: locked.sha256,
            len: Some(locked.size.get()),
            what: &what,
        };
        if file.exists() {
            let bytes = read_package(file)?;
            if Digest::of(&bytes) != locked.sha256 {
                let error =
                    Failure::Lock.error(format!("{source} has changed since it was locked"));
                return Err(error.hint("run `imgbuild lock NAME` to use the new version"));
            }
            if !resources.store.holds(&expected)? {
                resources.store.put(&bytes)?;
            }
        } else if !resources.only_own && !resources.store.holds(&expected)? {
            let error = Failure::Recipe.error(format!(
                "{source} is missing: neither next to the recipe nor in the store"
            ));
            return Err(error.hint(format!(
                "restore the file of {name} {}, or lock the recipe with another one",
                locked.version
            )));
        }
    }
    Ok(())
}
