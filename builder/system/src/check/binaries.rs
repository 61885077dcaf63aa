//! Checks the ELF files that a recipe brings: their architecture, interpreter and libraries.
//!
//! The checks need only a summary of each file and an outline of the system, so that they can run
//! in every build without reading any layer.

use super::finding::Finding;
use crate::elf;
use crate::resolve::resolve;
use imgbuild_base::{Arch, Kind, Tree, TreePath, Untrusted};
use object::elf::{EM_386, EM_AARCH64, EM_ARM, EM_X86_64, ET_DYN, ET_EXEC, FileType, Machine};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Packages may still use /bin and /sbin.
const PROGRAM_DIRS: [&str; 6] = [
    "bin",
    "sbin",
    "usr/bin",
    "usr/sbin",
    "usr/local/bin",
    "usr/local/sbin",
];

/// The requirements of an ELF program or shared library.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Binary {
    machine: u16,
    is_program: bool,
    interpreter: Option<String>,
    needed: Vec<String>,
    search: Vec<String>,
}

/// The ELF programs and shared libraries of a tree.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binaries(BTreeMap<TreePath, Binary>);

/// A reason why an ELF file would not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BinaryProblem {
    pub path: TreePath,
    pub problem: String,
    pub instead: String,
    /// Whether the file may be unused, or may work in a way that cannot be checked.
    pub is_warning: bool,
    /// The missing file, if a package could provide it.
    pub missing: Option<Finding>,
}

fn is_on_path(path: &TreePath) -> bool {
    path.parent()
        .is_some_and(|dir| PROGRAM_DIRS.contains(&dir.as_str()))
}

fn parse_binary(path: &TreePath, mode: u16, bytes: &[u8]) -> Option<Binary> {
    let header = bytes.strip_prefix(b"\x7fELF")?.first_chunk::<16>()?;
    let number = |at: usize| match header[1] {
        2 => u16::from_be_bytes([header[at], header[at + 1]]),
        _ => u16::from_le_bytes([header[at], header[at + 1]]),
    };
    let is_library = path.name().ends_with(".so") || path.name().contains(".so.");
    let is_runnable = mode & 0o111 != 0 || is_on_path(path);
    // Anything else is data: firmware, object files, or programs that the node only serves.
    if ![ET_EXEC, ET_DYN].contains(&FileType(number(12)))
        || !(is_library || is_runnable)
        || path.is_within("usr/lib/firmware")
    {
        return None;
    }
    let dynamic = elf::parse_dynamic(bytes).unwrap_or_default();
    // Plugins such as Node's `.node` files need libraries, but no interpreter.
    let is_plugin = dynamic.interpreter.is_none() && !dynamic.needed.is_empty();
    Some(Binary {
        machine: number(14),
        is_program: !is_library && !is_plugin,
        interpreter: dynamic.interpreter,
        needed: dynamic.needed,
        search: dynamic.search,
    })
}

fn machine_name(machine: u16) -> String {
    match Machine(machine) {
        EM_X86_64 => "amd64".to_owned(),
        EM_AARCH64 => "arm64".to_owned(),
        EM_ARM => "32-bit ARM".to_owned(),
        EM_386 => "32-bit x86".to_owned(),
        _ => format!("ELF machine {machine}"),
    }
}

