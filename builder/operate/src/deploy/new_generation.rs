//! The generation that a deploy installs on a node's boot partition.

use super::device_trees;
use super::generation_file::GenerationFile;
use super::renewal::Renewal;
use crate::node::{
    BootSelector, CaPeriod, FileRole, Generation, NodeState, count_node_layers, node_layer_dir,
};
use bytes::Bytes;
use imgbuild_base::{AnyError, Body, ByteSize, Digest, Failure, with_causes};
use imgbuild_cluster::credentials::CredentialId;
use imgbuild_engine::images::node_disk::NodeSystem;
use imgbuild_formats::boot_partition::systemd_boot::{self, KernelFiles};
use imgbuild_formats::boot_partition::{
    CERTIFICATES_EXTENSION, FIRST_START, GenerationList, INITRAMFS, KERNEL, PI_COMMAND_LINE, STORE,
    UNIFIED_KERNEL, VM_COMMAND_LINE, grub, raspberry_pi, stored_path,
};
use std::collections::BTreeSet;
use std::time::Duration;

#[derive(Clone, Debug, Default)]
pub struct NewGeneration {
    /// The kernel and its files (if the boot loader can select a kernel), then the layers, lowest
    /// first.
    pub(super) parts: Vec<GenerationFile>,
    words: String,
    /// Whether this is a rollback to an earlier generation.
    is_rollback: bool,
    /// Whether only the certificates differ from the running generation.
    pub(super) is_renewal: bool,
    /// See [`Generation::release`].
    release: Option<String>,
    /// See [`Generation::deploy`].
    pub(super) deploy: Option<String>,
    /// See [`Generation::revoked`].
    pub(super) revoked: BTreeSet<CredentialId>,
    /// See [`Generation::loaded_ca`].
    pub(super) loaded_ca: Option<CaPeriod>,
}

impl NewGeneration {
    /// Describes a built system as a generation, reusing files that the node already has.
    pub fn from_system(system: &NodeSystem, state: &NodeState) -> Result<Self, AnyError> {
        let node = &system.node;
        let mut parts = Vec::new();
        let mut words = String::new();
        let mut add = |role, bytes: Bytes, ending| -> String {
            let part = describe_file(role, &Body::new(bytes), (STORE, ending), state);
            parts.push(part.clone());
            part.path
        };
        let file = |path| system.boot.file(path).cloned().unwrap_or_default();
        if state.loader == BootSelector::None {
            if !has_same_kernel(system, state) {
                let error = Failure::Other.error(format!(
                    "{node} cannot boot a new kernel: its image is too old for that, or the beginning of its \
                     config.txt was changed"
                ));
                return Err(
                    error.hint("reflash its card, keeping its data: imgbuild flash --keep-state")
                );
            }
        } else if device_trees::are_needed(&system.boot, state) {
            parts = device_trees::boot_files(&system.boot, state);
        } else if system.boot_keys.is_some() {
            add(FileRole::Kernel, file(UNIFIED_KERNEL), "efi");
            words = String::from_utf8_lossy(&file(VM_COMMAND_LINE))
                .trim_end()
                .to_owned();
            add(FileRole::CommandLine, file(VM_COMMAND_LINE), "txt");
        } else {
            let kernel = add(FileRole::Kernel, file(KERNEL), "img");
            let initramfs = add(FileRole::Initramfs, file(INITRAMFS), "img");
            let line = match state.loader {
                BootSelector::Firmware => file(PI_COMMAND_LINE),
                BootSelector::SystemdBoot | BootSelector::Grub | BootSelector::None => {
                    file(VM_COMMAND_LINE)
                }
            };
            words = String::from_utf8_lossy(&line).trim_end().to_owned();
            let command_line = add(FileRole::CommandLine, line, "txt");
            let start = match state.loader {
                BootSelector::Firmware => {
                    Some(raspberry_pi::start_file(&kernel, &initramfs, &command_line))
                }
                BootSelector::Grub => {
                    let start = grub::start_file(&kernel, &initramfs, &words);
                    Some(start.map_err(|error| Failure::Other.error(with_causes(&error)))?)
                }
                // The disk may later be moved to a machine with a BIOS.
                BootSelector::SystemdBoot if state.files.contains_key(FIRST_START) => {
                    grub::start_file(&kernel, &initramfs, &words).ok()
                }
                BootSelector::SystemdBoot | BootSelector::None => None,
            };
            if let Some(start) = start {
                add(FileRole::Start, start.into(), "cfg");
            }
        }
        if let Some((own, shared)) = system.layers.split_last() {
            let shared = shared.iter();
            parts.extend(shared.map(|layer| {
                describe_file(FileRole::Layer, &layer.body, (STORE, "squashfs"), state)
            }));
            parts.push(node_layer_file(&own.body, "squashfs", state));
        }
        Ok(Self {
            parts,
            words,
            ..Self::default()
        })
    }

