//! Checks the manifest, provenance and SBOM against the files, the lock and each other.

use super::files::ReleaseFiles;
use super::problems::ProblemList;
use crate::release::{MANIFEST, PROVENANCE, materials};
use imgbuild_attest::provenance::Statement;
use imgbuild_attest::sbom::{Bom, identity};
use imgbuild_attest::{Envelope, FileRecord, Manifest, Material, PublicKey, ReleasePath};
use imgbuild_base::{Arch, Digest};
use imgbuild_engine::lock::Lock;
use imgbuild_formats::boot_partition::is_node_layer;
use std::collections::{BTreeMap, BTreeSet};

/// Checks the documents and returns the manifest, if it is readable.
pub(super) fn check(
    files: &ReleaseFiles,
    key: Option<&PublicKey>,
    problems: &mut ProblemList,
) -> Option<Manifest> {
    let manifest = read_manifest(files, problems)?;
    let lock = read_lock(files, &manifest, problems);
    let materials = lock.as_ref().map(materials::lock_materials);
    check_provenance(files, &manifest, materials.as_deref(), key, problems);
    if let Some(by_arch) = lock.and_then(|lock| split_materials(files, &manifest, &lock, problems))
    {
        check_sboms(files, &manifest, &by_arch, problems);
    }
    check_layers(&manifest, problems);
    Some(manifest)
}

fn release_path(name: &str) -> Option<ReleasePath> {
    name.parse().ok()
}

fn read_manifest(files: &ReleaseFiles, problems: &mut ProblemList) -> Option<Manifest> {
    let path = release_path(MANIFEST)?;
    if files.sums().get(&path).is_none() {
        problems.add(format!("{path} is not in SHA256SUMS"));
    }
    // Missing or modified files have already been reported.
    let manifest = match Manifest::read(&files.read(&path)?) {
        Ok(manifest) => manifest,
        Err(error) => {
            problems.add(format!("{path}: {error}"));
            return None;
        }
    };
    let described: BTreeMap<&ReleasePath, &FileRecord> =
        manifest.files().map(|file| (&file.path, file)).collect();
    for (path, file) in &described {
        match files.sums().get(path) {
            None => problems.add(format!("{path} is in {MANIFEST}, but not in SHA256SUMS")),
            Some(sum) if sum != file.sha256 => {
                problems.add(format!("{path} does not match its digest in {MANIFEST}"));
            }
            Some(_) => {
                let found = files
                    .local_path(path)
                    .and_then(|file| fs_err::metadata(file).ok());
                if found.is_some_and(|found| found.len() != file.size) {
                    problems.add(format!("{path} does not match its size in {MANIFEST}"));
                }
            }
        }
    }
    for (path, _) in files.sums().iter() {
        if !described.contains_key(path) && ![MANIFEST, PROVENANCE].contains(&path.as_str()) {
            problems.add(format!("{path} is in SHA256SUMS, but not in {MANIFEST}"));
        }
    }
    Some(manifest)
}

fn read_lock(
    files: &ReleaseFiles,
    manifest: &Manifest,
    problems: &mut ProblemList,
) -> Option<Lock> {
    let path = &manifest.lock.path;
    let text = files.read(path)?;
    match Lock::parse(&String::from_utf8_lossy(&text), path.as_str(), "") {
        Ok(lock) => Some(lock),
        Err(error) => {
            problems.add(format!("{path}: {error}"));
            None
        }
    }
}

/// Returns the materials of each architecture. If there are several, only the recipe tells which
/// of them gets a download or a program.
fn split_materials(
    files: &ReleaseFiles,
    manifest: &Manifest,
    lock: &Lock,
    problems: &mut ProblemList,
) -> Option<BTreeMap<Arch, Vec<Material>>> {
    let archs: BTreeSet<Arch> = lock.machines().map(|(machine, _)| machine.arch).collect();
    if archs.len() == 1 {
        return Some(
            archs
                .into_iter()
                .map(|arch| (arch, materials::lock_materials(lock)))
                .collect(),
        );
    }
    let path = &manifest.recipe.path;
    let recipe = imgbuild_recipe::load(&String::from_utf8_lossy(&files.read(path)?), path.as_str())
        .inspect_err(|error| problems.add(format!("{path}: {error}")))
        .ok()?;
    Some(
        archs
            .into_iter()
            .map(|arch| (arch, materials::arch_materials(lock, &recipe, arch)))
            .collect(),
    )
}

