//! Checks VM and Raspberry Pi images with external tools: partition tables, file systems, layers,
//! initramfs and boot files.

use crate::support::fixtures::inputs::{files_below, recipe_copy, remove_free_space, sums};
use crate::support::fixtures::pi_card::recipe_without_etcd;
use crate::support::tools::loop_device::Loop;
use crate::support::{
    any_image, boot_offset, boot_range, extract_boot, imgbuild, must, must_fail, scratch,
    shared_scratch, tool,
};
use imgbuild_base::{Digest, Epoch, Kind, Meta, Tree, TreePath};
use imgbuild_formats::squashfs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// The images of a recipe and the boot files of its first node, built once.
pub(super) struct Built {
    pub(super) out: PathBuf,
    boot: PathBuf,
}

impl Built {
    fn of(write_recipe: impl FnOnce(&Path) -> PathBuf) -> Self {
        let dir = shared_scratch();
        let file = write_recipe(&dir.join("recipe"));
        let out = dir.join("out");
        must(imgbuild().arg("build").arg(file).arg("--out").arg(&out));
        sums(&out);
        let boot = dir.join("boot");
        extract_boot(&any_image(&out), &boot);
        Self { out, boot }
    }

    pub(super) fn vm() -> &'static Self {
        static BUILT: OnceLock<Built> = OnceLock::new();
        BUILT.get_or_init(|| Self::of(|dir| recipe_copy(dir, "vm-3node")))
    }

    pub(super) fn pi() -> &'static Self {
        static BUILT: OnceLock<Built> = OnceLock::new();
        BUILT.get_or_init(|| Self::of(|dir| recipe_copy(dir, "pi-2node")))
    }

    /// Builds without etcd, because compiling it for a third architecture takes minutes.
    /// `tests/long/builds/architectures.rs` checks the arm64 binaries.
    fn pi64() -> &'static Self {
        static BUILT: OnceLock<Built> = OnceLock::new();
        BUILT.get_or_init(|| {
            Self::of(|dir| {
                let recipe = recipe_without_etcd(dir, "pi-3node", &[""; 3]);
                remove_free_space(&recipe);
                recipe
            })
        })
    }

    fn images(&self) -> Vec<PathBuf> {
        let mut images = files_below(&self.out);
        images.retain(|file| file.extension().is_some_and(|end| end == "img"));
        images
    }

    pub(super) fn layer(&self, begins: &str) -> PathBuf {
        let layers = files_below(&self.boot.join("layers"));
        let named = |file: &&PathBuf| {
            file.file_name()
                .unwrap()
                .to_str()
                .unwrap()
                .starts_with(begins)
        };
        layers
            .iter()
            .find(named)
            .unwrap_or_else(|| panic!("no {begins} in {layers:?}"))
            .clone()
    }
}

pub(super) fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[track_caller]
pub(super) fn assert_has(text: &str, words: &[&str]) {
    for word in words {
        assert!(text.contains(word), "{word:?} is not in:\n{text}");
    }
}

