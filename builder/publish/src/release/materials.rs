//! The inputs of an image, as listed in SBOMs and provenance.

use super::error::ReleaseError;
use bytes::Bytes;
use imgbuild_attest::licence::Licence;
use imgbuild_attest::sbom::{SbomItem, SourcePackage};
use imgbuild_attest::{Material, MaterialKind};
use imgbuild_base::{Arch, Digest, Failure, Kind, PackageOrigin, Tree};
use imgbuild_debian::copyright;
use imgbuild_debian::deb::UnpackedDeb;
use imgbuild_debian::lock::LockedPackage;
use imgbuild_engine::images::assembly::Assembly;
use imgbuild_engine::lock::{ContentLock, EtcdLock, Lock};
use imgbuild_engine::steps::layer::LayerName;
use imgbuild_formats::squashfs::{self, ReadLimits};
use imgbuild_golang::GoLock;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::{Artifact, ArtifactSource};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns all materials pinned by a lock.
pub(crate) fn lock_materials(lock: &Lock) -> Vec<Material> {
    let archs = lock.machines().map(|(machine, _)| machine.arch).collect();
    collect_materials(lock, &archs, lock.pinned_etcds(), &lock.content)
}

/// Returns the materials of the images for one architecture.
pub(crate) fn arch_materials(lock: &Lock, recipe: &Recipe, arch: Arch) -> Vec<Material> {
    if recipe.archs().len() == 1 {
        return lock_materials(lock);
    }
    let group = recipe.nodes_with_arch(arch);
    let sources = group.etcd_sources();
    let etcds = lock
        .pinned_etcds()
        .filter(|etcd| sources.iter().any(|source| etcd.matches_source(*source)));
    let (all, mut content) = (&lock.content, ContentLock::default());
    for Artifact { name, source } in group.artifacts() {
        match source {
            ArtifactSource::Download(one) => content
                .downloads
                .extend(all.find_download(name, &one.url).cloned()),
            ArtifactSource::Program(one) => content
                .programs
                .extend(all.find_program(name, one).cloned()),
            ArtifactSource::ContainerImage(one) => {
                content.images.extend(all.find_image(one, arch).cloned())
            }
        }
    }
    collect_materials(lock, &[arch].into(), etcds, &content)
}

fn collect_materials<'a>(
    lock: &Lock,
    archs: &BTreeSet<Arch>,
    etcds: impl Iterator<Item = &'a EtcdLock>,
    content: &ContentLock,
) -> Vec<Material> {
    let machines = lock
        .machines()
        .filter(|(machine, _)| archs.contains(&machine.arch));
    let packages = machines
        .flat_map(|(_, debian)| &debian.packages)
        .map(package_material);
    let etcds = etcds.flat_map(|etcd| match etcd {
        EtcdLock::Release(release) => {
            let archives = release
                .archives
                .iter()
                .filter(|(arch, _)| archs.contains(arch));
            let tag = release.version.tag();
            archives
                .map(|(arch, digest)| Material::archive(&tag, *arch, *digest))
                .collect()
        }
        EtcdLock::Build(build) => go_materials(&build.go),
    });
    // Machines may share packages, and programs may share modules.
    let mut materials = Vec::new();
    for material in packages.chain(etcds).chain(content_materials(content)) {
        if !materials.contains(&material) {
            materials.push(material);
        }
    }
    materials
}

fn content_materials(content: &ContentLock) -> Vec<Material> {
    let mut materials = Vec::new();
    for one in &content.downloads {
        let version = one.version.as_deref();
        materials.push(Material::download(&one.name, version, &one.url, one.sha256));
    }
    for one in &content.images {
        materials.push(Material::container_image(&one.name, one.sha256));
    }
    materials.extend(
        content
            .programs
            .iter()
            .flat_map(|one| go_materials(&one.go)),
    );
    materials
}

fn package_material(package: &LockedPackage) -> Material {
    let (name, version) = (package.name.as_str(), package.version.to_string());
    let arch = package.arch.to_string();
    match package.origin() {
        PackageOrigin::Debian { release, .. } => {
            Material::package(name, &version, &arch, release, package.sha256)
        }
        PackageOrigin::Repository(_) | PackageOrigin::Local => {
            Material::own_package(name, &version, &arch, package.sha256)
        }
    }
}

