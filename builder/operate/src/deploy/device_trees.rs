//! Device trees for a kernel that is deployed to a Raspberry Pi.
//!
//! The firmware looks up a device tree by a fixed name, so a new kernel's trees cannot simply be
//! renamed. Instead, all boot files of the generation share a prefix, selected by `os_prefix` in
//! the first sector of config.txt. The trees therefore switch and roll back in the same write as
//! the kernel. The trees originally flashed to the card stay in place.
//!
//! Two choices keep this compatible with released agents. The prefix is part of the file name
//! rather than a directory, because they cannot create directories. The trees are listed as
//! additional kernel files, because released versions drop unknown roles when they derive one
//! generation from another.

use super::generation_file::GenerationFile;
use crate::node::{BootSelector, FileRole, NodeState};
use imgbuild_base::{Body, Digest, Hasher, Kind, Tree};
use imgbuild_formats::boot_partition::raspberry_pi::start_file_with_prefix;
use imgbuild_formats::boot_partition::{INITRAMFS, KERNEL, PI_COMMAND_LINE, STORE};

/// Whether the node is a Raspberry Pi whose card was flashed with the device trees of a different
/// kernel.
pub(super) fn are_needed(boot: &Tree, state: &NodeState) -> bool {
    let written = state.files.get(KERNEL).map(|file| file.digest);
    state.loader == BootSelector::Firmware
        && boot.file(KERNEL).map(|new| Digest::of(new)) != written
}

/// Returns all of a generation's files except its layers.
pub(super) fn boot_files(boot: &Tree, state: &NodeState) -> Vec<GenerationFile> {
    let trees: Vec<(&str, &Body)> = boot
        .iter()
        .filter_map(|(path, entry)| match &entry.kind {
            Kind::File(body) if path.as_str().ends_with(".dtb") => Some((path.as_str(), body)),
            _ => None,
        })
        .collect();
    let mut hasher = Hasher::new();
    for (name, body) in &trees {
        hasher.field(name).field(body.digest().as_bytes());
    }
    // Keep the prefix short, because the firmware's path buffers are small
    // (raspberrypi/firmware#1720).
    let prefix = format!("{STORE}/{:.8}-", hasher.finish().to_string());

    let named = |body: Body, ending: &str| {
        let name = format!("{:.20}.{ending}", body.digest().to_string());
        (name, body)
    };
    let built = |path| Body::new(boot.file(path).cloned().unwrap_or_default());
    let kernel = named(built(KERNEL), "img");
    let initramfs = named(built(INITRAMFS), "img");
    let command_line = named(built(PI_COMMAND_LINE), "txt");
    let start = start_file_with_prefix(Some(&prefix), &kernel.0, &initramfs.0, &command_line.0);
    let start = named(Body::new(start), "cfg");

    let file = |role, name: &str, body: &Body| {
        let (path, digest) = (format!("{prefix}{name}"), body.digest());
        let is_stored = state.files.get(&path).map(|file| file.digest) == Some(digest);
        GenerationFile {
            role,
            digest,
            path,
            missing: (!is_stored).then(|| body.clone()),
        }
    };
    let mut files = vec![file(FileRole::Kernel, &kernel.0, &kernel.1)];
    files.extend(
        trees
            .iter()
            .map(|(name, body)| file(FileRole::Kernel, name, body)),
    );
    files.extend([
        file(FileRole::Initramfs, &initramfs.0, &initramfs.1),
        file(FileRole::CommandLine, &command_line.0, &command_line.1),
        file(FileRole::Start, &start.0, &start.1),
    ]);
    files
}

#[cfg(test)]
mod tests {
    use super::*;
    use imgbuild_base::{Epoch, Meta, TreePath};
    use imgbuild_formats::boot_partition::raspberry_pi::start_file;
    use std::collections::BTreeMap;

    const TREE: &str = "bcm2837-rpi-3-b-plus.dtb";

    fn built(kernel: &'static str, tree: &'static str) -> Tree {
        let mut boot = Tree::new();
        for (path, text) in [
            (KERNEL, kernel),
            (TREE, tree),
            (INITRAMFS, "initramfs"),
            (PI_COMMAND_LINE, "quiet"),
            ("overlays/mine.dtbo", "overlay"),
        ] {
            let meta = Meta::root(0o644, Epoch::ZERO);
            boot.put_file(TreePath::new(path).unwrap(), meta, text);
        }
        boot
    }

    /// Returns the state of a card that was flashed with the kernel `old` and has since received
    /// the `stored` files.
    fn card(stored: &[GenerationFile]) -> NodeState {
        let written = Digest::of(b"old");
        let mut text = format!("loader firmware\nfile {written} 1 {KERNEL}\n");
        for file in stored {
            text += &format!("file {} 1 {}\n", file.digest, file.path);
        }
        NodeState::parse(&text).unwrap()
    }

    #[test]
    fn new_device_trees_are_needed_only_for_a_new_kernel() {
        assert!(!are_needed(&built("old", "tree"), &card(&[])));
        assert!(are_needed(&built("new", "tree"), &card(&[])));
    }

    /// Mimics the firmware as described under "os_prefix" in the Raspberry Pi config.txt
    /// documentation.
    #[test]
    fn firmware_finds_all_files_under_prefix() {
        let files = boot_files(&built("new", "new tree"), &card(&[]));
        let text = |file: &GenerationFile| {
            String::from_utf8(file.missing.as_ref().unwrap().bytes().to_vec()).unwrap()
        };
        let stored: BTreeMap<&str, String> =
            files.iter().map(|file| (&*file.path, text(file))).collect();
        let start = text(files.last().unwrap());
        let factory = start_file(KERNEL, INITRAMFS, PI_COMMAND_LINE);
        assert_eq!(start.len(), factory.len());
        assert_eq!(start.lines().next(), factory.lines().next());
        let value = |key| {
            start
                .lines()
                .find_map(|line| line.strip_prefix(key))
                .unwrap()
                .split(' ')
                .next()
                .unwrap()
        };
        let loaded = [
            value("kernel="),
            value("initramfs "),
            value("cmdline="),
            TREE,
        ]
        .map(|name| &stored[&*format!("{}{name}", value("os_prefix="))]);
        assert_eq!(loaded, ["new", "initramfs", "quiet", "new tree"]);
        assert_eq!(stored.len(), 5);
    }

    #[test]
    fn changed_trees_do_not_overwrite_previous_generation() {
        let first = boot_files(&built("new", "tree"), &card(&[]));
        let missing = |kernel, tree| {
            boot_files(&built(kernel, tree), &card(&first))
                .into_iter()
                .filter(|file| file.missing.is_some())
                .map(|file| file.path)
                .collect::<Vec<_>>()
        };
        assert!(missing("new", "tree").is_empty());
        assert_eq!(missing("newer", "tree").len(), 2);
        let sent = missing("newer", "changed");
        assert_eq!(sent.len(), 5);
        assert!(first.iter().all(|file| !sent.contains(&file.path)));
    }
}
