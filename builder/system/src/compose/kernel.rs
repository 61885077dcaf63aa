//! Extracts the kernel and boot programs from the packages.

use super::error::ComposeError;
use super::request::BaseRequest;
use crate::device_firmware::{self, FIRMWARE, Microcode};
use crate::kmod::{self, ModulePatterns, Modules, WantedModule};
use crate::packages::Feature;
use crate::resolve::resolve;
use bytes::Bytes;
use imgbuild_base::{Epoch, Kind, Meta, Tree, TreePath};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) const MODULES: &str = "usr/lib/modules";

/// The kernel and related files, extracted from the packages. The kernel is stored on the boot
/// partition rather than in a layer.
#[derive(Clone, Debug)]
pub struct InstalledKernel {
    /// Kernel version, as in `usr/lib/modules/VERSION`.
    pub version: String,
    /// The kernel image, `vmlinuz`.
    pub image: Bytes,
    pub time: Epoch,
    /// Device trees by file name (Raspberry Pi).
    pub device_trees: Tree,
    pub modules: Modules,
    pub microcode: Vec<Microcode>,
}

/// UEFI boot programs.
#[derive(Clone, Debug)]
pub struct EfiPrograms {
    /// Debian's shim, which starts the boot loader under Secure Boot.
    pub shim: Option<Bytes>,
    /// systemd-boot, which counts the boot attempts of unconfirmed generations. Signed by Debian if
    /// shim is used.
    pub loader: Bytes,
    /// systemd-stub, if the cluster's own key signs a unified kernel image.
    pub stub: Option<Bytes>,
}

/// Removes the kernel images from the tree and returns them by version. They are at
/// `boot/vmlinuz-VERSION` or, since Debian's kernel 7.0, at `vmlinuz` next to the modules.
fn take_images(tree: &mut Tree) -> BTreeMap<String, (Bytes, Epoch)> {
    let mut images = BTreeMap::new();
    for (path, entry) in take_folder(tree, "boot") {
        if let (Some(version), Kind::File(body)) =
            (path.as_str().strip_prefix("vmlinuz-"), entry.kind)
        {
            let image = (body.bytes().clone(), entry.meta.mtime);
            images.insert(version.to_owned(), image);
        }
    }
    tree.retain(|path, entry| {
        let below = path
            .as_str()
            .strip_prefix(MODULES)
            .and_then(|below| below.strip_prefix('/'));
        let version = below.and_then(|below| below.strip_suffix("/vmlinuz"));
        match (version, &entry.kind) {
            (Some(version), Kind::File(body)) if !version.contains('/') => {
                let image = (body.bytes().clone(), entry.meta.mtime);
                images.insert(version.to_owned(), image);
                false
            }
            _ => true,
        }
    });
    images
}

/// Extracts the kernel, device trees and modules from the tree.
pub(super) fn take_kernel(
    tree: &mut Tree,
    request: &BaseRequest<'_>,
) -> Result<InstalledKernel, ComposeError> {
    let missing = |what| ComposeError::Missing {
        what,
        hint: "a linux-image package must be among them",
    };
    let mut images = take_images(tree);
    let (version, (image, time)) = match (images.pop_first(), images.is_empty()) {
        (Some(found), true) => found,
        (Some((version, _)), false) => {
            let versions = std::iter::once(version).chain(images.into_keys());
            return Err(ComposeError::Kernels(versions.collect()));
        }
        (None, _) => return Err(missing("a kernel")),
    };

    let mut device_trees = Tree::new();
    let folders = [
        format!("usr/lib/linux-image-{version}"),
        format!("{MODULES}/{version}/dtb"),
    ];
    for (path, entry) in folders.iter().flat_map(|folder| take_folder(tree, folder)) {
        if matches!(entry.kind, Kind::File(_))
            && let Ok(name) = TreePath::new(path.name())
        {
            device_trees.put(name, entry);
        }
    }

    let mut wanted = kmod::wanted_modules(request.overlays, request.board, request.features)?;
    wanted.extend(request.modules.iter().map(WantedModule::from_recipe));
    if request.features.contains(&Feature::Physical) {
        wanted.extend(kmod::disk_drivers(tree, &version, request.modules));
    }
    let of_packages = ModulePatterns::with_ciphers(request.overlays, &request.choices.named)?;
    wanted.extend(of_packages.find_in(tree, &version));
    if request.all_modules {
        wanted.extend(kmod::server_modules(tree, &version, request.overlays)?);
    }
    let modules = kmod::select(tree, &version, &wanted)?;
    let microcode = Microcode::collect(tree, request.features).ok_or(ComposeError::Missing {
        what: "the microcode in `image.microcode`",
        hint: "amd64-microcode or intel-microcode must be among them",
    })?;
    Ok(InstalledKernel {
        version,
        image,
        time,
        device_trees,
        modules,
        microcode,
    })
}

