//! Selects the packages for a recipe's board and features.

use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Account, BaseSpec, CpuVendor, Encryption, Machine};
use imgbuild_system::Overlays;
use imgbuild_system::packages::{self, Feature, PackageCriteria, PackageSelection, PackagesError};
use std::collections::BTreeSet;

/// Returns the features of the nodes on `machine` that need additional packages.
pub(crate) fn required_features(recipe: &Recipe, machine: Machine) -> BTreeSet<Feature> {
    let (group, microcode) = (recipe.nodes_on(machine), recipe.image.microcode_of(machine));
    let all = [
        (Feature::Ssh, group.any_ssh()),
        (Feature::Login, group.any_login()),
        (Feature::Wifi, group.has_wifi()),
        (Feature::Firewall, group.has_firewall()),
        (Feature::StaticPod, group.any_static_pod()),
        (Feature::Bios, group.any_bios()),
        (Feature::Updates, recipe.updates.is_some()),
        (Feature::Upload, recipe.has_upload()),
        (Feature::Age, recipe.encrypts_snapshots()),
        (Feature::Verified, recipe.image.secure_boot.is_own()),
        (Feature::Encrypted, group.max_encryption().is_on()),
        (Feature::Tpm, group.max_encryption() == Encryption::Tpm2),
        (Feature::Physical, recipe.image.is_physical(machine)),
        (Feature::AmdMicrocode, microcode.contains(&CpuVendor::Amd)),
        (
            Feature::IntelMicrocode,
            microcode.contains(&CpuVendor::Intel),
        ),
    ];
    all.into_iter()
        .filter(|(_, is_asked)| *is_asked)
        .map(|(feature, _)| feature)
        .collect()
}

/// Returns the packages that a base layer needs for its machine and features.
///
/// # Errors
/// Fails if the built-in lists cannot be read.
pub(crate) fn select_packages(
    recipe: &Recipe,
    machine: Machine,
    base: &BaseSpec,
) -> Result<PackageSelection, PackagesError> {
    let criteria = PackageCriteria {
        board: machine.board,
        arch: machine.arch,
        kernel: &base.kernel_package,
        features: &required_features(recipe, machine),
    };
    packages::select(&Overlays::builtin(), &criteria)
}

/// The package that registers a login with logind.
const SESSIONS: &str = "libpam-systemd";
const SUDO: &str = "sudo";

/// Returns the packages that the recipe's users need, although the recipe does not name them.
///
/// They are not among the lock's inputs, so that a lock without them stays valid.
pub(crate) fn packages_for_users<'a>(
    recipe: &Recipe,
    base: &BaseSpec,
    selection: &'a PackageSelection,
) -> BTreeSet<&'a str> {
    let accounts = || recipe.nodes.iter().flat_map(|node| &node.system.accounts);
    let mut packages = BTreeSet::new();
    let lingers = accounts().any(|account| account.linger);
    if lingers || base.essential && accounts().any(Account::can_log_in) {
        packages.extend(selection.login.iter().map(String::as_str));
    }
    if accounts().any(Account::is_sudoer) {
        packages.insert(SUDO);
    }
    let is_named = |other: &str| base.packages.iter().any(|name| name.as_str() == other);
    packages.retain(|name| !is_named(name) && !selection.is_replaced(name, is_named));
    packages
}

/// Describes what the recipe's users cannot do, because a package for them is not locked.
pub(crate) fn describe_missing_for_users(
    recipe: &Recipe,
    machine: Machine,
    is_locked: impl Fn(&str) -> bool,
) -> Result<Vec<&'static str>, PackagesError> {
    let mut needed = BTreeSet::new();
    for base in recipe.nodes_on(machine).bases() {
        let selection = select_packages(recipe, machine, base)?;
        needed.extend(
            packages_for_users(recipe, base, &selection)
                .into_iter()
                .map(str::to_owned),
        );
    }
    let effects = [
        (
            SESSIONS,
            "users have no session, so `systemctl --user` and `linger` do not work",
        ),
        (SUDO, "members of the group sudo cannot become root"),
    ];
    Ok(effects
        .into_iter()
        .filter(|(package, _)| needed.contains(*package) && !is_locked(package))
        .map(|(_, effect)| effect)
        .collect())
}
