use super::module::name_of;
use super::{KernelModule, ModuleError, canonical_name};
use crate::packages::Feature;
use crate::prune::{KeepRules, PruneOptions};
use crate::{Board, OverlayError, Overlays};
use imgbuild_base::{Kind, Tree, TreePath};
use imgbuild_recipe::values::ModuleName;
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// A module to include in an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedModule {
    pub name: String,
    pub stage: LoadStage,
    /// Whether the module may be missing from the kernel.
    pub optional: bool,
    pub origin: ModuleRequester,
}

/// The boot stage at which a module is loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadStage {
    /// Loaded by the initramfs on every machine.
    Early,
    /// Loaded by the initramfs on machines with matching hardware.
    Found,
    /// Loaded by the running system, for matching hardware or by name.
    Late,
    /// Loaded by name if a script of the initramfs needs it. The running system does not get it.
    Asked,
}

/// The reason a module is included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ModuleRequester {
    Board,
    /// Listed in the recipe's `kernel.modules`.
    Recipe,
    /// Needed by a package that the recipe requests.
    Packages,
    /// Included as a precaution, because the recipe's own additions may need it.
    Servers,
}

impl WantedModule {
    /// Creates an optional module to be loaded by the running system.
    fn optional(name: String, origin: ModuleRequester) -> Self {
        Self {
            name,
            stage: LoadStage::Late,
            optional: true,
            origin,
        }
    }

    pub fn from_recipe(name: &ModuleName) -> Self {
        Self {
            optional: false,
            ..Self::optional(canonical_name(name.as_str()), ModuleRequester::Recipe)
        }
    }

    /// Creates an optional module on behalf of a package.
    pub(super) fn from_package(name: String) -> Self {
        Self::optional(name, ModuleRequester::Packages)
    }
}

/// Reads the modules that a board and recipe need from `overlays/vm/modules.txt` or
/// `overlays/pi/modules.txt`.
///
/// # Errors
/// Returns an [`OverlayError`] if the list is missing or a line does not match
/// `early|found|late|asked NAME [?] [for FEATURE]`.
pub fn wanted_modules(
    overlays: &Overlays,
    board: Board,
    features: &BTreeSet<Feature>,
) -> Result<Vec<WantedModule>, OverlayError> {
    let file = match board {
        Board::Vm => "vm/modules.txt",
        Board::RaspberryPi => "pi/modules.txt",
    };
    let mut list = Vec::new();
    for (line, text) in overlays.list_lines(file)? {
        let mut words: Vec<&str> = text.split_whitespace().collect();
        let mut wished = true;
        if let [.., "for", feature] = words[..]
            && let Some(feature) = Feature::ALL.iter().find(|it| it.key() == feature)
        {
            wished = features.contains(feature);
            words.truncate(words.len() - 2);
        }
        let stage = match words.first() {
            Some(&"early") => Some(LoadStage::Early),
            Some(&"found") => Some(LoadStage::Found),
            Some(&"late") => Some(LoadStage::Late),
            Some(&"asked") => Some(LoadStage::Asked),
            _ => None,
        };
        let (stage, name, optional) = match (stage, &words[..]) {
            (Some(stage), [_, name]) => (stage, name, false),
            (Some(stage), [_, name, "?"]) => (stage, name, true),
            _ => {
                return Err(OverlayError::Line {
                    file: file.to_owned(),
                    line,
                    problem: format!(
                        "{text:?} is not `early NAME`, `found NAME`, `late NAME` or `asked NAME`, optionally followed \
                         by `?`, and by `for` with one of {}",
                        Feature::ALL.map(Feature::key).join(", ")
                    ),
                });
            }
        };
        if wished {
            list.push(WantedModule {
                name: canonical_name(name),
                stage,
                optional,
                origin: ModuleRequester::Board,
            });
        }
    }
    Ok(list)
}

/// Directories of the drivers that can lie between the kernel and its boot disk.
const DISK_DRIVERS: [&str; 12] = [
    "ata",
    "block",
    "message",
    "misc/cardreader",
    "mmc",
    "nvme/host",
    "pci",
    "pinctrl",
    "scsi",
    "ufs",
    "usb/host",
    "usb/storage",
];

