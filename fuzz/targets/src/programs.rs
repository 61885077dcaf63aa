//! Fuzz targets for executables and kernel modules.

use crate::outcome;
use bytes::Bytes;
use imgbuild_base::{Arch, Epoch, Meta, Tree, TreePath};
use imgbuild_golang::BuildInfo;
use imgbuild_system::check;
use imgbuild_system::kmod::{KernelModule, index};

/// Reads an ELF binary's architecture and required libraries.
pub fn elf(data: &[u8]) {
    outcome::note(&imgbuild_etcd::elf::inspect(data));
    let mut tree = Tree::new();
    let time = Epoch::from_u32(1);
    for dir in ["usr", "usr/bin"] {
        tree.put_dir(path(dir), Meta::root(0o755, time));
    }
    tree.put_file(
        path("usr/bin/program"),
        Meta::root(0o755, time),
        data.to_vec(),
    );
    outcome::note(&check::check(&tree, Arch::Amd64));
    check::Binaries::of(&tree).check(&tree, &tree, Arch::Amd64);
}

fn path(text: &str) -> TreePath {
    text.parse().expect("a path")
}

/// Reads a Go binary's build information.
pub fn build_info(data: &[u8]) {
    let info = BuildInfo::of(data);
    outcome::note(&info);
    if let Ok(info) = info {
        assert_eq!(info.differences(&info), []);
    }
}

/// Reads a kernel module, which may be compressed.
pub fn kernel_module(data: &[u8]) {
    let file = match data {
        [0xFD, b'7', b'z', ..] => "kernel/a-b.ko.xz",
        [0x28, 0xB5, 0x2F, 0xFD, ..] => "kernel/a-b.ko.zst",
        _ => "kernel/a-b.ko",
    };
    let module = KernelModule::read(file, &Bytes::copy_from_slice(data));
    outcome::note(&module);
    if let Ok(module) = module {
        let names: usize = module.exports.iter().map(String::len).sum();
        assert!(names <= module.elf.len());
        let _ = module.depends().count();
    }
}

/// Reads a binary kernel module index and checks that it round-trips.
pub fn module_index(data: &[u8]) {
    let Some(mut entries) = index::read(data) else {
        return;
    };
    outcome::note(&Ok::<_, &str>(()));
    for values in entries.values_mut() {
        values.sort();
    }
    // Non-ASCII content can be read but not written.
    if let Ok(written) = index::write(&entries) {
        // Keys without values are not written.
        entries.retain(|_, values| !values.is_empty());
        assert_eq!(index::read(&written), Some(entries));
    }
}
