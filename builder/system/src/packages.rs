//! Which packages a node is made of: `overlays/base/packages.toml`.

use crate::{Board, OverlayError, Overlays};
use imgbuild_base::Arch;
use imgbuild_recipe::values::KernelPackage;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

const FILE: &str = "base/packages.toml";

/// Something a recipe may wish for that takes additional packages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Feature {
    Ssh,
    /// etcd in a container, from a pod's manifest.
    StaticPod,
    Wifi,
    Firewall,
    /// A login prompt on the console.
    Login,
    /// A start by a PC's BIOS.
    Bios,
    /// Releases that nodes fetch by themselves.
    Updates,
    /// Copies in object storage.
    Upload,
    /// A start that the cluster's own key has signed, with verified layers.
    Verified,
    /// An encrypted state partition.
    Encrypted,
    /// Its key in a TPM.
    Tpm,
}

impl Feature {
    pub const ALL: [Self; 11] = [
        Self::Ssh,
        Self::StaticPod,
        Self::Wifi,
        Self::Firewall,
        Self::Login,
        Self::Bios,
        Self::Updates,
        Self::Upload,
        Self::Verified,
        Self::Encrypted,
        Self::Tpm,
    ];

    /// The name in the overlays' files.
    #[must_use]
    pub const fn key(self) -> &'static str {
        match self {
            Self::Ssh => "ssh",
            Self::StaticPod => "static-pod",
            Self::Wifi => "wifi",
            Self::Firewall => "firewall",
            Self::Login => "login",
            Self::Bios => "bios",
            Self::Updates => "updates",
            Self::Upload => "upload",
            Self::Verified => "verified",
            Self::Encrypted => "encrypted",
            Self::Tpm => "tpm",
        }
    }
}

/// Packages to install and packages to leave out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackageSelection {
    /// What is asked for by name; what those depend on comes with them.
    pub roots: BTreeSet<String>,
    /// What is left out though others of these depend on it. A name that is also a root stays.
    pub exclude: BTreeSet<String>,
    /// Roots that a recipe may have another package for, with those packages: one that the recipe
    /// names takes the root's place.
    pub replaceable: BTreeMap<String, BTreeSet<String>>,
    /// What comes along where a package that a recipe names, or one that it needs, recommends it.
    pub recommended: BTreeSet<String>,
}