/// Selects the disk drivers among `names` for the initramfs. Other modules must load later, when
/// their options in /etc/modprobe.d apply.
pub fn disk_drivers(tree: &Tree, version: &str, names: &[ModuleName]) -> Vec<WantedModule> {
    let shipped = ShippedModules::new(tree, version);
    let dirs = DISK_DRIVERS.map(|dir| format!("{}/kernel/drivers/{dir}", shipped.dir));
    names
        .iter()
        .map(|name| WantedModule {
            stage: LoadStage::Found,
            ..WantedModule::from_recipe(name)
        })
        .filter(|module| {
            let file = shipped.files.get(&module.name);
            file.is_some_and(|file| dirs.iter().any(|dir| file.is_within(dir)))
        })
        .collect()
}

/// Returns every module that a server might need, meaning all that `overlays/base/prune.txt` keeps.
///
/// # Errors
/// Returns an [`OverlayError`] if the list cannot be read.
pub fn server_modules(
    tree: &Tree,
    version: &str,
    overlays: &Overlays,
) -> Result<Vec<WantedModule>, OverlayError> {
    let keep = KeepRules::for_base(overlays, PruneOptions::default())?;
    let keep = keep.filter()?;
    let dir = format!("usr/lib/modules/{version}/kernel");
    Ok(tree
        .iter()
        .map(|(path, _)| path)
        .filter(|path| path.is_within(&dir) && keep.keeps(path))
        .filter_map(name_of)
        .map(|name| WantedModule::optional(name, ModuleRequester::Servers))
        .collect())
}

#[derive(Debug, thiserror::Error)]
pub enum SelectError {
    #[error(transparent)]
    Module(#[from] ModuleError),
    #[error(
        "Debian's kernel {version} has no module {}: `kernel.modules` can list only modules from the \
         kernel's package", names.join(", ")
    )]
    Unknown { version: String, names: Vec<String> },
    #[error(
        "kernel {version} has no module {}: mark it `?` in modules.txt, or check whether prune.txt \
         drops its directory", names.join(", ")
    )]
    Missing {
        version: String,
        /// Canonical names, each with the module that needs it, if any.
        names: Vec<String>,
    },
}

/// The selected modules, in dependency order.
#[derive(Clone, Debug, Default)]
pub struct Modules {
    /// All selected modules. Only those in the initramfs retain their ELF data.
    pub all: Vec<KernelModule>,
    /// Names of the modules that every machine loads immediately, in load order.
    pub early: Vec<String>,
    /// Names of the remaining initramfs modules, which are for optional hardware.
    pub found: Vec<String>,
    /// The modules of [`LoadStage::Asked`], with their dependencies.
    pub asked: Vec<KernelModule>,
}

impl Modules {
    /// Looks up a module by canonical name.
    pub fn get(&self, name: &str) -> Option<&KernelModule> {
        self.all.iter().find(|module| module.name == name)
    }
}

/// The modules shipped in a kernel package.
struct ShippedModules<'a> {
    tree: &'a Tree,
    dir: String,
    files: BTreeMap<String, &'a TreePath>,
    built_in: BTreeSet<String>,
}

/// Parsed modules, by canonical name.
type ParsedModules = BTreeMap<String, KernelModule>;

impl<'a> ShippedModules<'a> {
    fn new(tree: &'a Tree, version: &str) -> Self {
        let dir = format!("usr/lib/modules/{version}");
        let files = tree
            .iter()
            .filter(|(path, entry)| path.is_within(&dir) && matches!(entry.kind, Kind::File(_)))
            .filter_map(|(path, _)| Some((name_of(path)?, path)))
            .collect();
        let built_in = builtin_modules(tree, &dir);
        Self {
            tree,
            dir,
            files,
            built_in,
        }
    }

    fn contains(&self, name: &String) -> bool {
        self.files.contains_key(name) || self.built_in.contains(name)
    }

    /// Reads modules and their dependencies breadth-first, decompressing each level in parallel.
    /// Unless `whole` is set, the ELF data is discarded, since thousands of modules would dominate
    /// memory use.
    fn read_with_dependencies(
        &self,
        read: &mut ParsedModules,
        names: impl Iterator<Item = String>,
        whole: bool,
    ) -> Result<(), ModuleError> {
        let is_new = |read: &ParsedModules, name: &String| {
            self.files.contains_key(name) && !read.contains_key(name)
        };
        let mut wave: BTreeSet<String> = names.filter(|name| is_new(read, name)).collect();
        while !wave.is_empty() {
            let paths = wave.par_iter().filter_map(|name| self.files.get(name));
            let modules: Vec<KernelModule> = paths
                .map(|path| {
                    let file = path.as_str()[self.dir.len() + 1..].to_owned();
                    let empty = bytes::Bytes::new();
                    let bytes = self.tree.file(path.as_str()).unwrap_or(&empty);
                    let mut module = KernelModule::read(&file, bytes)?;
                    if !whole {
                        module.elf = bytes::Bytes::new();
                    }
                    Ok(module)
                })
                .collect::<Result<_, ModuleError>>()?;
            let mut next: BTreeSet<String> = BTreeSet::new();
            for module in modules {
                // Include soft dependencies if they exist.
                next.extend(module.depends().chain(soft_dependencies(&module)));
                read.insert(module.name.clone(), module);
            }
            next.retain(|name| is_new(read, name));
            wave = next;
        }
        Ok(())
    }

