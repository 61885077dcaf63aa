//! The initramfs: busybox, `overlays/initramfs/init` and the modules needed to access the disk.

use crate::packages::Feature;
use crate::resolve::resolve;
use crate::{BaseSystem, Board, OverlayError, Overlays, device_firmware, elf, kmod};
use bytes::Bytes;
use imgbuild_base::{Arch, Epoch, Meta, Tree, TreePath};
use imgbuild_formats::cpio::{self, CpioError};
use std::collections::BTreeMap;

/// The busybox commands that the script uses.
const COMMANDS: [&str; 28] = [
    "cat",
    "chroot",
    "cmp",
    "dd",
    "hexdump",
    "insmod",
    "ln",
    "ls",
    "mkdir",
    "mkfifo",
    "modprobe",
    "mount",
    "readlink",
    "reboot",
    "rm",
    "sed",
    "setsid",
    "sha256sum",
    "sh",
    "sleep",
    "switch_root",
    "sync",
    "test",
    "tr",
    "umount",
    "uname",
    "usleep",
    "[",
];

/// The files that `init` sources in every image.
const COMMON_PARTS: [&str; 9] = [
    "boot-growth",
    "boot-partition",
    "console",
    "generations",
    "layers",
    "raspberry-pi",
    "state",
    "state-content",
    "state-device",
];

/// Optional script parts by feature, with the additional commands that they use.
const PARTS: [(Feature, &str, &[&str]); 3] = [
    (
        Feature::Verified,
        "verified",
        &["base64", "losetup", "tail"],
    ),
    (
        Feature::Encrypted,
        "encrypted",
        &["cp", "head", "losetup", "stat"],
    ),
    (Feature::Encrypted, "unlock", &["stty"]),
];

/// zstd compression level. Compression is single-threaded, and higher levels save less than 1% of
/// an image.
const LEVEL: u8 = 3;

