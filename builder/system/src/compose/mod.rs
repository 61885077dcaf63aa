//! Composes packages and our own files into a base layer.

mod error;
mod kernel;
mod layout;
mod node_scripts;
#[cfg(test)]
mod node_scripts_tests;
mod python;
mod request;
mod services;
mod state;
#[cfg(test)]
mod third_party_tests;

pub use error::ComposeError;
pub(crate) use kernel::MODULES;
pub use kernel::{EfiPrograms, InstalledKernel};
pub use request::{BaseRequest, PackageChoices};

use crate::packages::Feature;
use crate::prune::{KeepRules, PruneOptions};
use crate::requested_packages::RequestedPackages;
use crate::{Board, OverlayError, dpkg, ld_so, units, users};
use bytes::Bytes;
use imgbuild_base::{AccountIds, Arch, Epoch, Kind, Meta, Tree, TreePath};
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_scripts::install::{self, Installed, Problem, install};
use kernel::take_folder;
use layout::literal_path;
use std::collections::{BTreeMap, BTreeSet};

/// The package whose scripts copy the firmware, kernel and command line to the boot partition on a
/// regular install. [`crate::boot`] does that here.
const FIRMWARE: &str = "raspi-firmware";

/// Returns the packages whose scripts are not interpreted: those that the recipe skips, plus
/// [`FIRMWARE`].
fn packages_to_skip(skipped: &BTreeSet<String>) -> BTreeSet<String> {
    let own = std::iter::once(FIRMWARE.to_owned());
    skipped.iter().cloned().chain(own).collect()
}

/// A composed root file system and the components needed to boot it.
#[derive(Clone, Debug)]
pub struct BaseSystem {
    /// The content of the base layer and of the modules layer.
    pub tree: Tree,
    /// Problems encountered while interpreting package scripts.
    pub problems: Vec<Problem>,
    /// Packages whose scripts needed the interpreter's extensions.
    pub extended: BTreeSet<String>,
    /// Questions that the recipe answers but no package asks, each with the questions that the same
    /// package does have.
    pub unasked: BTreeMap<String, Vec<String>>,
    /// Files pruned from the image, each with the package that ships it.
    pub cut: BTreeMap<TreePath, String>,
    /// Files that do not come as Debian ships them: ours, and those of pruned or third-party packages.
    pub strict_files: BTreeSet<TreePath>,
    /// Files of the packages whose scripts run on the node.
    pub node_script_files: BTreeSet<TreePath>,
    /// Units enabled by the packages that the recipe requests.
    pub services: BTreeSet<String>,
    pub features: BTreeSet<Feature>,
    pub kernel: InstalledKernel,
    /// The statically linked busybox of the initramfs.
    pub busybox: Bytes,
    /// UEFI boot programs, if the packages provide them.
    pub efi: Option<EfiPrograms>,
    /// GRUB's BIOS files by name. Empty unless the recipe enables BIOS boot.
    pub grub: Tree,
    /// Raspberry Pi firmware files by name, if the packages provide them.
    pub firmware: Tree,
}

fn install_packages(
    packages: &[UnpackedDeb],
    arch: Arch,
    epoch: Epoch,
    choices: &PackageChoices,
) -> Result<Installed, install::InstallError> {
    install(&install::InstallRequest {
        packages,
        arch,
        now: epoch,
        answers: &choices.answers,
        skip: &packages_to_skip(&choices.skip),
        on_node: &choices.on_node,
        third_party: &choices.third_party,
        extended: &choices.extended,
        accounts: users::FIRST,
        ids: &choices.ids,
    })
}

/// Returns the accounts that a base layer with these packages has.
pub fn account_ids(
    packages: &[UnpackedDeb],
    arch: Arch,
    epoch: Epoch,
    choices: &PackageChoices,
) -> Result<AccountIds, ComposeError> {
    let installed = install_packages(packages, arch, epoch, choices)?;
    Ok(AccountIds::of(&installed.tree))
}