    /// Reads modules like [`Self::read_with_dependencies`], and with them all that they may use.
    fn read_with_companions(
        &self,
        read: &mut ParsedModules,
        names: impl Iterator<Item = String>,
    ) -> Result<(), ModuleError> {
        let mut seen = BTreeSet::new();
        let mut wave: BTreeSet<String> = names.collect();
        while !wave.is_empty() {
            self.read_with_dependencies(read, wave.iter().cloned(), false)?;
            let next: Vec<String> = wave
                .iter()
                .filter_map(|name| read.get(name))
                .flat_map(|module| module.depends().chain(list_companions(module)))
                .collect();
            seen.append(&mut wave);
            wave.extend(next.into_iter().filter(|name| !seen.contains(name)));
        }
        Ok(())
    }

    /// Returns the dependencies missing from the kernel, each with the module that needs it.
    fn missing_dependencies(&self, read: &ParsedModules) -> Vec<(String, String)> {
        read.values()
            .flat_map(|module| {
                let needs = module.depends();
                needs.map(|need| (need, module.name.clone()))
            })
            .filter(|(need, _)| !self.contains(need))
            .collect()
    }
}

/// Reads the wanted modules and their dependencies from `usr/lib/modules/VERSION` in `tree`.
/// Built-in modules count as present.
///
/// # Errors
/// [`SelectError`]: all that is missing at once.
pub fn select(tree: &Tree, version: &str, wanted: &[WantedModule]) -> Result<Modules, SelectError> {
    let shipped = ShippedModules::new(tree, version);
    let (asked, wanted): (Vec<_>, Vec<_>) =
        (wanted.iter()).partition(|want| want.stage == LoadStage::Asked);
    let mut asked_modules = ParsedModules::new();
    let asked = asked.into_iter().map(|want| want.name.clone());
    shipped.read_with_dependencies(&mut asked_modules, asked, true)?;
    let absent = |of: ModuleRequester| -> Vec<String> {
        let names: BTreeSet<String> = wanted
            .iter()
            .filter(|want| want.origin == of && !want.optional && !shipped.contains(&want.name))
            .map(|want| want.name.clone())
            .collect();
        names.into_iter().collect()
    };
    let unknown = absent(ModuleRequester::Recipe);
    if !unknown.is_empty() {
        return Err(SelectError::Unknown {
            version: version.to_owned(),
            names: unknown,
        });
    }

    let names = |chosen: fn(&WantedModule) -> bool| {
        wanted
            .iter()
            .filter(move |want| chosen(want))
            .map(|want| want.name.clone())
    };
    let mut read = ParsedModules::new();
    shipped.read_with_dependencies(&mut read, names(|want| want.stage != LoadStage::Late), true)?;
    shipped.read_with_dependencies(
        &mut read,
        names(|want| want.origin == ModuleRequester::Board),
        false,
    )?;
    let of_recipe = names(|want| {
        matches!(
            want.origin,
            ModuleRequester::Recipe | ModuleRequester::Packages
        )
    });
    shipped.read_with_companions(&mut read, of_recipe)?;
    let lacking = shipped
        .missing_dependencies(&read)
        .into_iter()
        .map(|(need, module)| format!("{need} (needed by {module})"));
    let missing: BTreeSet<String> = absent(ModuleRequester::Board)
        .into_iter()
        .chain(lacking)
        .collect();
    if !missing.is_empty() {
        return Err(SelectError::Missing {
            version: version.to_owned(),
            names: missing.into_iter().collect(),
        });
    }
    shipped.read_with_dependencies(
        &mut read,
        names(|want| want.origin == ModuleRequester::Servers),
        false,
    )?;
    // Drop modules that depend on one that was pruned as unnecessary for servers.
    let mut gone: BTreeSet<String> = shipped
        .missing_dependencies(&read)
        .into_iter()
        .map(|(_, module)| module)
        .collect();
    while !gone.is_empty() {
        read.retain(|name, _| !gone.contains(name));
        let left = read
            .values()
            .filter(|module| module.depends().any(|need| gone.contains(&need)));
        gone = left.map(|module| module.name.clone()).collect();
    }

    let mut order = LoadOrder::new(&read);
    for want in wanted.iter().filter(|want| want.stage == LoadStage::Early) {
        order.add_module(&want.name);
    }
    let early = order.names.clone();
    for want in wanted.iter().filter(|want| want.stage == LoadStage::Found) {
        order.add_module(&want.name);
    }
    let found = order.names[early.len()..].to_vec();
    for name in read.keys() {
        order.add_module(name);
    }
    let order = order.names;
    let all = order.iter().filter_map(|name| read.remove(name)).collect();
    let asked = asked_modules.into_values().collect();
    Ok(Modules {
        all,
        early,
        found,
        asked,
    })
}

