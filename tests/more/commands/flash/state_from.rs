//! `flash --state-from` moves a node to a different disk. `tests/long/upgrades/space.rs` boots the
//! result.

use super::keep_state::{assert_has_system, flash};
use super::{MIB, built, bytes};
use crate::support::fixtures::inputs::assert_says;
use crate::support::{boot_range, imgbuild, must, must_fail, scratch, tool};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The size of the old state partition. It ends within a MiB.
const STATE: u64 = 40 * MIB + 512;

fn shell(disk: &Path, script: &str) {
    must(Command::new("sh").args(["-ec", script]).arg(disk));
}

/// Copies an image, and adds a state partition with data at both ends.
fn used_disk(dir: &Path, image: &Path) -> PathBuf {
    let (disk, start) = (dir.join("old"), boot_range(image).end / 512);
    let (image, sectors) = (image.display(), STATE / 512);
    let script = format!(
        "cp {image} $0; truncate -s +64M $0
        echo {start},{sectors} | sfdisk -q --append --no-tell-kernel $0
        for sector in {start} $(({start} + {sectors} - 8)); do
            dd if=/dev/urandom of=$0 seek=$sector count=8 conv=notrunc
        done"
    );
    shell(&disk, &script);
    disk
}

#[track_caller]
fn assert_same_state(old: &Path, new: &Path) {
    let state = |disk: &Path| {
        let table = tool("sfdisk", &["--json", disk.to_str().unwrap()]);
        let table: serde_json::Value = serde_json::from_str(&table).unwrap();
        let partitions = table["partitiontable"]["partitions"].as_array().unwrap();
        let field = |name: &str| partitions.last().unwrap()[name].as_u64().unwrap() * 512;
        bytes(disk, field("start"), field("size"))
    };
    assert!(state(old) == state(new));
}

#[test]
fn copies_the_state_behind_a_larger_boot_partition() {
    let (dir, recipe) = (scratch(), &built().recipe);
    let old = used_disk(dir.path(), &built().image());
    let new = dir.path().join("new");
    shell(&old, "touch -d @1 $0");
    shell(
        &new,
        "dd if=/dev/urandom of=$0 bs=1M seek=210 count=2; truncate -s 1600M $0",
    );
    must(flash(recipe, &new).arg("--state-from").arg(&old));

    assert_eq!(boot_range(&new), MIB..201 * MIB);
    assert_same_state(&old, &new);
    // As with any image, the backup GPT moves to the end of the disk when the node boots.
    shell(&new, "truncate -s 242M $0");
    assert_has_system(&new, recipe);
    must(imgbuild().arg("inspect").arg(&new));
    let [old, new] = [old, new].map(|disk| fs_err::metadata(disk).unwrap());
    assert_eq!(old.mtime(), 1);
    assert!(new.blocks() < old.blocks() + STATE / 1024, "not sparse");
}

#[test]
fn refuses_before_it_writes() {
    let dir = scratch();
    let new = dir.path().join("new");
    shell(&new, "truncate -s 400M $0");
    let refuses = |old: &Path, reason: &str| {
        let error = must_fail(built().flash(&new).arg("--state-from").arg(old), 10);
        assert_says(&error, &[reason]);
        assert!(!error.contains("without --keep-state"), "{error}");
        assert_eq!(fs_err::metadata(&new).unwrap().blocks(), 0);
    };
    refuses(&new, "also the disk to write to");
    refuses(&built().image(), "no state partition");
    let old = used_disk(dir.path(), &built().out.join("etcd-1.img"));
    refuses(&old, "it is the disk of etcd-1");

    let old = used_disk(dir.path(), &built().image());
    shell(&old, "echo ,+ | sfdisk -q -N 3 --no-tell-kernel $0");
    refuses(
        &old,
        "it has 400 MiB, but the new system and the old /var need",
    );
    let start = boot_range(&old).end / 512;
    shell(
        &old,
        &format!("printf 'LUKS\\272\\276' | dd of=$0 seek={start} conv=notrunc"),
    );
    refuses(&old, "it is encrypted");
}
