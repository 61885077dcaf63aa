use super::module::name_of;
use super::{KernelModule, ModuleError, canonical};
use crate::packages::Feature;
use crate::prune::{Keep, PruneOptions};
use crate::{Board, OverlayError, Overlays};
use imgbuild_base::{Kind, Tree, TreePath};
use imgbuild_recipe::values::ModuleName;
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// A module that an image is to hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WantedModule {
    pub name: String,
    /// When it is loaded.
    pub stage: LoadStage,
    /// Whether a kernel may lack it.
    pub optional: bool,
    pub origin: ModuleRequester,
}

/// When a module is loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoadStage {
    /// By the initramfs, on every machine.
    Early,
    /// By the initramfs, on machines with its hardware.
    Found,
    /// By the running system, for its hardware or by name.
    Late,
}

/// What asks for a module.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ModuleRequester {
    Board,
    /// `kernel.modules` of the recipe.
    Recipe,
    /// A package that the recipe names.
    Packages,
    /// Nothing yet: the recipe brings things of its own, which may need it.
    Servers,
}

impl WantedModule {
    /// One for the running system that a kernel may lack.
    fn spare(name: String, origin: ModuleRequester) -> Self {
        Self {
            name,
            stage: LoadStage::Late,
            optional: true,
            origin,
        }
    }

    #[must_use]
    pub fn of_recipe(name: &ModuleName) -> Self {
        Self {
            optional: false,
            ..Self::spare(canonical(name.as_str()), ModuleRequester::Recipe)
        }
    }

    /// One that a package needs.
    pub(super) fn of_package(name: String) -> Self {
        Self::spare(name, ModuleRequester::Packages)
    }
}

/// The modules that a board and a recipe need: `overlays/vm/modules.txt` or
/// `overlays/pi/modules.txt`.
///
/// # Errors
/// [`OverlayError`] when the list is missing or a line is not `early|found|late NAME [?] [for
/// FEATURE]`.
pub fn wanted(
    overlays: &Overlays,
    board: Board,
    features: &BTreeSet<Feature>,
) -> Result<Vec<WantedModule>, OverlayError> {
    let file = match board {
        Board::Vm => "vm/modules.txt",
        Board::RaspberryPi => "pi/modules.txt",
    };
    let mut list = Vec::new();
    for (line, text) in overlays.list(file)? {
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
                        "{text:?} is not `early NAME`, `found NAME`, `late NAME` or such with `?`, \
                         and `for` one of {}",
                        Feature::ALL.map(Feature::key).join(", ")
                    ),
                });
            }
        };
        if wished {
            list.push(WantedModule {
                name: canonical(name),
                stage,
                optional,
                origin: ModuleRequester::Board,
            });
        }
    }
    Ok(list)
}

/// All modules of a kernel that a server can need: what `overlays/base/prune.txt` leaves.
///
/// # Errors
/// [`OverlayError`] when the list cannot be read.
pub fn of_servers(
    tree: &Tree,
    version: &str,
    overlays: &Overlays,
) -> Result<Vec<WantedModule>, OverlayError> {
    let keep = Keep::of_base(overlays, PruneOptions::default())?;
    let keep = keep.judge()?;
    let dir = format!("usr/lib/modules/{version}/kernel");
    let modules = tree.iter().map(|(path, _)| path);
    let modules = modules.filter(|path| path.is_within(&dir) && keep.stays(path));
    let names = modules.filter_map(name_of);
    Ok(names
        .map(|name| WantedModule::spare(name, ModuleRequester::Servers))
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
        "kernel {version} has no module {}: mark it `?` in modules.txt, or see whether \
         prune.txt drops its directory", names.join(", ")
    )]
    Missing {
        version: String,
        /// Canonical names, each with what asks for it.
        names: Vec<String>,
    },
}

/// Modules in an order in which each comes after those it depends on.
#[derive(Clone, Debug, Default)]
pub struct Modules {
    /// All of them. Only those of the initramfs have their ELF files.
    pub all: Vec<KernelModule>,
    /// Names of those that every machine loads at once, in the order in which to load them.
    pub early: Vec<String>,
    /// Names of further ones in the initramfs, for hardware that a machine may have.
    pub found: Vec<String>,
}

impl Modules {
    /// The module with that canonical name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&KernelModule> {
        self.all.iter().find(|module| module.name == name)
    }
}

/// The modules that a kernel's package has.
struct Shipped<'a> {
    tree: &'a Tree,
    dir: String,
    files: BTreeMap<String, &'a TreePath>,
    built_in: BTreeSet<String>,
}

/// Modules that were read, by canonical name.
type Read = BTreeMap<String, KernelModule>;

impl<'a> Shipped<'a> {
    fn new(tree: &'a Tree, version: &str) -> Self {
        let dir = format!("usr/lib/modules/{version}");
        let files = tree
            .iter()
            .filter(|(path, entry)| path.is_within(&dir) && matches!(entry.kind, Kind::File(_)))
            .filter_map(|(path, _)| Some((name_of(path)?, path)))
            .collect();
        let built_in = built_in(tree, &dir);
        Self {
            tree,
            dir,
            files,
            built_in,
        }
    }

    fn has(&self, name: &String) -> bool {
        self.files.contains_key(name) || self.built_in.contains(name)
    }