/// Returns the firmware of a physical machine's drivers, which must survive pruning.
pub(super) fn driver_firmware(
    tree: &Tree,
    kernel: &InstalledKernel,
    features: &BTreeSet<Feature>,
) -> Tree {
    let mut files = Tree::new();
    if features.contains(&Feature::Physical) {
        for (path, entry) in
            device_firmware::firmware_for_modules(&kernel.modules.all, tree, FIRMWARE)
        {
            files.put(path, entry);
        }
    }
    files
}

pub(super) fn take_busybox(tree: &mut Tree) -> Result<Bytes, ComposeError> {
    let missing = ComposeError::Missing {
        what: "/usr/bin/busybox",
        hint: "the package busybox-static must be among them",
    };
    let path = resolve(tree, "usr/bin/busybox");
    match path
        .and_then(|path| tree.remove(&path))
        .map(|entry| entry.kind)
    {
        Some(Kind::File(body)) => Ok(body.bytes().clone()),
        _ => Err(missing),
    }
}

/// Extracts systemd-boot (systemd-boot(7)) and, if that is signed by Debian, `shimx64.efi.signed`
/// or its equivalent for the architecture.
pub(super) fn take_efi_programs(
    tree: &mut Tree,
    features: &BTreeSet<Feature>,
) -> Option<EfiPrograms> {
    let loaders = take_folder(tree, "usr/lib/systemd/boot");
    let shims = take_folder(tree, "usr/lib/shim");
    let find = |folder: &Tree, start: &str, end: &str| {
        folder.iter().find_map(|(path, entry)| match &entry.kind {
            Kind::File(body) if path.name().starts_with(start) && path.name().ends_with(end) => {
                Some(body.bytes().clone())
            }
            _ => None,
        })
    };
    if features.contains(&Feature::Verified) {
        return Some(EfiPrograms {
            shim: None,
            loader: find(&loaders, "systemd-boot", ".efi")?,
            stub: Some(find(&loaders, "linux", ".efi.stub")?),
        });
    }
    let shim = find(&shims, "shim", ".efi.signed");
    let signed = find(&loaders, "systemd-boot", ".efi.signed");
    // Shim only starts a signed loader.
    if shim.is_some()
        && let Some(loader) = signed
    {
        return Some(EfiPrograms {
            shim,
            loader,
            stub: None,
        });
    }
    Some(EfiPrograms {
        shim: None,
        loader: find(&loaders, "systemd-boot", ".efi").or(signed)?,
        stub: None,
    })
}

/// Removes unselected modules and adds the indexes that the kernel package lacks.
pub(super) fn put_modules(
    tree: &mut Tree,
    kernel: &InstalledKernel,
    epoch: Epoch,
) -> Result<(), ComposeError> {
    let dir = format!("{MODULES}/{}", kernel.version);
    let kept: BTreeSet<&str> = kernel
        .modules
        .all
        .iter()
        .map(|module| module.file.as_str())
        .collect();
    let objects = format!("{dir}/kernel");
    tree.retain(|path, entry| {
        !path.is_within(&objects)
            || (matches!(entry.kind, Kind::File(_))
                && kept.contains(&path.as_str()[dir.len() + 1..]))
    });
    // Restore the parent directories of the remaining modules.
    let files: Vec<_> = tree
        .iter()
        .filter(|(path, _)| path.is_within(&objects))
        .map(|(path, entry)| (path.clone(), entry.clone()))
        .collect();
    for (path, entry) in files {
        tree.put(path, entry);
    }
    for (name, bytes) in kmod::depmod(tree, &kernel.version, &kernel.modules)? {
        if let Ok(path) = TreePath::new(&format!("{dir}/{name}")) {
            tree.put_file(path, Meta::root(0o644, epoch), bytes);
        }
    }
    // The indexes already contain the module order and built-in module information, so drop these
    // files.
    tree.retain(|path, _| {
        path.parent().is_none_or(|up| up.as_str() != dir)
            || !matches!(path.name(), "modules.order" | "modules.builtin.modinfo")
    });
    Ok(())
}

/// Removes everything under `dir` from the tree and returns it with relative paths.
pub(super) fn take_folder(tree: &mut Tree, dir: &str) -> Tree {
    let mut taken = Tree::new();
    tree.retain(|path, entry| {
        let is_taken = path.is_within(dir);
        if is_taken
            && let Some(below) = path.as_str().get(dir.len() + 1..)
            && let Ok(below) = TreePath::new(below)
        {
            taken.put(below, entry.clone());
        }
        !is_taken
    });
    taken
}