    /// Reuses a generation that is already on the node.
    pub(super) fn from_existing(generation: &Generation) -> Self {
        let parts = generation
            .parts
            .iter()
            .map(|(role, digest, path)| GenerationFile {
                role: *role,
                digest: *digest,
                path: path.clone(),
                missing: None,
            });
        Self {
            parts: parts.collect(),
            words: systemd_boot::without_generation_options(&generation.words),
            is_rollback: true,
            deploy: generation.deploy.clone(),
            revoked: generation.revoked.clone(),
            ..Self::default()
        }
    }

    /// Returns the running generation with new certificates.
    pub(super) fn renewed(running: &Generation, renewal: &Renewal, state: &NodeState) -> Self {
        let mut target = Self::from_existing(running);
        let (shared, _) = running.split_shared();
        // A complete node layer replaces the old one; a certificates-only layer goes on top of it.
        let (kept, ending) = if renewal.is_whole {
            (shared.len(), "squashfs")
        } else {
            (shared.len() + 1, CERTIFICATES_EXTENSION)
        };
        target.parts.truncate(kept);
        // If the boot loader cannot select a kernel, the kernel is not part of the generation.
        target
            .parts
            .retain(|part| state.loader != BootSelector::None || part.role == FileRole::Layer);
        target
            .parts
            .push(node_layer_file(&renewal.layer, ending, state));
        target.is_rollback = running.is_rollback;
        target.release.clone_from(&running.release);
        target.is_renewal = true;
        target
    }

    /// Returns the digests of the files with this role.
    pub(super) fn digests(&self, role: FileRole) -> Vec<Digest> {
        self.parts
            .iter()
            .filter(|part| part.role == role)
            .map(|part| part.digest)
            .collect()
    }

    /// Returns the digests of the shared layers, lowest first.
    pub(super) fn shared_layers(&self) -> Vec<Digest> {
        let mut layers = self.digests(FileRole::Layer);
        let own = count_node_layers(self.node_layer_path());
        layers.truncate(layers.len().saturating_sub(own));
        layers
    }

    /// Whether `generation` has the same files. The start script is ignored, because it only
    /// depends on their paths.
    pub(super) fn has_same_files(&self, generation: &Generation) -> bool {
        let own = self.parts.iter().map(|part| (part.role, part.digest));
        let other = generation
            .parts
            .iter()
            .map(|(role, digest, _)| (*role, *digest));
        let counts = |(role, _): &(FileRole, Digest)| *role != FileRole::Start;
        own.filter(counts).eq(other.filter(counts))
    }

    /// Whether `generation` is identical apart from its node layers.
    pub(super) fn has_same_system(&self, generation: &Generation) -> bool {
        let shared =
            self.parts.len() - count_node_layers(self.node_layer_path()).min(self.parts.len());
        let own = self
            .parts
            .iter()
            .take(shared)
            .map(|part| (part.role, part.digest));
        let other = generation
            .split_shared()
            .0
            .iter()
            .map(|(role, digest, _)| (*role, *digest));
        let counts = |(role, _): &(FileRole, Digest)| *role != FileRole::Start;
        own.filter(counts).eq(other.filter(counts))
    }

    /// Returns the files that must be uploaded.
    pub fn missing_files(&self) -> impl Iterator<Item = (&str, &Body)> {
        self.parts
            .iter()
            .filter_map(|part| Some((part.path.as_str(), part.missing.as_ref()?)))
    }

