//! Selects the packages for a recipe's board and features.

use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{BaseSpec, Encryption};
use imgbuild_system::Overlays;
use imgbuild_system::packages::{self, Feature, PackageCriteria, PackageSelection, PackagesError};
use std::collections::BTreeSet;

/// Returns the recipe's features that need additional packages.
pub(crate) fn features(recipe: &Recipe) -> BTreeSet<Feature> {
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