impl Binaries {
    pub fn of(tree: &Tree) -> Self {
        let found = tree.iter().filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => Some((
                path.clone(),
                parse_binary(path, entry.meta.mode, body.bytes())?,
            )),
            _ => None,
        });
        Self(found.collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the files that were built for a different architecture.
    pub fn find_wrong_arch(&self, arch: Arch) -> Vec<BinaryProblem> {
        let machine = elf::machine_type(arch);
        let native = || self.0.iter().filter(|(_, one)| one.machine == machine);
        let names: BTreeSet<&str> = native().map(|(path, _)| path.name()).collect();
        let dirs: BTreeSet<_> = native().map(|(path, _)| path.parent()).collect();
        let library_dirs = library_dirs(arch);
        let mut problems = Vec::new();
        for (path, binary) in self.0.iter().filter(|(_, one)| one.machine != machine) {
            let is_installed = is_on_path(path)
                || path.parent().is_some_and(|dir| {
                    dir.as_str() == "usr/local/lib" || library_dirs.contains(&dir.absolute())
                });
            // Some makers ship one copy for each architecture.
            if !is_installed && names.contains(path.name()) {
                continue;
            }
            let is_optional = !binary.is_program || dirs.contains(&path.parent());
            // Most 64-bit processors also run static programs of their 32-bit predecessors.
            let may_run = binary.is_program
                && binary.interpreter.is_none()
                && [(EM_386, Arch::Amd64), (EM_ARM, Arch::Arm64)]
                    .contains(&(Machine(binary.machine), arch));
            problems.push(BinaryProblem {
                path: path.clone(),
                problem: format!(
                    "{} is built for {}, but the image is for {arch}",
                    path.absolute(),
                    machine_name(binary.machine)
                ),
                instead: format!(
                    "use a build for {arch}; if the node never runs this file, set `mode = \"0644\"` \
                     and keep it out of the bin and lib directories"
                ),
                is_warning: may_run || (is_optional && !is_installed),
                missing: None,
            });
        }
        problems
    }

    /// Returns all problems of these files in the system `whole`, of which `base` is the part from
    /// packages. Both may be outlines.
    pub fn check(&self, whole: &Tree, base: &Tree, arch: Arch) -> Vec<BinaryProblem> {
        let mut problems = self.find_wrong_arch(arch);
        let native = || {
            self.0
                .iter()
                .filter(|(_, one)| one.machine == elf::machine_type(arch))
        };
        let mut open: Vec<_> = native().map(|file| (file, file.1.is_program)).collect();
        // Programs are taken first, so that their libraries count as needed at startup.
        open.sort_by_key(|(_, is_started)| *is_started);
        let (packaged, brought) = (index_libraries(base), index_libraries(whole));
        let mut seen = BTreeSet::new();
        while let Some(((path, binary), is_started)) = open.pop() {
            if !seen.insert(path) {
                continue;
            }
            if let Some(interpreter) = binary.interpreter.as_ref().filter(|_| binary.is_program)
                && resolve(whole, interpreter).is_none()
            {
                problems.push(missing_interpreter_problem(path, interpreter));
                continue;
            }
            for library in &binary.needed {
                if let Some(found) = binary.find_library(path, library, whole, arch) {
                    open.extend(self.0.get_key_value(&found).map(|file| (file, is_started)));
                } else if !packaged.contains_key(library.as_str()) {
                    let elsewhere = brought.get(library.as_str()).copied();
                    // A program that loads a library has often loaded its neighbours already.
                    if binary.is_program || elsewhere.is_none() {
                        problems.push(missing_library_problem(
                            path, library, elsewhere, is_started, arch,
                        ));
                    }
                }
            }
        }
        problems
    }
}

impl Binary {
    /// Searches where ld.so(8) does without its cache, which lists only the packages' libraries.
    fn find_library(
        &self,
        path: &TreePath,
        library: &str,
        tree: &Tree,
        arch: Arch,
    ) -> Option<TreePath> {
        let origin = path.parent().map_or(String::new(), |dir| dir.absolute());
        let expand = |text: &str| {
            text.replace("${ORIGIN}", &origin)
                .replace("$ORIGIN", &origin)
        };
        if library.contains('/') {
            return resolve(tree, &expand(library));
        }
        self.search
            .iter()
            .map(|dir| expand(dir))
            .chain(library_dirs(arch))
            .find_map(|dir| resolve(tree, &format!("{dir}/{library}")))
    }
}

fn library_dirs(arch: Arch) -> [String; 2] {
    [
        format!("/usr/lib/{}", arch.triplet()),
        "/usr/lib".to_owned(),
    ]
}

/// Returns the shared libraries in any directory, by file name.
fn index_libraries(tree: &Tree) -> BTreeMap<&str, &TreePath> {
    tree.iter()
        .map(|(path, _)| (path.name(), path))
        .filter(|(name, _)| name.contains(".so"))
        .collect()
}

fn missing_interpreter_problem(path: &TreePath, interpreter: &str) -> BinaryProblem {
    let instead = if interpreter.contains("ld-musl") {
        "use a static build or one for glibc, or add \"musl\" to `image.packages`"
    } else {
        "use a static build, or one for Debian or another system with glibc"
    };
    BinaryProblem {
        path: path.clone(),
        problem: format!(
            "{} needs the interpreter {}, which is missing from the image",
            path.absolute(),
            Untrusted(interpreter)
        ),
        instead: instead.to_owned(),
        is_warning: false,
        missing: None,
    }
}

fn missing_library_problem(
    path: &TreePath,
    library: &str,
    elsewhere: Option<&TreePath>,
    is_started: bool,
    arch: Arch,
) -> BinaryProblem {
    let needs = format!("{} needs {}", path.absolute(), Untrusted(library));
    match elsewhere {
        Some(found) => BinaryProblem {
            path: path.clone(),
            problem: format!(
                "{needs}, but does not search for it at {}",
                found.absolute()
            ),
            instead: format!(
                "put the library into /usr/lib/{}, or set LD_LIBRARY_PATH for the program",
                arch.triplet()
            ),
            is_warning: true,
            missing: None,
        },
        None => BinaryProblem {
            path: path.clone(),
            problem: format!("{needs}, which is missing from the image"),
            instead: "add the package that provides it to `image.packages`, or use a static build"
                .to_owned(),
            is_warning: !is_started,
            missing: Some(Finding::Library {
                file: path.to_string(),
                library: library.to_owned(),
            }),
        },
    }
}