    /// Returns the path of the node layer, which is the topmost.
    pub(super) fn node_layer_path(&self) -> &str {
        self.parts.last().map_or("", |part| &part.path)
    }

    /// Returns the total size of the missing files.
    pub(super) fn missing_size(&self) -> ByteSize {
        let sizes = self
            .missing_files()
            .map(|(_, body)| body.bytes().len() as u64);
        ByteSize::bytes(sizes.sum())
    }

    /// Renders the generation's file list for the boot partition.
    pub fn render_file_list(&self) -> String {
        let list = GenerationList {
            files: self
                .parts
                .iter()
                .map(|part| (part.role, part.digest, part.path.clone()))
                .collect(),
            is_rollback: self.is_rollback,
            release: self.release.clone(),
            deploy: self.deploy.clone(),
            revoked: (!self.revoked.is_empty()).then(|| CredentialId::join(&self.revoked)),
            loaded_ca: self.loaded_ca.map(|period| period.to_string()),
        };
        list.to_string()
    }

    /// Renders the boot loader entry.
    pub fn render_boot_entry(&self, number: u32, trial: Duration) -> String {
        let path = |role| {
            let part = self.parts.iter().find(|part| part.role == role);
            part.map(|part| part.path.as_str())
        };
        let kernel = path(FileRole::Kernel).unwrap_or_default();
        let kernel = match path(FileRole::Initramfs) {
            Some(initramfs) => KernelFiles::Separate { kernel, initramfs },
            None => KernelFiles::Unified(kernel),
        };
        let options = systemd_boot::with_generation_options(&self.words, number, trial);
        systemd_boot::entry(number, kernel, &options)
    }
}

fn node_layer_file(layer: &Body, ending: &str, state: &NodeState) -> GenerationFile {
    let directory = node_layer_dir(state.protection.encryption);
    describe_file(FileRole::Layer, layer, (directory, ending), state)
}

/// Describes a file at its existing path on the node, or else in `directory`, named by its digest.
fn describe_file(
    role: FileRole,
    body: &Body,
    (directory, ending): (&str, &str),
    state: &NodeState,
) -> GenerationFile {
    let digest = body.digest();
    let there = state.files.iter().find(|(_, file)| file.digest == digest);
    GenerationFile {
        role,
        digest,
        path: match there {
            Some((path, _)) => path.clone(),
            None => stored_path(directory, digest, ending),
        },
        missing: there.is_none().then(|| body.clone()),
    }
}

/// Whether the node already has the built kernel. Older agents do not report the command line.
fn has_same_kernel(system: &NodeSystem, state: &NodeState) -> bool {
    let files = [KERNEL, INITRAMFS, PI_COMMAND_LINE, VM_COMMAND_LINE];
    files.iter().all(|path| {
        let new = system.boot.file(path).map(|bytes| Digest::of(bytes));
        let old = state.files.get(*path).map(|file| file.digest);
        new == old || (*path == PI_COMMAND_LINE && old.is_none())
    })
}

#[cfg(test)]
impl NewGeneration {
    pub(super) fn for_tests(parts: Vec<GenerationFile>) -> Self {
        Self {
            parts,
            words: "quiet".to_owned(),
            ..Self::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rollback_gets_a_new_generation_number() {
        let old = Generation {
            parts: vec![(FileRole::Kernel, Digest::of(b"k"), "k.efi".to_owned())],
            words: "quiet imgbuild.generation=1 imgbuild.trial=600 a=b".to_owned(),
            ..Generation::default()
        };
        let again = NewGeneration::from_existing(&old);
        assert!(again.has_same_files(&old));
        assert!(
            again.render_file_list().contains("\nback - -\nend "),
            "{}",
            again.render_file_list()
        );
        let entry = again.render_boot_entry(4, Duration::from_mins(1));
        assert!(
            entry.ends_with(
                "efi /k.efi\noptions quiet a=b imgbuild.generation=4 imgbuild.trial=60\n"
            ),
            "{entry}"
        );
    }
}
