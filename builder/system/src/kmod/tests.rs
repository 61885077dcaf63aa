//! Checks our module indexes against the real depmod and modprobe.

use super::*;
use crate::{Overlays, testing};
use imgbuild_base::{Epoch, Kind, Meta, Tree, TreePath};
use std::assert_matches;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

const VERSION: &str = "6.12-test";

fn want(name: &str, stage: LoadStage) -> WantedModule {
    WantedModule {
        name: name.to_owned(),
        stage,
        optional: false,
        origin: ModuleRequester::Board,
    }
}

/// Returns the test kernel's tree and the indexes generated for all of its modules.
fn indexed() -> (Tree, Vec<(&'static str, Vec<u8>)>) {
    let mut tree = Tree::new();
    let mut order = String::new();
    let dir = format!("usr/lib/modules/{VERSION}");
    let mut put = |path: String, bytes: bytes::Bytes| {
        let path = TreePath::new(&path).unwrap();
        tree.put_file(path, Meta::root(0o644, Epoch::ZERO), bytes);
    };
    let mut wanted = Vec::new();
    for (file, bytes) in testing::modules() {
        order.push_str(&format!("kernel/{file}\n"));
        let name = canonical_name(file.rsplit('/').next().unwrap().trim_end_matches(".ko"));
        wanted.push(want(&name, LoadStage::Late));
        put(format!("{dir}/kernel/{file}"), bytes);
    }
    put(format!("{dir}/modules.order"), order.into());
    put(
        format!("{dir}/modules.builtin"),
        "kernel/fs/ext4/ext4.ko\n".into(),
    );
    put(
        format!("{dir}/modules.builtin.modinfo"),
        "ext4.alias=fs-ext4\0ext4.license=GPL\0".into(),
    );
    let modules = select(&tree, VERSION, &wanted).unwrap();
    let files = depmod(&tree, VERSION, &modules).unwrap();
    (tree, files)
}

/// Writes the tree to a directory, using `lib/` instead of `usr/lib/` because kmod before version
/// 31 only searches there.
fn write(tree: &Tree, to: &Path) {
    for (path, entry) in tree.iter() {
        if let (Kind::File(body), Some(below)) = (&entry.kind, path.as_str().strip_prefix("usr/")) {
            let file = to.join(below);
            fs_err::create_dir_all(file.parent().unwrap()).unwrap();
            fs_err::write(file, body.bytes()).unwrap();
        }
    }
}

fn tool(name: &str) -> Command {
    let sbin = Path::new("/usr/sbin").join(name);
    Command::new(if sbin.exists() { sbin } else { name.into() })
}

fn lines(text: &[u8]) -> BTreeSet<String> {
    let text = String::from_utf8_lossy(text).into_owned();
    text.lines()
        .filter(|line| !line.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

#[test]
fn recipes_modules_bring_all_their_soft_dependencies() {
    let mut tree = Tree::new();
    for (name, softdep) in [
        ("cifs", "gcm"),
        ("gcm", "post: ctr"),
        ("ctr", ""),
        ("xts", ""),
    ] {
        let info = [format!("name={name}"), format!("softdep={softdep}")];
        let path = TreePath::new(&format!("usr/lib/modules/{VERSION}/kernel/{name}.ko")).unwrap();
        let module = testing::module(&[&info[0], &info[1]], &[], &[]);
        tree.put_file(path, Meta::root(0o644, Epoch::ZERO), module);
    }
    let wanted = [WantedModule::from_recipe(&"cifs".parse().unwrap())];
    let modules = select(&tree, VERSION, &wanted).unwrap();
    let names: Vec<&str> = modules.all.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(names, ["cifs", "ctr", "gcm"]);
}

#[test]
fn indexes_match_depmod_output() {
    let (tree, files) = indexed();
    let dir = tempfile::tempdir().unwrap();
    write(&tree, dir.path());
    let status = tool("depmod")
        .arg("-b")
        .arg(dir.path())
        .arg(VERSION)
        .status()
        .unwrap();
    assert!(status.success());
    let modules = dir.path().join("lib/modules").join(VERSION);
    for (name, ours) in &files {
        let theirs = fs_err::read(modules.join(name)).unwrap();
        if name.ends_with(".bin") {
            assert_eq!(index::read(ours), index::read(&theirs), "{name}");
        } else {
            assert_eq!(lines(ours), lines(&theirs), "{name}");
        }
    }
}

#[test]
fn modprobe_reads_the_binary_indexes() {
    let (tree, files) = indexed();
    let dir = tempfile::tempdir().unwrap();
    write(&tree, dir.path());
    let modules = dir.path().join("lib/modules").join(VERSION);
    for (name, bytes) in &files {
        // Omit the text indexes, so that modprobe has to use the binary ones.
        if name.ends_with(".bin") || *name == "modules.softdep" {
            fs_err::write(modules.join(name), bytes).unwrap();
        }
    }
    let shown = |what: &str| {
        let output = tool("modprobe")
            .args(["--show-depends", "-S", VERSION, "-d"])
            .arg(dir.path())
            .arg(what)
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        text.lines()
            .map(|line| {
                let file = line.split_whitespace().last().unwrap();
                file.rsplit('/').next().unwrap().to_owned()
            })
            .collect::<Vec<_>>()
    };
    assert_eq!(shown("vfat"), ["fat.ko", "vfat.ko"]);
    assert_eq!(shown("fs-vfat"), ["fat.ko", "vfat.ko"]);
    // Includes hard dependencies, and both `pre` and `post` soft dependencies.
    let all = [
        "net_failover.ko",
        "fuse.ko",
        "virtio_net.ko",
        "fat.ko",
        "vfat.ko",
    ];
    assert_eq!(shown("virtio:d00000001v1AF4"), all);
    assert_eq!(shown("x-yb-z"), all);
    assert_eq!(shown("symbol:fat_sync"), ["fat.ko"]);
    assert_eq!(shown("fs-ext4"), ["ext4"]);
    assert!(shown("nothing-of-the-kind").is_empty());
}

#[test]
fn reports_all_missing_modules_at_once() {
    let (tree, _) = indexed();
    let maybe = WantedModule {
        optional: true,
        ..want("maybe", LoadStage::Early)
    };
    let early = |name| want(name, LoadStage::Early);
    let wanted = [early("gone"), early("vfat"), early("lost"), maybe];
    let error = select(&tree, VERSION, &wanted).unwrap_err();
    assert_matches!(&error, SelectError::Missing { names, .. } if *names == ["gone", "lost"]);
}

#[test]
fn early_modules_load_after_their_dependencies() {
    let (tree, _) = indexed();
    let wanted = [
        want("virtio_net", LoadStage::Late),
        want("virtio_blk", LoadStage::Found),
        want("vfat", LoadStage::Early),
    ];
    let modules = select(&tree, VERSION, &wanted).unwrap();
    assert_eq!(modules.early, ["fat", "vfat"]);
    assert_eq!(modules.found, ["virtio_blk"]);
    // Only initramfs modules retain their decompressed ELF data.
    let has_elf = |name| !modules.get(name).unwrap().elf.is_empty();
    assert!(has_elf("fat") && has_elf("virtio_blk") && !has_elf("net_failover"));
}

/// A recipe with custom additions gets all modules except those that no server needs and their
/// dependents.
#[test]
fn server_modules_are_those_kept_by_prune_txt() {
    let (mut tree, _) = indexed();
    let dir = format!("usr/lib/modules/{VERSION}/kernel");
    let mut put = |file: &str, needs: &str| {
        let name = file.rsplit('/').next().unwrap().trim_end_matches(".ko");
        let (name, needs) = (format!("name={name}"), format!("depends={needs}"));
        let module = testing::module(&[&name, &needs], &[], &[]);
        let path = TreePath::new(&format!("{dir}/{file}")).unwrap();
        tree.put_file(path, Meta::root(0o644, Epoch::ZERO), module);
    };
    put("drivers/net/bonding/bonding.ko", "");
    put("sound/core/snd.ko", "");
    put("drivers/usb/misc/speaker.ko", "lost");
    put("drivers/usb/misc/lamp.ko", "speaker");
    let wanted = server_modules(&tree, VERSION, &Overlays::builtin()).unwrap();
    let modules = select(&tree, VERSION, &wanted).unwrap();
    let names: BTreeSet<&str> = modules.all.iter().map(|one| one.name.as_str()).collect();
    assert!(
        names.contains("bonding") && names.contains("virtio_net"),
        "{names:?}"
    );
    for kind in ["snd", "speaker", "lamp"] {
        assert!(!names.contains(kind), "{names:?}");
    }
}