/// Composes packages and our own files into a base layer and its boot components.
pub fn compose(request: &BaseRequest<'_>) -> Result<BaseSystem, ComposeError> {
    let BaseRequest {
        epoch,
        overlays,
        packages,
        choices,
        ..
    } = *request;
    let Installed {
        mut tree,
        problems,
        unasked,
        extended,
        on_node,
    } = install_packages(packages, request.arch, epoch, choices)?;
    let named = RequestedPackages::of(packages, &choices.named);
    let kernel = kernel::take_kernel(&mut tree, request)?;
    let busybox = kernel::take_busybox(&mut tree)?;
    let efi = kernel::take_efi_programs(&mut tree, request.features);
    let grub = if request.features.contains(&Feature::Bios) {
        take_folder(&mut tree, "usr/lib/grub/i386-pc")
    } else {
        Tree::new()
    };
    let firmware = take_folder(&mut tree, "usr/lib/raspi-firmware");
    kernel::put_modules(&mut tree, &kernel, epoch)?;
    services::disable_unrequested_units(&named, &mut tree);
    let mut services = services::enabled_units(&tree, &named);
    let driver_firmware = kernel::driver_firmware(&tree, &kernel, request.features);
    let cut = prune_base_packages(&mut tree, &named, request)?;
    put_own_files(&mut tree, driver_firmware, &named);
    // base-files generates this from a template. It is the first file that most recipes add, so
    // remove Debian's legal notice rather than make them declare an override.
    tree.remove(&literal_path("etc/motd"));
    layout::drop_hardware_names(&mut tree, packages);
    layout::drop_routel(&mut tree);
    services::remove_generators(&mut tree);
    layout::make_directories(&mut tree, epoch);
    state::link_home(&mut tree, epoch);
    put_own_files(&mut tree, overlays.base_tree(epoch), &named);
    if request.board == Board::RaspberryPi {
        put_own_files(&mut tree, overlays.raspberry_pi_files(epoch), &named);
    }
    python::add_cache(&mut tree, overlays, request.features, epoch)?;
    users::fix_shells(&mut tree);
    services::set_up(&mut tree, &named, request)?;
    services.retain(|unit| !units::is_masked(&tree, unit));
    let database = dpkg::build_database(packages, &tree, epoch);
    put_all(&mut tree, database);
    node_scripts::add(&mut tree, &on_node, request)?;
    layout::drop_empty_folders(&mut tree, &named);
    layout::mark_updated(&mut tree, epoch);
    if !choices.named.is_empty() {
        state::put_list(&mut tree, epoch);
        state::order_early_units(&mut tree, &services, epoch);
        for (link, target) in ld_so::missing_links(&tree, request.arch) {
            tree.put_link(link, target, epoch);
        }
        let cache = ld_so::build_cache(&tree, request.arch);
        tree.put_file(literal_path(ld_so::CACHE), Meta::root(0o644, epoch), cache);
    }
    Ok(BaseSystem {
        tree,
        problems,
        unasked,
        extended,
        cut,
        node_script_files: on_node
            .iter()
            .flat_map(|it| packages[it.index].paths())
            .cloned()
            .collect(),
        strict_files: list_strict_files(request),
        services,
        features: request.features.clone(),
        kernel,
        busybox,
        efi,
        grub,
        firmware,
    })
}

fn list_strict_files(request: &BaseRequest<'_>) -> BTreeSet<TreePath> {
    let choices = request.choices;
    let is_strict =
        |name: &str| !choices.named.contains(name) || choices.third_party.contains(name);
    let packages = request.packages.iter().filter(|deb| is_strict(deb.name()));
    // Scripts on the node may still create the missing files.
    let packages = packages.filter(|deb| !choices.on_node.contains(deb.name()));
    let own = request.overlays.base_tree(request.epoch).into_iter();
    packages
        .flat_map(UnpackedDeb::paths)
        .cloned()
        .chain(own.map(|(path, _)| path))
        .collect()
}