fn go_materials(go: &GoLock) -> Vec<Material> {
    let modules = go.modules().map(|(module, hash)| {
        let h1 = Digest::from_bytes(*hash.as_bytes());
        Material::go_module(&module.path, &module.version, h1)
    });
    let version = go.toolchain.version;
    let bundles = go.toolchain.bundles.iter();
    let toolchains = bundles
        .clone()
        .map(|(host, digest)| Material::toolchain(&version.module_version(*host), *digest));
    let library = bundles
        .take(1)
        .map(|(_, digest)| Material::standard_library(&version.to_string(), *digest));
    modules.chain(toolchains).chain(library).collect()
}

/// Returns the components of the images, with their licences. `boots` holds the files of their boot
/// partitions.
pub(super) fn sbom_items(
    materials: Vec<Material>,
    packages: &[(LockedPackage, Arc<UnpackedDeb>)],
    boots: &[Tree],
) -> Vec<SbomItem> {
    let trees: BTreeMap<&str, Tree> = packages
        .iter()
        .map(|(locked, package)| (locked.name.as_str(), package.tree()))
        .collect();
    materials
        .into_iter()
        .filter(|material| material.kind.is_contained())
        .map(|material| {
            let mut contained = SbomItem {
                licences: Default::default(),
                source: None,
                copyright: None,
                files: BTreeMap::new(),
                material,
            };
            let kind = contained.material.kind;
            if matches!(kind, MaterialKind::Package | MaterialKind::Firmware) {
                let name = contained.material.name.as_str();
                let package = packages.iter().find(|(locked, _)| {
                    locked.name.as_str() == name
                        && locked.version.to_string() == contained.material.version
                });
                contained.source = package.map(|(_, package)| {
                    let field = package.control().get("Source");
                    SourcePackage::new(field, name, &contained.material.version)
                });
                if let Some((path, text)) = find_copyright(&trees, name) {
                    let licences = copyright::licences(text).unwrap_or_default();
                    let licences = licences.iter().map(|one| Licence::of_debian(one));
                    contained.licences = licences.collect();
                    contained.copyright = Some(path);
                }
                if let (MaterialKind::Firmware, Some(tree)) = (kind, trees.get(name)) {
                    contained.files = unmodified_boot_files(tree, boots);
                }
            }
            contained
        })
        .collect()
}

/// Returns the paths and digests of the regular files in the layers of public files.
pub(super) fn public_files(
    assembly: &Assembly<'_>,
    arch: Arch,
) -> Result<BTreeSet<(String, Digest)>, ReleaseError> {
    let mut files = BTreeSet::new();
    let layers = assembly.disk_layers_of(arch);
    for layer in layers.filter(|layer| LayerName::PUBLIC_FILES.matches_file(&layer.name)) {
        let tree = squashfs::read_with(
            assembly.read_layer(layer)?.body.bytes(),
            &ReadLimits::GENEROUS,
        )
        .map_err(|error| Failure::Other.error(error))?;
        files.extend(tree.iter().filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) => Some((path.absolute(), body.digest())),
            _ => None,
        }));
    }
    Ok(files)
}

/// Returns the path and content of a package's copyright file. The doc directory may be a symlink
/// to that of a different package (Debian Policy 12.5).
fn find_copyright<'a>(trees: &'a BTreeMap<&str, Tree>, name: &str) -> Option<(String, &'a Bytes)> {
    let directory = format!("usr/share/doc/{name}");
    let own = trees.get(name)?;
    let owner = match &own.at(&directory)?.kind {
        Kind::Symlink(target) => target.rsplit('/').next()?,
        _ => name,
    };
    let path = format!("usr/share/doc/{owner}/copyright");
    let text = trees.get(owner)?.file(&path)?;
    Some((format!("/{path}"), text))
}

/// Returns the boot partition files that are identical to a file in `package`.
fn unmodified_boot_files(package: &Tree, boots: &[Tree]) -> BTreeMap<String, Digest> {
    let digests = |tree: &Tree| -> Vec<(String, Digest)> {
        tree.iter()
            .filter_map(|(path, entry)| match &entry.kind {
                Kind::File(body) => Some((path.to_string(), body.digest())),
                _ => None,
            })
            .collect()
    };
    let shipped: Vec<Digest> = digests(package)
        .into_iter()
        .map(|(_, digest)| digest)
        .collect();
    boots
        .iter()
        .flat_map(digests)
        .filter(|(_, digest)| shipped.contains(digest))
        .collect()
}
