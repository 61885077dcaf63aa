//! Lists the drivers of a locked kernel, using its packages and depmod.

use crate::support::fixtures::inputs::{object, packages};
use crate::support::{must, shared_store};
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Unpacks the packages $2... into $1, indexes the modules, and extracts the strings from the
/// kernel image.
///
/// Graphics, sound, camera, radio, file system and protocol modules are skipped because they take
/// most of depmod's time. If one of them were a supplier of another device, the test would report
/// that supplier as having no driver.
const UNPACK: &str = r#"
    cd "$1"
    shift
    for package; do
        dpkg-deb --fsys-tarfile "$package" | tar -x --exclude='*.dtb' --exclude=kernel/{sound,fs,net} \
            --exclude=kernel/drivers/{gpu,media,bluetooth,net/wireless,staging,infiniband,scsi,iio,comedi}
    done
    version=$(ls usr/lib/modules)
    depmod -b usr "$version"
    mv "usr/lib/modules/$version" modules
    image=modules/vmlinuz
    [ -e $image ] || image=boot/vmlinuz-$version
    case $version in
        *armmp)
            # A zImage: the last xz stream follows the code that decompresses it.
            at=$(LC_ALL=C grep -abo $'\xfd7zXZ' "$image" | tail -n 1)
            tail -c +$((${at%%:*} + 1)) "$image" | xz -dc --single-stream
            ;;
        *) cat "$image" ;;
    esac | strings | LC_ALL=C grep -xE '[a-z][-A-Za-z0-9,._]+' >strings
"#;

pub(super) struct Kernel {
    dir: PathBuf,
    /// Module names by alias.
    aliases: BTreeMap<String, BTreeSet<String>>,
    /// Each module's file path and its lazily loaded strings.
    files: BTreeMap<String, (String, OnceCell<BTreeSet<String>>)>,
    strings: BTreeSet<String>,
}

/// Converts a path to a module name: `kernel/drivers/usb/phy/phy-generic.ko.xz` becomes
/// `phy_generic`.
pub(super) fn module_name(path: &str) -> Option<String> {
    let (name, _) = path.rsplit('/').next()?.split_once(".ko")?;
    Some(name.replace('-', "_"))
}

impl Kernel {
    /// Loads the kernel pinned by a lock file. Its packages must be in the shared store, and are
    /// unpacked next to it on first use.
    pub(super) fn of_lock(lock: &Path) -> Self {
        let mut packages = packages(lock);
        packages.retain(|package| package.name.starts_with("linux-"));
        let kernels = shared_store().with_file_name("kernels");
        let dir = kernels.join(&packages[0].sha256);
        if !dir.exists() {
            fs_err::create_dir_all(&kernels).unwrap();
            let new = tempfile::tempdir_in(&kernels).unwrap();
            let files = packages
                .iter()
                .map(|package| object(&shared_store(), &package.sha256));
            let mut unpack = Command::new("bash");
            must(
                unpack
                    .args(["-euc", UNPACK, "bash"])
                    .arg(new.path())
                    .args(files),
            );
            fs_err::rename(new.path(), &dir).unwrap();
        }
        let read = |file: &str| fs_err::read_to_string(dir.join(file)).unwrap();
        let mut aliases: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for line in read("modules/modules.alias").lines() {
            if let Some((alias, module)) = line
                .strip_prefix("alias ")
                .and_then(|rest| rest.rsplit_once(' '))
            {
                aliases
                    .entry(alias.to_owned())
                    .or_default()
                    .insert(module.to_owned());
            }
        }
        let files = read("modules/modules.dep")
            .lines()
            .filter_map(|line| line.split_once(':'))
            .map(|(file, _)| {
                (
                    module_name(file).unwrap(),
                    (file.to_owned(), OnceCell::new()),
                )
            })
            .collect();
        let strings: BTreeSet<String> = read("strings").lines().map(str::to_owned).collect();
        assert!(aliases.len() > 1000 && strings.contains("simple-bus"));
        Self {
            dir,
            aliases,
            files,
            strings,
        }
    }

    pub(super) fn modules_with_alias(&self, alias: &str) -> BTreeSet<String> {
        self.aliases.get(alias).cloned().unwrap_or_default()
    }

    /// Returns the modules for a `compatible` string. For USB and PCI devices, the string contains
    /// the IDs that drivers match on.
    pub(super) fn modules_for(&self, compatible: &str) -> BTreeSet<String> {
        let mut modules = self.modules_with_alias(&format!("of:N*T*C{compatible}"));
        let ids = |bus| {
            let (vendor, product) = compatible.strip_prefix(bus)?.split_once(',')?;
            let number = |text| u16::from_str_radix(text, 16).ok();
            Some((number(vendor)?, number(product)?))
        };
        let usb = ids("usb").map(|(vendor, product)| format!("usb:v{vendor:04X}p{product:04X}"));
        let pci = ids("pci").map(|(vendor, product)| format!("pci:v{vendor:08X}d{product:08X}"));
        if let Some(start) = usb.or(pci) {
            let matching = self
                .aliases
                .iter()
                .filter(|(alias, _)| alias.starts_with(&start));
            modules.extend(matching.flat_map(|(_, modules)| modules.clone()));
        }
        modules
    }

    /// Whether the kernel image contains this string, which is true for every `compatible` of a
    /// built-in driver.
    pub(super) fn contains(&self, text: &str) -> bool {
        self.strings.contains(text)
    }

    /// Returns the strings in a module, which include the names of the functions it calls.
    pub(super) fn strings_of(&self, module: &str) -> &BTreeSet<String> {
        let (file, strings) = &self.files[module];
        strings.get_or_init(|| {
            let mut strings = Command::new("sh");
            strings
                .args(["-c", "xz -dcf \"$1\" | strings", "sh"])
                .arg(file);
            let text = must(strings.current_dir(self.dir.join("modules")));
            text.lines().map(str::to_owned).collect()
        })
    }

    /// Returns the modules for platform devices that the Pi's built-in drivers register by name. A
    /// string in the kernel image cannot be traced to a driver, so only Pi-specific device names
    /// are considered.
    pub(super) fn modules_for_built_in_drivers(&self) -> BTreeSet<String> {
        let is_of_pi = |name: &&String| {
            ["bcm2835-", "raspberrypi-"]
                .iter()
                .any(|start| name.starts_with(start))
        };
        self.strings
            .iter()
            .filter(is_of_pi)
            .flat_map(|name| self.modules_with_alias(&format!("platform:{name}")))
            .collect()
    }
}