/// Removes unneeded files of the base packages. Returns the removed paths that packages ship, each
/// with its package.
fn prune_base_packages(
    tree: &mut Tree,
    named: &RequestedPackages<'_>,
    request: &BaseRequest<'_>,
) -> Result<BTreeMap<TreePath, String>, OverlayError> {
    let packages = request.packages;
    let options = PruneOptions {
        docs: request.choices.docs,
        modules: true,
        firmware: false,
    };
    let keep = KeepRules::for_base(request.overlays, options)?;
    let keep = keep.filter()?;
    let shipped: BTreeSet<&TreePath> = packages.iter().flat_map(UnpackedDeb::paths).collect();
    // If base-files is requested in full, also keep the files that scripts generate.
    // Services rely on the logs and caches that their scripts create, with their owners.
    let is_service_state = |path: &TreePath| {
        !request.choices.named.is_empty()
            && (path.is_within("var/log") || path.is_within("var/cache"))
    };
    let is_made = |path: &TreePath| {
        (named.contains("base-files") || is_service_state(path)) && !shipped.contains(path)
    };
    let has_init_scripts = !services::init_script_units(tree, named).is_empty();
    let is_needed =
        |path: &TreePath| has_init_scripts && path.as_str() == services::INIT_SCRIPT_GENERATOR;
    let mut gone = BTreeSet::new();
    for (path, entry) in tree.iter() {
        let is_directory = matches!(entry.kind, Kind::Directory);
        let stays = keep.keeps(path) || is_made(path) || is_needed(path);
        if !is_directory && !stays && !named.owns_path(tree, path) {
            gone.insert(path.clone());
        }
    }
    let mut cut = BTreeMap::new();
    for package in packages {
        let name = package.name();
        for path in package.paths().filter(|path| gone.contains(path)) {
            cut.insert(path.clone(), name.to_owned());
        }
    }
    for path in gone {
        tree.remove(&path);
    }
    Ok(cut)
}

/// Overlays our own files on the base packages, except on files owned by requested packages.
fn put_own_files(tree: &mut Tree, mut own: Tree, named: &RequestedPackages<'_>) {
    own.retain(|path, entry| matches!(entry.kind, Kind::Directory) || !named.owns_path(tree, path));
    put_all(tree, own);
}