/// A topological order of modules by hard and soft dependencies.
struct LoadOrder<'a> {
    modules: &'a ParsedModules,
    seen: BTreeSet<String>,
    names: Vec<String>,
}

impl<'a> LoadOrder<'a> {
    fn new(modules: &'a ParsedModules) -> Self {
        Self {
            modules,
            seen: BTreeSet::new(),
            names: Vec::new(),
        }
    }

    /// Adds a module after its dependencies. Cycles, which a valid kernel does not have, are broken
    /// at the first repeated module.
    fn add_module(&mut self, name: &str) {
        let Some(module) = self.modules.get(name) else {
            return;
        };
        if !self.seen.insert(name.to_owned()) {
            return;
        }
        for need in soft_dependencies(module).chain(module.depends()) {
            self.add_module(&need);
        }
        self.names.push(name.to_owned());
    }
}

/// Returns the modules to load before this one if they exist (`softdep=pre: a b post: c`).
pub(super) fn soft_dependencies(module: &KernelModule) -> impl Iterator<Item = String> {
    module.modinfo_values("softdep").flat_map(|text| {
        let pre = text.split("post:").next().unwrap_or("");
        let names = pre.split("pre:").nth(1).unwrap_or("");
        names
            .split_whitespace()
            .map(canonical_name)
            .collect::<Vec<_>>()
    })
}

/// Returns all soft and weak dependencies. Some, like the ciphers of cifs, are marked neither `pre:`
/// nor `post:`: modprobe ignores them, and the module requests them later.
fn list_companions(module: &KernelModule) -> impl Iterator<Item = String> {
    let lists = module
        .modinfo_values("softdep")
        .chain(module.modinfo_values("weakdep"));
    let words = lists.flat_map(str::split_whitespace);
    words
        .filter(|word| !word.ends_with(':'))
        .map(canonical_name)
}

/// Returns the canonical names listed in `modules.builtin`.
pub(crate) fn builtin_modules(tree: &Tree, dir: &str) -> BTreeSet<String> {
    let text = tree
        .file(&format!("{dir}/modules.builtin"))
        .map_or_default(|bytes| String::from_utf8_lossy(bytes).into_owned());
    text.lines()
        .filter_map(|line| name_of(&TreePath::new(line).ok()?))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn feature_modules_are_included_only_with_the_feature() {
        let overlays = Overlays::builtin();
        let names = |board, features: &[Feature]| -> Vec<String> {
            let features = features.iter().copied().collect();
            let wanted = wanted_modules(&overlays, board, &features).unwrap();
            wanted.into_iter().map(|module| module.name).collect()
        };
        for (board, feature, module) in [
            (Board::Vm, Feature::Firewall, "nft_ct"),
            (Board::RaspberryPi, Feature::Firewall, "nft_ct"),
            (Board::RaspberryPi, Feature::Wifi, "brcmfmac"),
        ] {
            let module = module.to_owned();
            assert!(names(board, &[feature]).contains(&module), "{board:?}");
            assert!(!names(board, &[]).contains(&module), "{board:?}");
        }
    }

    #[test]
    fn rejects_unknown_feature_in_module_list() {
        let mut overlays = Overlays::builtin();
        let mut own = Tree::new();
        own.put_file(
            TreePath::new("vm/modules.txt").unwrap(),
            imgbuild_base::Meta::root(0o644, imgbuild_base::Epoch::ZERO),
            "late x for nothing",
        );
        overlays.replace(own);
        let error = wanted_modules(&overlays, Board::Vm, &BTreeSet::new()).unwrap_err();
        assert!(
            error
                .to_string()
                .contains("ssh, static-pod, wifi, firewall, login"),
            "{error}"
        );
    }
}
