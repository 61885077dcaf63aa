//! Selects a node's packages according to `overlays/base/packages.toml`.

use crate::{Board, OverlayError, Overlays};
use imgbuild_base::Arch;
use imgbuild_recipe::values::KernelPackage;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

const FILE: &str = "base/packages.toml";

/// An optional recipe feature that requires additional packages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Feature {
    Ssh,
    /// etcd running in a container, defined by a pod manifest.
    StaticPod,
    Wifi,
    Firewall,
    /// A login prompt on the console.
    Login,
    /// Booting from a PC BIOS.
    Bios,
    /// Automatic updates from releases.
    Updates,
    /// Uploads to object storage.
    Upload,
    /// Encrypts snapshots.
    Age,
    /// Secure Boot with the cluster's own key, and verified layers.
    Verified,
    /// An encrypted state partition.
    Encrypted,
    /// The state partition's key is stored in a TPM.
    Tpm,
    /// Drivers and firmware for PCs and servers.
    Physical,
    AmdMicrocode,
    IntelMicrocode,
}

impl Feature {
    pub const ALL: [Self; 15] = [
        Self::Ssh,
        Self::StaticPod,
        Self::Wifi,
        Self::Firewall,
        Self::Login,
        Self::Bios,
        Self::Updates,
        Self::Upload,
        Self::Age,
        Self::Verified,
        Self::Encrypted,
        Self::Tpm,
        Self::Physical,
        Self::AmdMicrocode,
        Self::IntelMicrocode,
    ];

    /// Returns the feature's name as used in overlay files.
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
            Self::Age => "age",
            Self::Verified => "verified",
            Self::Encrypted => "encrypted",
            Self::Tpm => "tpm",
            Self::Physical => "physical",
            Self::AmdMicrocode => "amd-microcode",
            Self::IntelMicrocode => "intel-microcode",
        }
    }
}

/// Packages to install and packages to leave out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackageSelection {
    /// Explicitly requested packages. Their dependencies are installed too.
    pub roots: BTreeSet<String>,
    /// Packages to leave out even if others depend on them. Roots are never excluded.
    pub exclude: BTreeSet<String>,
    /// Alternatives for each replaceable root. If the recipe requests an alternative, it replaces
    /// the root.
    pub replaceable: BTreeMap<String, BTreeSet<String>>,
    /// Packages that are installed if a requested package or one of its dependencies recommends
    /// them.
    pub recommended: BTreeSet<String>,
    /// Packages for users who log in.
    pub login: BTreeSet<String>,
    pub standard: StandardPackages,
}

/// Packages that software expects on Debian without depending on them.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StandardPackages {
    /// Added to the roots of images that run more than etcd.
    pub base: BTreeSet<String>,
    /// Treated like Debian's Essential packages.
    pub essential: BTreeSet<String>,
}

impl PackageSelection {
    /// Whether the recipe requests an alternative to `root`.
    pub fn is_replaced(&self, root: &str, named: impl Fn(&str) -> bool) -> bool {
        self.replaceable
            .get(root)
            .into_iter()
            .flatten()
            .into_iter()
            .any(|other| named(other))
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

/// The inputs to package selection, other than the packages that the recipe requests.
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
    login: PackageList,
    standard: StandardPackages,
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

/// Selects the packages for a machine.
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
    let wished = machine
        .features
        .iter()
        .filter_map(|feature| file.feature.get(feature.key()));
    let mut selection = PackageSelection {
        roots: BTreeSet::from([kernel]),
        exclude: BTreeSet::new(),
        replaceable: file.replaceable,
        standard: file.standard,
        recommended: file.recommended.packages.into_iter().collect(),
        login: file.login.packages.into_iter().collect(),
    };
    // Debian's signed loaders are not needed if the firmware trusts only the cluster's key.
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
    fn feature_adds_packages_and_overrides_exclusions() {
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
    fn bios_does_not_exclude_encryption_dependencies() {
        let features = BTreeSet::from([Feature::Bios, Feature::Encrypted]);
        let both = chosen(Board::Vm, Arch::Amd64, &KernelPackage::Cloud, &features).unwrap();
        assert!(!both.exclude.contains("libdevmapper1.02.1"));
    }

    #[test]
    fn board_accepts_only_supported_architectures() {
        let generic = &KernelPackage::Generic;
        let found = |board, arch| chosen(board, arch, generic, &BTreeSet::new()).is_ok();
        assert!(found(Board::RaspberryPi, Arch::Armhf));
        assert!(found(Board::RaspberryPi, Arch::Arm64));
        assert!(found(Board::Vm, Arch::Arm64));
        assert!(!found(Board::RaspberryPi, Arch::Amd64));
        assert!(!found(Board::Vm, Arch::Armhf));
    }

    #[test]
    fn recipe_selects_the_kernel_package() {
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
