//! Checks the libraries and interpreters that ELF files need.

use super::finding::Finding;
use crate::elf::{self, DynamicSection};
use crate::ld_so;
use crate::resolve::resolve;
use imgbuild_base::{Arch, Kind, Tree, TreePath};
use rayon::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

/// The result of resolving an ELF file's dependencies.
struct LinkResult {
    interpreter: Option<String>,
    found: Vec<TreePath>,
    missing: Vec<String>,
}

/// Returns all missing libraries and interpreters.
pub(super) fn find_missing(tree: &Tree, arch: Arch) -> BTreeSet<Finding> {
    let files: Vec<_> = tree
        .iter()
        .filter_map(|(path, entry)| match &entry.kind {
            // Modules belong to the kernel; device trees and firmware are not programs.
            Kind::File(body) if !path.is_within("usr/lib/modules") => Some((path, body)),
            _ => None,
        })
        .collect();
    let standard = system_search_path(tree, arch);
    let linked: BTreeMap<&TreePath, LinkResult> = files
        .par_iter()
        .filter_map(|(path, body)| Some((*path, elf::parse_dynamic(body.bytes())?)))
        // Skip files for other architectures, such as emulator firmware and debugger samples.
        .filter(|(_, dynamic)| dynamic.machine == elf::machine_type(arch))
        .map(|(path, dynamic)| (path, resolve_dependencies(tree, &standard, path, dynamic)))
        .collect();
    let started = loaded_at_startup(&linked);
    let names: BTreeSet<&str> = linked.keys().map(|path| path.name()).collect();
    let mut findings = BTreeSet::new();
    for (path, linked) in &linked {
        let file = path.as_str().to_owned();
        if let Some(interpreter) = &linked.interpreter
            && resolve(tree, interpreter).is_none()
        {
            let (file, interpreter) = (file.clone(), interpreter.clone());
            findings.insert(Finding::Interpreter { file, interpreter });
        }
        for library in &linked.missing {
            let (file, library) = (file.clone(), library.clone());
            if started.contains(path) {
                findings.insert(Finding::Library { file, library });
            } else if !names.contains(&*library) {
                // A library that exists elsewhere is fine: the host program has often already loaded it
                // from a private directory.
                findings.insert(Finding::Plugin { file, library });
            }
        }
    }
    findings
}

/// Returns all programs and the libraries that they load at startup.
fn loaded_at_startup<'a>(linked: &'a BTreeMap<&'a TreePath, LinkResult>) -> BTreeSet<&'a TreePath> {
    let mut open: Vec<&TreePath> = linked
        .iter()
        .filter(|(_, linked)| linked.interpreter.is_some())
        .map(|(path, _)| *path)
        .collect();
    let mut started = BTreeSet::new();
    while let Some(path) = open.pop() {
        if let Some(linked) = linked.get(path)
            && started.insert(path)
        {
            open.extend(&linked.found);
        }
    }
    started
}

fn system_search_path(tree: &Tree, arch: Arch) -> Vec<String> {
    let standard = [
        format!("usr/lib/{}", arch.triplet()),
        "usr/lib".to_owned(),
        "usr/lib64".to_owned(),
    ];
    let configured = ld_so::configured_directories(tree);
    configured.into_iter().chain(standard).collect()
}

/// Resolves a file's dependencies as ld.so(8) does.
fn resolve_dependencies(
    tree: &Tree,
    standard: &[String],
    path: &TreePath,
    dynamic: DynamicSection,
) -> LinkResult {
    let origin = path.parent().map_or(String::new(), |dir| dir.absolute());
    let own = dynamic.search.iter().map(|dir| {
        dir.replace("${ORIGIN}", &origin)
            .replace("$ORIGIN", &origin)
    });
    // A program that loads a library from a private directory also searches that directory.
    let beside = dynamic.interpreter.is_none().then(|| origin.clone());
    let dirs: Vec<String> = own.chain(standard.iter().cloned()).chain(beside).collect();
    let mut linked = LinkResult {
        interpreter: dynamic.interpreter,
        found: Vec::new(),
        missing: Vec::new(),
    };
    for library in dynamic.needed {
        let mut places = dirs.iter();
        match places.find_map(|dir| resolve(tree, &format!("{dir}/{library}"))) {
            Some(place) => linked.found.push(place),
            None => linked.missing.push(library),
        }
    }
    linked
}
