//! Writes the files that nodes fetch for automatic updates (`[updates]` in the recipe): the
//! kernels, block indexes, and a file list for each node, which `overlays/updates/update` reads.
//! The layers are part of every release.
//!
//! A list has one entry per line:
//!
//! - `cluster NAME`, `time SECONDS` (from the lock), `debian MAJOR`, `machine BOARD ARCH`,
//!   `etcd VERSION`
//! - `signer SHA256` if the cluster uses its own Secure Boot keys; `encrypt HOW` for an encrypted
//!   node
//! - `words …`, the kernel command line
//! - `boot SHA256 PATH` for each boot file, with its path on the boot partition
//! - `kernel SHA256 SIZE PATH`, `initramfs …`, `command-line …` and `layer …`, lowest first, with their paths in
//!   the release
//! - `index SHA256 ROLE INDEX_SHA256 SIZE PATH` for each of these files that has a block index
//! - `user NUMBER NAME` and `group NUMBER NAME`
//!
//! Nodes built before Secure Boot was supported expect the initramfs inside the kernel file. They
//! request `updates/NODE`, which does not exist. After one deploy, they request the new path.

use super::error::ReleaseError;
use super::request::{ReleaseRequest, Signer};
use super::staging::StagingDir;
use imgbuild_attest::FileRecord;
use imgbuild_base::{Digest, NodeName};
use imgbuild_engine::images::assembly::Assembly;
use imgbuild_engine::images::shared_disk::SharedDisk;
use imgbuild_formats::boot_partition::{
    INITRAMFS, KERNEL, PI_COMMAND_LINE, UNIFIED_KERNEL, VM_COMMAND_LINE,
};
use imgbuild_formats::delta::BlockIndex;
use imgbuild_formats::squashfs;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Checks that the recipe's nodes read this release, and trust its signing key.
pub(super) fn check(request: &ReleaseRequest) -> Result<(), ReleaseError> {
    let build = &request.build;
    let Some(updates) = &build.project.recipe.updates else {
        return Ok(());
    };
    if let Some(release) = &updates.release {
        return Err(ReleaseError::Follows(release.clone()));
    }
    let wanted = updates.key.to_string();
    match request.signer.as_ref().map(Signer::public_key) {
        Some(key) if key.to_line() != wanted => Err(ReleaseError::OtherKey {
            given: key.to_line(),
            wanted,
        }),
        Some(_) => Ok(()),
        None => {
            build.events.warn(
                "the release is not signed, so nodes will not install it as an update (--sign-key)",
            );
            Ok(())
        }
    }
}

/// Writes the file lists and kernels if the recipe enables updates. `layers` are the release's
/// layer files.
pub(super) fn write(
    assembly: &Assembly<'_>,
    layers: &[FileRecord],
    staging: &StagingDir,
) -> Result<Vec<FileRecord>, ReleaseError> {
    let recipe = &assembly.request().project.recipe;
    if recipe.updates.is_none() {
        return Ok(Vec::new());
    }
    let mut files: BTreeMap<String, FileRecord> = BTreeMap::new();
    for disk in assembly.shared_disks() {
        let common = write_shared_files(disk, layers, staging, &mut files)?;
        for node in &recipe.nodes {
            if !disk.nodes.contains(&node.name) {
                continue;
            }
            let mut list = format!(
                "cluster {}\ntime {}\ndebian {}\nmachine {} {}\n",
                recipe.cluster.name,
                assembly.plan().epoch,
                recipe.image.suite.version(),
                node.machine().board,
                node.machine().arch
            );
            if let Some(version) = node
                .etcd_binaries()
                .and_then(|(source, _)| source.version())
            {
                // Writing to a string cannot fail.
                let _ = writeln!(list, "etcd {version}");
            }
            if let Some(keys) = assembly.boot_keys() {
                let _ = writeln!(list, "signer {}", keys.signer());
            }
            if node.image.encrypt.is_on() {
                let _ = writeln!(list, "encrypt {}", node.image.encrypt.as_str());
            }
            list.push_str(&common);
            let name = list_name(&node.name);
            let record = staging.put_public(&name, list.as_bytes())?;
            files.insert(name, record);
        }
    }
    Ok(files.into_values().collect())
}

/// Returns the path from which a node fetches its list.
fn list_name(node: &NodeName) -> String {
    format!("nodes/{node}")
}

/// Writes the kernel of a shared disk and returns the list entries common to its nodes.
fn write_shared_files(
    disk: &SharedDisk,
    layers: &[FileRecord],
    staging: &StagingDir,
    files: &mut BTreeMap<String, FileRecord>,
) -> Result<String, ReleaseError> {
    let mut lines = String::new();
    let content = disk.content()?;
    let boot = &content.boot;
    // Writes a file unless a different disk has it too, and returns its row.
    let mut put = |kind: &str, ending: &str, bytes: &[u8]| -> Result<String, ReleaseError> {
        let name = format!("updates/{kind}-{}.{ending}", Digest::of(bytes).short());
        let record = match files.get(&name) {
            Some(record) => record.clone(),
            None => staging.put_public(&name, bytes)?,
        };
        Ok(list_entry(files.entry(name).or_insert(record)))
    };
    for path in [KERNEL, INITRAMFS, PI_COMMAND_LINE, VM_COMMAND_LINE] {
        if let Some(bytes) = boot.file(path) {
            let _ = writeln!(lines, "boot {} {path}", Digest::of(bytes));
        }
    }
    // Boards without this file cannot roll back a kernel, so updates never change it.
    if let Some(words) = boot.file(VM_COMMAND_LINE) {
        let _ = write!(lines, "words {}", String::from_utf8_lossy(words));
        for (role, file, ending) in [
            ("kernel", KERNEL, "img"),
            ("kernel", UNIFIED_KERNEL, "efi"),
            ("initramfs", INITRAMFS, "img"),
            ("command-line", VM_COMMAND_LINE, "txt"),
        ] {
            let Some(bytes) = boot.file(file) else {
                continue;
            };
            let _ = writeln!(lines, "{role} {}", put(role, ending, bytes)?);
            if file == UNIFIED_KERNEL
                && let Some(index) = BlockIndex::of_signed_kernel(bytes)
            {
                let index = put("index", "txt", index.to_string().as_bytes())?;
                let _ = writeln!(lines, "index {} {role} {index}", Digest::of(bytes));
            }
        }
    }
    for layer in &content.layers {
        let digest = layer.body.digest();
        // Every shared layer is in the release.
        let record = layers
            .iter()
            .find(|record| record.sha256 == digest)
            .ok_or_else(|| ReleaseError::NoLayer(layer.name.clone()))?;
        let _ = writeln!(lines, "layer {}", list_entry(record));
        if let Some(index) = squashfs::read_index(layer.body.bytes()) {
            let index = put("index", "txt", index.to_string().as_bytes())?;
            let _ = writeln!(lines, "index {digest} layer {index}");
        }
    }
    for (user, number) in disk.users() {
        let _ = writeln!(lines, "user {number} {user}");
    }
    for (group, number) in disk.ids().groups.iter() {
        let _ = writeln!(lines, "group {number} {group}");
    }
    Ok(lines)
}

fn list_entry(file: &FileRecord) -> String {
    format!("{} {} {}", file.sha256, file.size, file.path)
}
