//! Fuzz targets, one for every parser of untrusted input.
//!
//! Each target passes arbitrary bytes to a parser and panics if an invariant is violated. At a
//! minimum, the parser must not panic. If the format has a writer, the parsed value must also
//! round-trip. [`memory`] limits every target to 512 MiB of allocations, and libFuzzer times each
//! run.
//!
//! [`TARGETS`] lists them by topic: [`disks`], [`archives`], [`debian`], [`programs`], [`keys`],
//! [`documents`], [`scripts`], [`texts`]. [`outcome`] reports each parser's result to libFuzzer, so
//! that it can distinguish inputs with different outcomes even in uninstrumented code.

pub mod archives;
pub mod debian;
pub mod disks;
pub mod documents;
pub mod keys;
pub mod memory;
pub mod outcome;
pub mod programs;
pub mod scripts;
pub mod sparse;
pub mod texts;

/// A fuzz target.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// Also the name of its seed directory and its `cargo fuzz` target.
    pub name: &'static str,
    /// Maximum useful input length, in bytes.
    pub max_len: usize,
    /// Accepts arbitrary bytes and panics if an invariant is violated.
    pub run: fn(&[u8]),
}

pub fn find(name: &str) -> Option<&'static Target> {
    TARGETS.iter().find(|target| target.name == name)
}

const fn target(name: &'static str, max_len: usize, run: fn(&[u8])) -> Target {
    Target { name, max_len, run }
}

pub static TARGETS: &[Target] = &[
    target("partitions", 40 << 10, disks::partitions),
    target("fat", 16 << 10, disks::fat),
    target("disk", 32 << 10, disks::disk),
    target("bmap", 16 << 10, disks::bmap),
    target("grub", 8 << 10, disks::grub),
    target("signed", 16 << 10, disks::signed),
    target("squashfs", 8 << 10, archives::squashfs),
    target("delta", 8 << 10, archives::delta),
    target("cpio", 8 << 10, archives::cpio),
    target("compressed", 8 << 10, archives::compressed),
    target("archive", 16 << 10, archives::archive),
    target("deb", 8 << 10, archives::deb),
    target("deb_data", 16 << 10, archives::deb_data),
    target("package", 4 << 10, archives::package),
    target("go_zip", 4 << 10, archives::go_zip),
    target("etcd_archive", 16 << 10, archives::etcd_archive),
    target("control", 4 << 10, debian::control),
    target("relations", 1 << 10, debian::relations),
    target("versions", 256, debian::versions),
    target("copyright", 4 << 10, debian::copyright),
    target("inrelease", 16 << 10, debian::inrelease),
    target("keyring", 8 << 10, debian::keyring),
    target("index", 8 << 10, debian::index),
    target("elf", 8 << 10, programs::elf),
    target("build_info", 4 << 10, programs::build_info),
    target("kernel_module", 8 << 10, programs::kernel_module),
    target("module_index", 6 << 10, programs::module_index),
    target("certificates", 8 << 10, keys::certificates),
    target("authority", 8 << 10, keys::authority),
    target("secret", 1 << 10, keys::secret),
    target("minisign", 1 << 10, keys::minisign),
    target("manifest", 8 << 10, documents::manifest),
    target("provenance", 8 << 10, documents::provenance),
    target("sbom", 8 << 10, documents::sbom),
    target("dsse", 4 << 10, documents::dsse),
    target("sums", 4 << 10, documents::sums),
    target("lock", 8 << 10, documents::lock),
    target("script", 2 << 10, scripts::script),
    target("recipe", 8 << 10, texts::recipe),
    target("unit", 2 << 10, texts::unit),
    target("go_sum", 4 << 10, texts::go_sum),
    target("locations", 512, texts::locations),
    target("names", 256, texts::names),
];

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::path::Path;

    #[test]
    fn every_target_has_a_cargo_fuzz_binary() {
        let names: BTreeSet<_> = TARGETS
            .iter()
            .map(|target| target.name.to_owned())
            .collect();
        let fuzz = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let files = fs_err::read_dir(fuzz.join("fuzz_targets"))
            .unwrap()
            .map(|file| file.unwrap().path())
            .map(|path| path.file_stem().unwrap().to_str().unwrap().to_owned());
        assert_eq!(files.collect::<BTreeSet<_>>(), names);
        let manifest = fs_err::read_to_string(fuzz.join("Cargo.toml")).unwrap();
        for name in names {
            let entry = format!("name = \"{name}\"\npath = \"fuzz_targets/{name}.rs\"\n");
            assert!(manifest.contains(&entry), "no [[bin]] for {name}");
        }
    }
}