#[derive(Debug, thiserror::Error)]
pub enum InitramfsError {
    #[error(transparent)]
    Overlay(#[from] OverlayError),
    #[error("packing the initramfs: {0}")]
    Pack(#[from] CpioError),
    #[error("the initramfs needs {0}, which no package contains")]
    Missing(String),
}

/// Builds the initramfs tree: `/init`, `/bin` and `/modules/*.ko` (decompressed, for busybox).
/// `/modules/order` lists the modules that every machine loads, in load order. The rest are for
/// optional hardware, and modprobe also finds them in `/modules`.
pub fn build(
    base: &BaseSystem,
    board: Board,
    arch: Arch,
    overlays: &Overlays,
    epoch: Epoch,
) -> Result<Tree, InitramfsError> {
    let mut tree = Tree::new();
    let program = Meta::root(0o755, epoch);
    let mut put = |path: &str, meta: Meta, bytes: Bytes| {
        if let Ok(path) = TreePath::new(path) {
            tree.put_file(path, meta, bytes);
        }
    };
    put("init", program, overlays.bytes("initramfs/init")?.clone());
    put("bin/busybox", program, base.busybox.clone());
    let modules = &base.kernel.modules;
    let plain = Meta::root(0o644, epoch);
    for part in COMMON_PARTS {
        let script = overlays.bytes(&format!("initramfs/{part}"))?;
        put(part, plain, script.clone());
    }
    let board_part = match board {
        Board::RaspberryPi => "initramfs/board",
        Board::Vm => "vm/board",
    };
    put("board", plain, overlays.bytes(board_part)?.clone());
    let mut commands = COMMANDS.to_vec();
    for (_, part, more) in PARTS.iter().filter(|part| base.features.contains(&part.0)) {
        for file in ["protected", part] {
            put(
                file,
                plain,
                overlays.bytes(&format!("initramfs/{file}"))?.clone(),
            );
        }
        commands.extend(*more);
    }
    // A Pi 4 on Wi-Fi does not need the drivers that the 32-bit kernel lacks.
    if arch == Arch::Armhf && !base.features.contains(&Feature::Wifi) {
        let boards = overlays.bytes("pi/unsupported-armhf.txt")?;
        put("unsupported-boards", plain, boards.clone());
    }
    if base.features.contains(&Feature::Verified) {
        // Bundle dmsetup, since no program from a layer may run before that layer is verified.
        for (path, bytes) in with_libraries(&base.tree, arch, "sbin/dmsetup")? {
            put(&path, program, bytes);
        }
    }
    let loaded = modules.early.iter().chain(&modules.found);
    for module in (loaded.filter_map(|name| modules.get(name))).chain(&modules.asked) {
        let path = format!("modules/{}.ko", module.name);
        put(&path, plain, module.elf.clone());
    }
    let early = modules.early.iter().map(|name| format!("{name}.ko\n"));
    put("modules/order", plain, early.collect::<String>().into());
    for (name, text) in kmod::busybox_indexes(modules) {
        put(&format!("modules/{name}"), plain, text.into());
    }
    if let Ok(path) = TreePath::new(&format!("lib/modules/{}", base.kernel.version)) {
        tree.put_link(path, "/modules", epoch);
    }
    if base.features.contains(&Feature::Physical) {
        let drivers = modules.found.iter().filter_map(|name| modules.get(name));
        for (path, entry) in
            device_firmware::firmware_for_modules(drivers, &base.tree, "lib/firmware")
        {
            tree.put(path, entry);
        }
    }
    for dir in ["dev", "proc", "sys", "run", "root"] {
        if let Ok(path) = TreePath::new(dir) {
            tree.put_dir(path, program);
        }
    }
    for command in commands {
        if let Ok(path) = TreePath::new(&format!("bin/{command}")) {
            tree.put_link(path, "busybox", epoch);
        }
    }
    // The kernel opens the console before anything is mounted.
    if let Ok(path) = TreePath::new("dev/console") {
        tree.put(
            path,
            imgbuild_base::Entry {
                meta: Meta::root(0o600, epoch),
                kind: imgbuild_base::Kind::CharDevice { major: 5, minor: 1 },
            },
        );
    }
    Ok(tree)
}

/// Returns a program with its interpreter and shared libraries, keyed by their lookup paths.
fn with_libraries(
    system: &Tree,
    arch: Arch,
    program: &str,
) -> Result<BTreeMap<String, Bytes>, InitramfsError> {
    let mut files = BTreeMap::new();
    let mut open = vec![program.to_owned()];
    while let Some(path) = open.pop() {
        let bytes = resolve(system, &path)
            .and_then(|real| system.file(real.as_str()))
            .ok_or_else(|| InitramfsError::Missing(format!("/{path}")))?;
        if files.insert(path, bytes.clone()).is_some() {
            continue;
        }
        let dynamic = elf::parse_dynamic(bytes).unwrap_or_default();
        open.extend(
            dynamic
                .interpreter
                .map(|path| path.trim_start_matches('/').to_owned()),
        );
        // libc also lists the interpreter as a dependency, so skip it.
        let libraries = dynamic
            .needed
            .iter()
            .filter(|name| !name.starts_with("ld-"));
        open.extend(libraries.map(|name| format!("lib/{}/{name}", arch.triplet())));
    }
    Ok(files)
}

/// Builds the initramfs and packs it as a zstd-compressed cpio archive, after any microcode.
pub fn pack(
    base: &BaseSystem,
    board: Board,
    arch: Arch,
    overlays: &Overlays,
    epoch: Epoch,
) -> Result<Vec<u8>, InitramfsError> {
    let tree = build(base, board, arch, overlays, epoch)?;
    let mut archive = Vec::new();
    cpio::write_newc(&tree, &mut archive)?;
    let mut packed = Vec::new();
    for microcode in &base.kernel.microcode {
        microcode.write_archive(epoch, &mut packed)?;
    }
    packed.extend(cpio::compress_zstd(&archive, LEVEL)?);
    Ok(packed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    #[test]
    fn modules_are_listed_in_load_order() {
        let tree = build(
            &testing::base(),
            Board::Vm,
            Arch::Amd64,
            &Overlays::builtin(),
            Epoch::ZERO,
        )
        .unwrap();
        let order = String::from_utf8(tree.file("modules/order").unwrap().to_vec()).unwrap();
        let at = |name: &str| order.lines().position(|line| line == name).unwrap();
        assert!(at("fat.ko") < at("vfat.ko"));
        assert!(
            !order.contains("virtio_net"),
            "not needed to reach the disk"
        );
        for line in order.lines() {
            assert!(
                tree.file(&format!("modules/{line}"))
                    .unwrap()
                    .starts_with(b"\x7fELF")
            );
        }
    }

    #[test]
    fn contains_sourced_files_and_no_unused_commands() {
        let overlays = Overlays::builtin();
        let tree = build(
            &testing::base(),
            Board::Vm,
            Arch::Amd64,
            &overlays,
            Epoch::ZERO,
        )
        .unwrap();
        let init = overlays.text("initramfs/init").unwrap();
        let mut script = init.to_owned();
        for part in init.lines().filter_map(|line| line.strip_prefix(". /")) {
            let file = tree.file(part).unwrap_or_else(|| panic!("no /{part}"));
            script.push_str(std::str::from_utf8(file).unwrap());
        }
        for command in COMMANDS
            .iter()
            .filter(|name| !matches!(**name, "[" | "test" | "uname" | "sh"))
        {
            assert!(script.contains(command), "{command} is not used");
        }
    }

    #[test]
    fn packs_as_one_zstd_frame() {
        let packed = pack(
            &testing::base(),
            Board::Vm,
            Arch::Amd64,
            &Overlays::builtin(),
            Epoch::ZERO,
        )
        .unwrap();
        let archive = zstd::decode_all(packed.as_slice()).unwrap();
        let tree = cpio::read_newc(&archive).unwrap();
        assert!(tree.file("init").unwrap().starts_with(b"#!/bin/busybox sh"));
    }
}