/// Returns each build with the prefixes of its layers' names.
fn builds_and_layers() -> [(&'static Built, &'static [&'static str]); 3] {
    const ALL: &[&str] = &["00-base-", "05-modules-", "10-etcd-", "20-"];
    [
        (Built::vm(), ALL),
        (Built::pi(), ALL),
        (Built::pi64(), &["00-base-", "05-modules-", "20-"]),
    ]
}

#[test]
fn partition_tables_are_valid() {
    let vm = Built::vm().images();
    assert_eq!(vm.len(), 3);
    for image in &vm {
        let verdict = tool("sgdisk", &["--verify", text(image)]);
        assert_has(&verdict, &["No problems found"]);
        let table = tool("sgdisk", &["--print", text(image)]);
        assert_has(&table, &["EF00  boot"]);
    }
    let guids: std::collections::BTreeSet<String> = vm
        .iter()
        .map(|image| tool("sfdisk", &["--disk-id", text(image)]))
        .collect();
    assert_eq!(guids.len(), 1, "the GUID is the cluster's");
    // Shared data comes first, so it is only hashed once. Per-node data starts at 118 MiB.
    tool("cmp", &["--bytes=100M", text(&vm[0]), text(&vm[1])]);
    must_fail(Command::new("cmp").arg("--quiet").args([&vm[0], &vm[1]]), 1);
    let pi = Built::pi().images();
    assert_eq!(pi.len(), 2);
    let pi64 = Built::pi64().images();
    assert_eq!(pi64.len(), 3);
    for image in pi.iter().chain(&pi64) {
        let table = tool("sfdisk", &["--dump", text(image)]);
        assert_has(&table, &["label: dos", "type=c", "bootable"]);
    }
    for image in vm.iter().chain(&pi).chain(&pi64) {
        // sfdisk may report problems on either stream.
        let verdict = tool("sh", &["-c", "sfdisk --verify \"$0\" 2>&1", text(image)]);
        assert_has(&verdict, &["No errors detected"]);
        let info = tool("qemu-img", &["info", "--output=json", text(image)]);
        let info: serde_json::Value = serde_json::from_str(&info).unwrap();
        assert_eq!(info["format"], "raw");
        let (whole, used) = (info["virtual-size"].as_u64(), info["actual-size"].as_u64());
        assert_eq!(whole.unwrap(), fs_err::metadata(image).unwrap().len());
        assert!(used <= whole, "{info}");
        assert_eq!(whole.unwrap() % (1 << 20), 0, "whole mebibytes");
    }
    // The image has the size set in the recipe, but is mostly sparse.
    assert_eq!(fs_err::metadata(&vm[0]).unwrap().len(), 1536 << 20);
    // Limits on the allocated size, in MB.
    for (images, most) in [(&vm, 75), (&pi, 120), (&pi64, 130)] {
        for image in images {
            let used = tool("du", &["--block-size=1", text(image)]);
            let used: u64 = used.split_whitespace().next().unwrap().parse().unwrap();
            let shown = image.display();
            assert!(used <= most * 1_000_000, "{shown} holds {used} bytes");
        }
    }
}

#[test]
fn boot_volumes_are_valid() {
    for (built, layers) in builds_and_layers() {
        for image in built.images() {
            let dir = scratch();
            let volume = dir.path().join("volume");
            let json = tool("sfdisk", &["--json", text(&image)]);
            let table: serde_json::Value = serde_json::from_str(&json).unwrap();
            let part = &table["partitiontable"]["partitions"][0];
            let sectors = part["size"].as_u64().unwrap();
            assert_eq!(boot_offset(&image) % (1 << 20), 0, "aligned");
            must(
                Command::new("dd")
                    .args(["bs=1M", "status=none", "conv=sparse"])
                    .arg(format!("if={}", image.display()))
                    .arg(format!("of={}", volume.display()))
                    .arg(format!("skip={}", boot_offset(&image) >> 20))
                    .arg(format!("count={}", sectors / 2048)),
            );
            let verdict = tool("fsck.fat", &["-n", "-v", text(&volume)]);
            assert_has(&verdict, &["2 FATs, 32 bit entries", "data clusters"]);
            for complaint in ["dirty", "differ", "orphan", "wrong", "Reclaim", "bad"] {
                assert!(!verdict.contains(complaint), "{verdict}");
            }
            let kind = tool("file", &["--brief", text(&volume)]);
            assert_has(&kind, &["FAT (32 bit)", "label: \"BOOT"]);
            let hidden = format!("hidden sectors {}", boot_offset(&image) / 512);
            assert_has(&kind, &[&hidden]);
            let listing = tool("mdir", &["-/", "-b", "-i", text(&volume), "::"]);
            for layer in layers {
                let path = format!("::/layers/{layer}");
                let count = listing
                    .lines()
                    .filter(|line| line.starts_with(&path))
                    .count();
                assert_eq!(count, 1, "{listing}");
            }
        }
    }
}

/// No real firmware has been tried with anything else.
#[test]
fn card_has_the_geometry_that_mkfs_chooses() {
    let (dir, image) = (scratch(), &Built::pi().images()[0]);
    let boot = boot_range(image);
    assert!(boot.end - boot.start > 1 << 30, "{boot:?}");
    let volume = dir.path().join("volume");
    let kib = ((boot.end - boot.start) >> 10).to_string();
    tool("mkfs.fat", &["-C", text(&volume), &kib]);
    let read_geometry = |drive: &str| {
        let info = tool("minfo", &["-i", drive, "::"]);
        ["cluster size: ", "Big fatlen="].map(|name| -> u32 {
            let (_, rest) = info.split_once(name).unwrap();
            rest.split_whitespace().next().unwrap().parse().unwrap()
        })
    };
    let [cluster, table] = read_geometry(&format!("{}@@{}", image.display(), boot.start));
    let [usual_cluster, usual_table] = read_geometry(text(&volume));
    assert_eq!(cluster, usual_cluster);
    // mkfs.fat rounds each table up to whole clusters.
    assert!(table.abs_diff(usual_table) < cluster, "{table} sectors");
}

#[test]
fn layers_are_valid_squashfs() {
    for (built, layers) in builds_and_layers() {
        for begins in layers {
            let layer = built.layer(begins);
            let info = tool("unsquashfs", &["-s", text(&layer)]);
            assert_has(
                &info,
                &["Found a valid SQUASHFS 4:0 superblock", "Compression zstd"],
            );
            let kind = tool("file", &["--brief", text(&layer)]);
            assert_has(
                &kind,
                &["Squashfs filesystem, little endian, version 4.0, zstd"],
            );
            // Unpacking reads and decompresses every block of every file.
            let dir = scratch();
            let to = dir.path().join("out");
            let mut unpack = Command::new("unsquashfs");
            unpack
                .args(["-quiet", "-no-progress", "-no-xattrs", "-dest"])
                .arg(&to)
                .arg(&layer);
            must(&mut unpack);
            let listing = tool("unsquashfs", &["-lln", text(&layer)]);
            let inside = listing
                .lines()
                .filter(|line| line.contains("squashfs-root"))
                .count();
            let unpacked = tool("sh", &["-c", "find \"$0\" | wc -l", text(&to)]);
            assert_eq!(inside, unpacked.trim().parse::<usize>().unwrap());
        }
    }
}

#[test]
fn binaries_match_the_target_architecture() {
    for (built, machine) in [(Built::vm(), "x86-64"), (Built::pi(), "ARM, EABI5")] {
        let dir = scratch();
        let to = dir.path().join("etcd");
        let mut unpack = Command::new("unsquashfs");
        unpack
            .args(["-quiet", "-no-progress", "-dest"])
            .arg(&to)
            .arg(built.layer("10-etcd-"));
        must(&mut unpack);
        for program in ["etcd", "etcdctl", "etcdutl"] {
            let path = files_below(&to)
                .into_iter()
                .find(|file| file.ends_with(program));
            let kind = tool("file", &["--brief", text(&path.unwrap())]);
            assert_has(&kind, &["ELF", "executable", machine, "statically linked"]);
        }
    }
}

/// Lists a compressed initramfs with cpio.
#[track_caller]
fn initramfs(path: &Path) -> String {
    let list = "zstd -dcq \"$0\" | cpio -itv --quiet 2>&1";
    let listing = tool("sh", &["-c", list, text(path)]);
    for file in ["init", "bin", "bin/busybox"] {
        let named = |line: &str| line.split_whitespace().nth(8) == Some(file);
        let line = listing
            .lines()
            .find(|line| named(line))
            .unwrap_or_else(|| panic!("no {file} in:\n{listing}"));
        assert_has(line, &["rwxr-xr-x", "root"]);
    }
    assert_has(&listing, &["squashfs.ko", "overlay.ko"]);
    listing
}

/// Returns osslsigncode's report on the signer of an EFI binary.
fn signer(program: &Path) -> String {
    // Ignore the exit code. Verification fails because the host doesn't trust the signing CA.
    let words = ["verify", "-in", text(program)];
    let output = Command::new("osslsigncode").args(words).output().unwrap();
    String::from_utf8_lossy_owned(output.stdout)
}

#[test]
fn vm_image_has_the_files_needed_for_secure_boot() {
    let boot = &Built::vm().boot;
    for program in ["BOOTX64.EFI", "grubx64.efi"] {
        let kind = tool(
            "file",
            &["--brief", text(&boot.join("EFI/BOOT").join(program))],
        );
        assert_has(&kind, &["PE32+", "EFI application", "x86-64"]);
    }
    // Machines may trust either of Microsoft's keys.
    let shim = fs_err::read(boot.join("EFI/BOOT/BOOTX64.EFI")).unwrap();
    for key in [
        "Microsoft Corporation UEFI CA 2011",
        "Microsoft UEFI CA 2023",
    ] {
        let mut windows = shim.windows(key.len());
        assert!(windows.any(|bytes| bytes == key.as_bytes()), "{key}");
    }
    let kernel = boot.join("vmlinuz");
    for program in [&boot.join("EFI/BOOT/grubx64.efi"), &kernel] {
        assert_has(&signer(program), &["Debian Secure Boot CA"]);
    }
    let kind = tool("file", &["--brief", text(&kernel)]);
    assert_has(&kind, &["Linux kernel x86 boot executable", "bzImage"]);
    let entry = fs_err::read_to_string(boot.join("loader/entries/0.conf")).unwrap();
    let told = [
        "linux /vmlinuz",
        "initrd /initrd.img",
        "options console=tty0",
    ];
    assert_has(&entry, &told);
    initramfs(&boot.join("initrd.img"));
}

#[test]
fn raspberry_pi_image_has_its_boot_files() {
    let pis: [(&Built, &str, &[&str], &[&str]); 2] = [
        (
            Built::pi(),
            "Linux kernel ARM boot executable zImage",
            &["bootcode.bin", "start.elf", "fixup.dat"],
            &["bcm2836-rpi-2-b", "bcm2837-rpi-3-b", "bcm2837-rpi-zero-2-w"],
        ),
        (
            Built::pi64(),
            "Linux kernel ARM64 boot executable Image",
            &[
                "bootcode.bin",
                "start.elf",
                "fixup.dat",
                "start4.elf",
                "fixup4.dat",
            ],
            &[
                "bcm2837-rpi-3-b",
                "bcm2837-rpi-zero-2-w",
                "bcm2711-rpi-4-b",
                "bcm2711-rpi-cm4-io",
            ],
        ),
    ];
    for (built, kind_of_kernel, firmware, models) in pis {
        let boot = &built.boot;
        let config = fs_err::read_to_string(boot.join("config.txt")).unwrap();
        assert_has(
            &config,
            &["kernel=vmlinuz", "initramfs initrd.img followkernel"],
        );
        for file in firmware.iter().chain(&["cmdline.txt"]) {
            assert!(boot.join(file).exists(), "no {file}");
        }
        let kernel = tool("file", &["--brief", text(&boot.join("vmlinuz"))]);
        assert_has(&kernel, &[kind_of_kernel]);
        for model in models {
            let tree = boot.join(format!("{model}.dtb"));
            assert_has(
                &tool("file", &["--brief", text(&tree)]),
                &["Device Tree Blob"],
            );
        }
        initramfs(&boot.join("initrd.img"));
    }
}

/// Extracts files from a layer with unsquashfs.
pub(super) fn extract_files(layer: &Path, paths: &[&str], to: &Path) {
    for path in paths {
        let output =
            crate::support::run(Command::new("unsquashfs").args(["-cat", text(layer), path]));
        assert!(output.status.success(), "{path}: {output:?}");
        fs_err::write(to.join(path.rsplit('/').next().unwrap()), output.stdout).unwrap();
    }
}

/// Linux cannot read a block whose checksum straddles a page boundary (see `placement` in the
/// formats crate). That would otherwise affect about one block in a thousand.
#[test]
fn linux_reads_every_block_of_a_layer_on_a_loop_device() {
    let dir = scratch();
    let (image, place) = (dir.path().join("layer"), dir.path().join("mount"));
    let meta = Meta::root(0o644, Epoch::from_u32(1_600_000_000));
    let mut tree = Tree::new();
    let mut state = 1_u32;
    let mut content = || -> Vec<u8> {
        let mut bytes = vec![b'x'; 4 << 20];
        for at in (0..bytes.len()).step_by(61) {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            bytes[at] = state.to_be_bytes()[0];
        }
        bytes
    };
    for number in 0..10 {
        tree.put_file(
            TreePath::new(&format!("{number}")).unwrap(),
            meta,
            content(),
        );
    }
    let options = squashfs::SquashOptions {
        block_size: squashfs::BlockSize::new(4096).unwrap(),
        ..squashfs::SquashOptions::new(meta.mtime)
    };
    squashfs::write(&tree, &options, &mut fs_err::File::create(&image).unwrap()).unwrap();
    let device = Loop::of(&image, 512);
    fs_err::create_dir(&place).unwrap();
    tool("mount", &["-r", &device.0, place.to_str().unwrap()]);
    let read: Vec<bool> = tree
        .iter()
        .map(|(path, entry)| {
            let found = fs_err::read(place.join(path.as_str())).map(|bytes| Digest::of(&bytes));
            match &entry.kind {
                Kind::File(body) => found.is_ok_and(|digest| digest == body.digest()),
                _ => false,
            }
        })
        .collect();
    tool("umount", &[place.to_str().unwrap()]);
    assert_eq!(read, [true; 10]);
}
