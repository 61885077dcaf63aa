//! Selects the packages for a recipe's board and features.

use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Account, BaseSpec, CpuVendor, Encryption};
use imgbuild_system::Overlays;
use imgbuild_system::packages::{self, Feature, PackageCriteria, PackageSelection, PackagesError};
use std::collections::BTreeSet;

/// Returns the recipe's features that need additional packages.
pub(crate) fn features(recipe: &Recipe) -> BTreeSet<Feature> {
    let microcode = &recipe.image.microcode;
    let all = [
        (Feature::Ssh, recipe.any_ssh()),
        (Feature::Login, recipe.any_login()),
        (Feature::Wifi, recipe.has_wifi()),
        (Feature::Firewall, recipe.has_firewall()),
        (Feature::StaticPod, recipe.any_static_pod()),
        (Feature::Bios, recipe.any_bios()),
        (Feature::Updates, recipe.updates.is_some()),
        (Feature::Upload, recipe.has_upload()),
        (Feature::Verified, recipe.image.secure_boot.is_own()),
        (Feature::Encrypted, recipe.max_encryption().is_on()),
        (Feature::Tpm, recipe.max_encryption() == Encryption::Tpm2),
        (Feature::Physical, recipe.image.hardware.is_physical()),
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

/// Returns the packages that a base layer needs for the recipe's board and features.
///
/// # Errors
/// Fails if the built-in lists cannot be read.
pub(crate) fn selection(
    recipe: &Recipe,
    base: &BaseSpec,
) -> Result<PackageSelection, PackagesError> {
    let image = &recipe.image;
    let machine = PackageCriteria {
        board: image.board,
        arch: image.arch,
        kernel: &base.kernel_package,
        features: &features(recipe),
    };
    packages::select(&Overlays::builtin(), &machine)
}

/// The package that registers a login with logind.
const SESSIONS: &str = "libpam-systemd";
const SUDO: &str = "sudo";

/// Returns the packages that the recipe's users need, although the recipe does not name them.
///
/// They are not among the lock's inputs, so that a lock without them stays valid.
pub(crate) fn for_users<'a>(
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
pub(crate) fn missing_for_users(
    recipe: &Recipe,
    is_locked: impl Fn(&str) -> bool,
) -> Result<Vec<&'static str>, PackagesError> {
    let mut needed = BTreeSet::new();
    for base in recipe.bases() {
        let selection = selection(recipe, base)?;
        needed.extend(
            for_users(recipe, base, &selection)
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
