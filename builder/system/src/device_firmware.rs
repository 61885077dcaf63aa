//! The firmware files that drivers request, and processor microcode.

use crate::kmod::KernelModule;
use crate::packages::Feature;
use crate::resolve::resolve;
use bytes::Bytes;
use imgbuild_base::{Entry, Epoch, Meta, Tree, TreePath};
use imgbuild_formats::cpio::{self, CpioError};
use std::collections::BTreeSet;

pub(crate) const FIRMWARE: &str = "usr/lib/firmware";

/// Each vendor's directory in [`FIRMWARE`], and its CPUID string.
const VENDORS: [(Feature, &str, &str); 2] = [
    (Feature::AmdMicrocode, "amd-ucode", "AuthenticAMD"),
    (Feature::IntelMicrocode, "intel-ucode", "GenuineIntel"),
];

/// An empty directory whose entry moves the microcode to a multiple of 16 bytes, as Intel's
/// processors require.
const PADDING: &str = "kernel/x86/alignment";

/// Returns the firmware that `modules` request and `system` has, with paths below `to`. Links are
/// replaced by their targets.
pub(crate) fn firmware_for_modules<'a>(
    modules: impl IntoIterator<Item = &'a KernelModule>,
    system: &Tree,
    to: &str,
) -> Vec<(TreePath, Entry)> {
    modules
        .into_iter()
        .flat_map(|module| module.modinfo_values("firmware"))
        .filter_map(|name| {
            let entry = system.get(&resolve(system, &format!("{FIRMWARE}/{name}"))?)?;
            Some((TreePath::new(&format!("{to}/{name}")).ok()?, entry.clone()))
        })
        .collect()
}

/// One vendor's microcode updates.
#[derive(Clone, Debug)]
pub struct Microcode {
    vendor: &'static str,
    updates: Vec<Bytes>,
}

impl Microcode {
    /// Collects the updates that `features` select, or returns `None` if a vendor has none.
    pub(crate) fn collect(system: &Tree, features: &BTreeSet<Feature>) -> Option<Vec<Self>> {
        VENDORS
            .into_iter()
            .filter(|(feature, ..)| features.contains(feature))
            .map(|(_, dir, vendor)| {
                let dir = format!("{FIRMWARE}/{dir}");
                let updates: Vec<Bytes> = system
                    .iter()
                    .filter(|(path, _)| path.is_within(&dir) && is_update(path.name()))
                    .filter_map(|(path, _)| system.file(path.as_str()).cloned())
                    .collect();
                (!updates.is_empty()).then_some(Self { vendor, updates })
            })
            .collect()
    }

    /// Appends the uncompressed archive that Linux looks for at the start of the initramfs
    /// (Documentation/arch/x86/microcode.rst).
    pub(crate) fn write_archive(&self, epoch: Epoch, out: &mut Vec<u8>) -> Result<(), CpioError> {
        let path = |name: String| TreePath::new(&name).map_err(|_| CpioError::Name { name });
        let mut tree = Tree::new();
        tree.put_dir(path(PADDING.to_owned())?, Meta::root(0o755, epoch));
        tree.put_file(
            path(format!("kernel/x86/microcode/{}.bin", self.vendor))?,
            Meta::root(0o644, epoch),
            self.updates.concat(),
        );
        cpio::write_newc(&tree, out)
    }
}

/// Whether a file is named like AMD's `microcode_amd.bin` or Intel's `06-be-00`. Linux stops
/// reading at anything else, such as a README or a signature.
fn is_update(name: &str) -> bool {
    name.ends_with(".bin") || name.starts_with(|first: char| first.is_ascii_digit())
}