fn check_provenance(
    files: &ReleaseFiles,
    manifest: &Manifest,
    materials: Option<&[Material]>,
    key: Option<&PublicKey>,
    problems: &mut ProblemList,
) -> Option<()> {
    let path = release_path(PROVENANCE)?;
    if files.sums().get(&path).is_none() {
        problems.add(format!("{path} is not in SHA256SUMS"));
    }
    let envelope = files.read(&path)?;
    let statement = Envelope::open(&envelope, key)
        .map_err(|error| error.to_string())
        .and_then(|text| Statement::read(&text).map_err(|error| error.to_string()));
    let statement = match statement {
        Ok(statement) => statement,
        Err(error) => {
            problems.add(format!("{path}: {error}"));
            return None;
        }
    };
    let mut subjects: BTreeMap<String, Digest> = BTreeMap::new();
    for (name, digest) in statement.subjects() {
        match digest {
            Some(digest) => {
                subjects.insert(name.to_string(), digest);
            }
            None => problems.add(format!("{path}: {name} has no SHA-256")),
        }
    }
    let files = files
        .sums()
        .iter()
        .filter(|(file, _)| **file != path)
        .map(|(file, digest)| (file.to_string(), digest));
    compare_digests(
        path.as_str(),
        "the file",
        &files.collect(),
        &subjects,
        problems,
    );
    if let Some(materials) = materials {
        let mut expected: BTreeMap<String, Digest> = materials
            .iter()
            .filter(|one| one.kind.is_fetched())
            .map(|one| (one.purl.clone(), one.digest))
            .collect();
        for file in [&manifest.recipe, &manifest.lock] {
            expected.insert(file.path.to_string(), file.sha256);
        }
        let stated = statement
            .dependencies()
            .into_iter()
            .filter_map(|(uri, digest)| Some((uri.to_owned(), digest?)));
        compare_digests(
            path.as_str(),
            "the input",
            &expected,
            &stated.collect(),
            problems,
        );
    }
    let secrets = manifest.images.iter().any(|image| image.secret);
    let packing = manifest.images.first().map(|image| image.packing);
    let agree = statement.name() == manifest.name
        && statement.epoch() == manifest.epoch
        && statement.is_by(&manifest.builder)
        && statement.release_options().0 == secrets
        && packing.is_none_or(|packing| packing == statement.release_options().1);
    if !agree {
        problems.add(format!(
            "{path} and {MANIFEST} disagree on the release's name, time, builder or options"
        ));
    }
    Some(())
}

fn check_sboms(
    files: &ReleaseFiles,
    manifest: &Manifest,
    by_arch: &BTreeMap<Arch, Vec<Material>>,
    problems: &mut ProblemList,
) {
    for arch in BTreeSet::from_iter(by_arch.keys().chain([&manifest.arch])) {
        if !manifest.sboms.contains_key(arch) {
            problems.add(format!("{MANIFEST} lists no bill of materials for {arch}"));
        }
    }
    for (arch, file) in &manifest.sboms {
        let Some(materials) = by_arch.get(arch) else {
            problems.add(format!("{} is for {arch}, but the lock is not", file.path));
            continue;
        };
        let expected = materials
            .iter()
            .filter(|one| one.kind.is_contained())
            .map(|one| (identity(&one.purl), one.digest))
            .collect();
        let path = file.path.as_str();
        let Some(text) = files.read(&file.path) else {
            continue;
        };
        let bill = match Bom::read(&text) {
            Ok(bill) => bill,
            Err(error) => {
                problems.add(format!("{path}: {error}"));
                continue;
            }
        };
        compare_digests(path, "the part", &expected, &bill.contents(), problems);
        if bill.subject_and_builder() != (manifest.name.as_str(), Some(manifest.builder.clone())) {
            problems.add(format!(
                "{path} belongs to a different release or builder than {MANIFEST}"
            ));
        }
    }
}

/// Checks that the layers in the images match the release's layer files.
fn check_layers(manifest: &Manifest, problems: &mut ProblemList) {
    let mut used = BTreeSet::new();
    for image in &manifest.images {
        let files = image.disk.boot.files.iter();
        for (path, file) in files.filter(|(path, _)| path.starts_with("layers/")) {
            let name = &image.file.path;
            match manifest.layers.iter().find(|layer| layer.path.is(path)) {
                Some(layer) if layer.sha256 == file.sha256 => {
                    used.insert(&layer.path);
                }
                Some(_) => problems.add(format!(
                    "{MANIFEST}: {path} in {name} differs from the file in the release"
                )),
                None if image.secret && path.strip_prefix("layers/").is_some_and(is_node_layer) => {
                }
                None => problems.add(format!(
                    "{MANIFEST}: {path} of {name} is not in the release"
                )),
            }
        }
    }
    let paths = manifest.layers.iter().map(|layer| &layer.path);
    for path in paths.filter(|path| !used.contains(path)) {
        problems.add(format!("{MANIFEST}: {path} is not in any image"));
    }
}

/// Reports the differences between two maps of names to digests.
fn compare_digests(
    place: &str,
    what: &str,
    expected: &BTreeMap<String, Digest>,
    found: &BTreeMap<String, Digest>,
    problems: &mut ProblemList,
) {
    for (name, digest) in expected {
        match found.get(name) {
            None => problems.add(format!("{place} lacks {what} {name}")),
            Some(other) if other != digest => {
                problems.add(format!("{place} has a different digest for {what} {name}"));
            }
            Some(_) => {}
        }
    }
    for name in found.keys().filter(|name| !expected.contains_key(*name)) {
        problems.add(format!("{place} has {what} {name}, which is unexpected"));
    }
}