    /// Reads modules and all they depend on, wave by wave, so that the modules of a wave are
    /// decompressed side by side. Without `whole` the ELF files are forgotten: thousands of modules
    /// take more memory than all else.
    fn read(
        &self,
        read: &mut Read,
        names: impl Iterator<Item = String>,
        whole: bool,
    ) -> Result<(), ModuleError> {
        let is_new =
            |read: &Read, name: &String| self.files.contains_key(name) && !read.contains_key(name);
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
                // Soft dependencies too, where they exist.
                next.extend(module.depends().chain(soft_dependencies(&module)));
                read.insert(module.name.clone(), module);
            }
            next.retain(|name| is_new(read, name));
            wave = next;
        }
        Ok(())
    }

    /// Dependencies that the kernel lacks, each with the module that needs it.
    fn lacking(&self, read: &Read) -> Vec<(String, String)> {
        let needs = read.values().flat_map(|module| {
            let needs = module.depends();
            needs.map(|need| (need, module.name.clone()))
        });
        needs.filter(|(need, _)| !self.has(need)).collect()
    }
}

/// Reads the wanted modules and all they depend on from `usr/lib/modules/VERSION` of `tree`.
/// What is built into the kernel counts as there.
///
/// # Errors
/// [`SelectError`]: all that is missing at once.
pub fn select(tree: &Tree, version: &str, wanted: &[WantedModule]) -> Result<Modules, SelectError> {
    let shipped = Shipped::new(tree, version);
    let absent = |of: ModuleRequester| -> Vec<String> {
        let absent = wanted
            .iter()
            .filter(|want| want.origin == of && !want.optional && !shipped.has(&want.name));
        let names: BTreeSet<String> = absent.map(|want| want.name.clone()).collect();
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
        let chosen = wanted.iter().filter(move |want| chosen(want));
        chosen.map(|want| want.name.clone())
    };
    let mut read = Read::new();
    shipped.read(&mut read, names(|want| want.stage != LoadStage::Late), true)?;
    shipped.read(
        &mut read,
        names(|want| want.origin != ModuleRequester::Servers),
        false,
    )?;
    let lacking = shipped.lacking(&read).into_iter();
    let lacking = lacking.map(|(need, module)| format!("{need} (needed by {module})"));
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
    shipped.read(
        &mut read,
        names(|want| want.origin == ModuleRequester::Servers),
        false,
    )?;
    // What needs a module of a kind that no server has is of that kind, too.
    let lacking = shipped.lacking(&read).into_iter();
    let mut gone: BTreeSet<String> = lacking.map(|(_, module)| module).collect();
    while !gone.is_empty() {
        read.retain(|name, _| !gone.contains(name));
        let left = read.values();
        let left = left.filter(|module| module.depends().any(|need| gone.contains(&need)));
        gone = left.map(|module| module.name.clone()).collect();
    }

    let mut order = LoadOrder::new(&read);
    for want in wanted.iter().filter(|want| want.stage == LoadStage::Early) {
        order.add(&want.name);
    }
    let early = order.names.clone();
    for want in wanted.iter().filter(|want| want.stage == LoadStage::Found) {
        order.add(&want.name);
    }
    let found = order.names[early.len()..].to_vec();
    for name in read.keys() {
        order.add(name);
    }
    let order = order.names;
    let all = order.iter().filter_map(|name| read.remove(name)).collect();
    Ok(Modules { all, early, found })
}

/// Modules, each after its dependencies, hard and soft.
struct LoadOrder<'a> {
    modules: &'a Read,
    seen: BTreeSet<String>,
    names: Vec<String>,
}

impl<'a> LoadOrder<'a> {
    fn new(modules: &'a Read) -> Self {
        Self {
            modules,
            seen: BTreeSet::new(),
            names: Vec::new(),
        }
    }

    /// Cycles (there are none in a kernel that builds) end where they close.
    fn add(&mut self, name: &str) {
        let Some(module) = self.modules.get(name) else {
            return;
        };
        if !self.seen.insert(name.to_owned()) {
            return;
        }
        for need in soft_dependencies(module).chain(module.depends()) {
            self.add(&need);
        }
        self.names.push(name.to_owned());
    }
}

/// Modules to be loaded before this one where they exist (`softdep=pre: a b post: c`).
pub(super) fn soft_dependencies(module: &KernelModule) -> impl Iterator<Item = String> {
    module.values("softdep").flat_map(|text| {
        let pre = text.split("post:").next().unwrap_or("");
        let names = pre.split("pre:").nth(1).unwrap_or("");
        names.split_whitespace().map(canonical).collect::<Vec<_>>()
    })
}

/// Canonical names of what `modules.builtin` lists.
pub(super) fn built_in(tree: &Tree, dir: &str) -> BTreeSet<String> {
    let text = tree
        .file(&format!("{dir}/modules.builtin"))
        .map(|bytes| String::from_utf8_lossy(bytes).into_owned())
        .unwrap_or_default();
    text.lines()
        .filter_map(|line| name_of(&TreePath::new(line).ok()?))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_of_a_feature_come_with_it() {
        let overlays = Overlays::builtin();
        let names = |board, features: &[Feature]| -> Vec<String> {
            let features = features.iter().copied().collect();
            let wanted = wanted(&overlays, board, &features).unwrap();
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
    fn a_feature_that_does_not_exist_is_no_line() {
        let mut overlays = Overlays::builtin();
        let mut own = Tree::new();
        own.put_file(
            TreePath::new("vm/modules.txt").unwrap(),
            imgbuild_base::Meta::root(0o644, imgbuild_base::Epoch::ZERO),
            "late x for nothing",
        );
        overlays.replace(own);
        let error = wanted(&overlays, Board::Vm, &BTreeSet::new()).unwrap_err();
        assert!(
            error
                .to_string()
                .contains("ssh, static-pod, wifi, firewall, login"),
            "{error}"
        );
    }
}