impl PackageSelection {
    /// Whether the recipe has something else in a root's place.
    pub fn is_replaced(&self, root: &str, named: impl Fn(&str) -> bool) -> bool {
        let others = self.replaceable.get(root).into_iter().flatten();
        others.into_iter().any(|other| named(other))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum PackagesError {
    #[error(transparent)]
    Overlay(#[from] OverlayError),
    #[error("overlays/{FILE}: {0}")]
    Syntax(#[from] toml::de::Error),
    #[error("overlays/{FILE} has no packages for board {board} with architecture {arch}")]
    Board { board: &'static str, arch: Arch },
}

/// What decides which packages there are, beside those that a recipe names.
#[derive(Clone, Debug)]
pub struct PackageCriteria<'a> {
    pub board: Board,
    pub arch: Arch,
    pub kernel: &'a KernelPackage,
    pub features: &'a BTreeSet<Feature>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct PackagesFile {
    all: PackageList,
    vm: BTreeMap<Arch, PackageList>,
    raspberry_pi: BTreeMap<Arch, PackageList>,
    kernel: Kernels,
    replaceable: BTreeMap<String, BTreeSet<String>>,
    recommended: PackageList,
    feature: BTreeMap<String, PackageList>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Kernels {
    cloud: BTreeMap<Arch, String>,
    generic: BTreeMap<Arch, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PackageList {
    packages: Vec<String>,
    #[serde(default)]
    exclude: Vec<String>,
}

/// The packages for a machine.
pub fn select(
    overlays: &Overlays,
    machine: &PackageCriteria<'_>,
) -> Result<PackageSelection, PackagesError> {
    let (board, arch) = (machine.board, machine.arch);
    let file: PackagesFile = toml::from_str(overlays.text(FILE)?)?;
    let (boards, name) = match board {
        Board::Vm => (&file.vm, "vm"),
        Board::RaspberryPi => (&file.raspberry_pi, "raspberry-pi"),
    };
    let missing = || PackagesError::Board { board: name, arch };
    let own = boards.get(&arch).ok_or_else(missing)?;
    let kernel = match machine.kernel {
        KernelPackage::Cloud => file.kernel.cloud.get(&arch).ok_or_else(missing)?.clone(),
        KernelPackage::Generic => file.kernel.generic.get(&arch).ok_or_else(missing)?.clone(),
        KernelPackage::Named(package) => package.to_string(),
    };
    let wished = machine.features.iter();
    let wished = wished.filter_map(|feature| file.feature.get(feature.key()));
    let mut selection = PackageSelection {
        roots: BTreeSet::from([kernel]),
        exclude: BTreeSet::new(),
        replaceable: file.replaceable,
        recommended: file.recommended.packages.into_iter().collect(),
    };
    // Debian's signed loaders are of no use where the firmware trusts the cluster's key alone.
    let own = (!machine.features.contains(&Feature::Verified)).then_some(own);
    for list in [&file.all].into_iter().chain(own).chain(wished) {
        selection.roots.extend(list.packages.iter().cloned());
        selection.exclude.extend(list.exclude.iter().cloned());
    }
    let roots = &selection.roots;
    selection.exclude.retain(|name| !roots.contains(name));
    Ok(selection)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(
        board: Board,
        arch: Arch,
        kernel: &KernelPackage,
        features: &BTreeSet<Feature>,
    ) -> Result<PackageSelection, PackagesError> {
        let machine = PackageCriteria {
            board,
            arch,
            kernel,
            features,
        };
        select(&Overlays::builtin(), &machine)
    }

    #[test]
    fn a_feature_adds_packages_and_lifts_their_cut() {
        let of = |features: &BTreeSet<Feature>| {
            chosen(Board::Vm, Arch::Amd64, &KernelPackage::Cloud, features)
        };
        let plain = of(&BTreeSet::new()).unwrap();
        assert!(plain.roots.contains("linux-image-cloud-amd64"));
        assert!(plain.exclude.contains("libsqlite3-0"));
        let ssh = BTreeSet::from([Feature::Ssh]);
        let with = of(&ssh).unwrap();
        assert!(with.roots.contains("openssh-server"));
        assert!(!with.exclude.contains("libsqlite3-0"));
    }

    #[test]
    fn a_bios_does_not_cut_what_encryption_needs() {
        let features = BTreeSet::from([Feature::Bios, Feature::Encrypted]);
        let both = chosen(Board::Vm, Arch::Amd64, &KernelPackage::Cloud, &features).unwrap();
        assert!(!both.exclude.contains("libdevmapper1.02.1"));
    }

    #[test]
    fn each_board_has_its_architectures() {
        let generic = &KernelPackage::Generic;
        let found = |board, arch| chosen(board, arch, generic, &BTreeSet::new()).is_ok();
        assert!(found(Board::RaspberryPi, Arch::Armhf));
        assert!(found(Board::RaspberryPi, Arch::Arm64));
        assert!(found(Board::Vm, Arch::Arm64));
        assert!(!found(Board::RaspberryPi, Arch::Amd64));
        assert!(!found(Board::Vm, Arch::Armhf));
    }

    #[test]
    fn the_kernel_is_the_recipes_to_choose() {
        let kernel = |text: &str| {
            let kernel = text.parse().unwrap();
            let found = chosen(Board::Vm, Arch::Arm64, &kernel, &BTreeSet::new()).unwrap();
            let mut kernels = found.roots.into_iter();
            let first = kernels.find(|name| name.starts_with("linux-")).unwrap();
            assert!(!kernels.any(|name| name.starts_with("linux-")));
            first
        };
        assert_eq!(kernel("cloud"), "linux-image-cloud-arm64");
        assert_eq!(kernel("generic"), "linux-image-arm64");
        assert_eq!(kernel("linux-image-rt-arm64"), "linux-image-rt-arm64");
    }
}