/// Copies all entries of `from` into `tree`. Files replace existing entries, but directories do
/// not.
fn put_all(tree: &mut Tree, from: Tree) {
    for (path, entry) in from {
        if !matches!(entry.kind, Kind::Directory) || tree.get(&path).is_none() {
            tree.put(path, entry);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Overlays, testing};
    use std::assert_matches;

    #[test]
    fn composes_packages_into_a_root_file_system() {
        let base = testing::base();
        let tree = &base.tree;
        assert_eq!(base.kernel.version, "6.12-test");
        assert_eq!(base.kernel.image.as_ref(), b"kernel");
        assert_eq!(base.busybox.as_ref(), b"busybox");
        assert!(tree.at("usr/bin/busybox").is_none());
        assert_eq!(
            tree.at("boot").unwrap().kind,
            Kind::Symlink("run/initramfs/boot".into())
        );
        assert_eq!(tree.at("tmp").unwrap().meta.mode, 0o1777);
        assert_eq!(
            tree.at("var/run").unwrap().kind,
            Kind::Symlink("/run".into())
        );
        assert!(base.problems.is_empty(), "{:?}", base.problems);
        assert!(tree.file("etc/copied").is_some(), "a script copied it");
        assert!(tree.at("usr/share/base-files/profile").is_none());
        let accounts = tree.file("etc/passwd").unwrap();
        assert_eq!(
            String::from_utf8_lossy(accounts),
            "root:x:0:0:root:/root:/bin/sh\netcd:x:999:999:etcd:/var/lib/etcd:/usr/sbin/nologin\n"
        );
        assert_eq!(
            tree.at("etc/systemd/system/ldconfig.service").unwrap().kind,
            Kind::Symlink("/dev/null".into())
        );
        assert!(
            tree.at("etc/systemd/system/multi-user.target.wants/imgbuild-report.service")
                .is_some()
        );
        assert_eq!(
            tree.file("etc/.updated").unwrap().as_ref(),
            b"TIMESTAMP_NSEC=1700000000000000000\n"
        );
    }

    /// Covers legacy packages that ship only an init script.
    #[test]
    fn init_scripts_of_named_packages_become_services() {
        let text = |text: &'static str| Bytes::from_static(text.as_bytes());
        let script = "#!/bin/sh\n### BEGIN INIT INFO\n# Provides: older\n# Required-Start:\n\
                      # Required-Stop:\n# Default-Start: 2 3 4 5\n# Default-Stop: 0 1 6\n### END INIT INFO\n";
        let mut packages = testing::packages();
        packages.push(testing::deb(
            "systemd",
            &[(services::INIT_SCRIPT_GENERATOR, text("generator"))],
        ));
        packages.push(testing::deb(
            "older",
            &[
                ("etc/init.d/older", text(script)),
                (
                    "DEBIAN/postinst",
                    text("#!/bin/sh\nset -e\nupdate-rc.d older defaults >/dev/null\n"),
                ),
            ],
        ));
        let choices = |named: &[&str]| PackageChoices {
            named: named.iter().map(|&name| name.to_owned()).collect(),
            ..PackageChoices::default()
        };
        let base = |named| testing::base_of(&packages, &choices(named), &[]).unwrap();
        let with = base(&["older"]);
        assert!(
            with.services.contains("older.service"),
            "{:?}",
            with.services
        );
        assert!(with.tree.at(services::INIT_SCRIPT_GENERATOR).is_some());
        assert!(with.tree.at("etc/rc2.d/S01older").is_some());
        // A package pulled in only by the base enables no services, and its files are recorded as
        // pruned.
        let without = base(&[]);
        assert!(without.services.is_empty(), "{:?}", without.services);
        let cut = |path: &str| without.cut.get(&TreePath::new(path).unwrap());
        assert_eq!(cut("etc/init.d/older").unwrap(), "older");
        assert_eq!(cut(services::INIT_SCRIPT_GENERATOR).unwrap(), "systemd");
    }

    #[test]
    fn keeps_and_indexes_only_wanted_modules() {
        let base = testing::base();
        let dir = "usr/lib/modules/6.12-test";
        let has = |name: &str| base.tree.at(&format!("{dir}/{name}")).is_some();
        assert!(has("kernel/fs/overlayfs/overlay.ko"));
        assert!(has("kernel/fs/fat/fat.ko"), "a dependency");
        assert!(!has("kernel/fs/minix/minix.ko"), "nobody asks for it");
        let dep = String::from_utf8(
            base.tree
                .file(&format!("{dir}/modules.dep"))
                .unwrap()
                .to_vec(),
        )
        .unwrap();
        assert!(
            dep.contains("kernel/fs/fat/vfat.ko: kernel/fs/fat/fat.ko\n"),
            "{dep}"
        );
        assert!(has("modules.alias.bin"));
    }

    #[test]
    fn recipe_modules_must_exist_in_the_kernel() {
        let base = testing::base_with(&["minix", "ext4"]).unwrap();
        let file = "usr/lib/modules/6.12-test/kernel/fs/minix/minix.ko";
        assert!(base.tree.at(file).is_some());
        assert!(!base.kernel.modules.early.contains(&"minix".to_owned()));
        let error = testing::base_with(&["no_such", "minix"]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "Debian's kernel 6.12-test has no module no_such: `kernel.modules` can list only \
             modules from the kernel's package"
        );
    }

    #[test]
    fn writes_dpkg_database_for_scanners() {
        let base = testing::base();
        let status = base.tree.file("var/lib/dpkg/status").unwrap();
        let status = String::from_utf8(status.to_vec()).unwrap();
        assert!(
            status.contains("Package: base-passwd\nStatus: install ok installed\n"),
            "{status}"
        );
        let list = base
            .tree
            .file("var/lib/dpkg/info/base-passwd.list")
            .unwrap();
        let list = String::from_utf8(list.to_vec()).unwrap();
        assert!(list.contains("/usr/lib/os-release\n"), "{list}");
        assert!(
            !list.contains("busybox"),
            "what is not in the image is not listed"
        );
    }

    #[test]
    fn fails_without_a_kernel() {
        let overlays = Overlays::builtin();
        let request = BaseRequest {
            board: Board::Vm,
            arch: Arch::Amd64,
            epoch: Epoch::ZERO,
            overlays: &overlays,
            features: &BTreeSet::new(),
            packages: &[],
            choices: &PackageChoices::default(),
            modules: &[],
            all_modules: false,
        };
        let error = compose(&request).unwrap_err();
        assert_matches!(
            error,
            ComposeError::Missing {
                what: "a kernel",
                ..
            }
        );
    }
}
