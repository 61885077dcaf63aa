//! `flash --keep-state` replaces the system on a card that a node has used.

use super::{built, bytes, card, small_recipe};
use crate::support::fixtures::etcd_archive;
use crate::support::fixtures::inputs::assert_says;
use crate::support::servers::debian_archive::Archive;
use crate::support::{boot_range, extract_boot, imgbuild, must, must_fail, run, scratch, tool};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) fn flash(recipe: &Path, card: &Path) -> Command {
    let mut flash = imgbuild();
    flash.arg("flash").arg(recipe).arg("etcd-0");
    flash.arg(card).arg("--yes");
    flash
}

/// Copies `vm-3node` to `dir`, with more keys in `[image]`.
fn with_image_keys(dir: &Path, keys: &str) -> PathBuf {
    let recipe = small_recipe(dir);
    let text = fs_err::read_to_string(&recipe).unwrap();
    let text = text.replacen("[image]\n", &format!("[image]\n{keys}\n"), 1);
    fs_err::write(&recipe, text).unwrap();
    recipe
}

/// Asserts that the card is intact and has the same boot files as the recipe's image.
#[track_caller]
pub(super) fn assert_has_system(card: &Path, recipe: &Path) {
    let dir = scratch();
    let [out, found, wanted, volume] =
        ["out", "found", "wanted", "volume"].map(|name| dir.path().join(name));
    let path = card.to_str().unwrap();
    assert_says(&tool("sgdisk", &["--verify", path]), &["No problems found"]);
    assert!(tool("sfdisk", &["--list", path]).contains("Linux filesystem"));
    let boot = boot_range(card);
    fs_err::write(&volume, bytes(card, boot.start, boot.end - boot.start)).unwrap();
    must(Command::new("fsck.fat").arg("-n").arg(volume));

    let mut build = imgbuild();
    build.arg("build").arg(recipe).args(["--node", "etcd-0"]);
    must(build.arg("--out").arg(&out));
    extract_boot(card, &found);
    extract_boot(&out.join("etcd-0.img"), &wanted);
    must(Command::new("diff").arg("-r").arg(found).arg(wanted));
}

/// Creates a card as a node leaves it, with a state partition after the boot partition. Returns the
/// card and that partition's offset and contents.
fn card_with_state(dir: &Path, recipe: &Path) -> (PathBuf, u64, Vec<u8>) {
    let card = card(dir, 700);
    must(&mut flash(recipe, &card));
    let path = card.to_str().unwrap();
    let table = tool("sfdisk", &["--json", path]);
    let table: serde_json::Value = serde_json::from_str(&table).unwrap();
    let boot = &table["partitiontable"]["partitions"][0];
    let end = boot["start"].as_u64().unwrap() + boot["size"].as_u64().unwrap();
    let start = end.next_multiple_of(2048);
    let script =
        format!("echo 'start={start}, type=linux, name=state' | sfdisk --quiet --append \"$0\"");
    must(Command::new("sh").args(["-c", &script, path]));
    let state = dir.join("state");
    tool(
        "mke2fs",
        &["-q", "-t", "ext4", state.to_str().unwrap(), "32M"],
    );
    let state = fs_err::read(state).unwrap();
    let file = fs_err::OpenOptions::new().write(true).open(&card).unwrap();
    file.file().write_all_at(&state, start * 512).unwrap();
    (card, start * 512, state)
}

#[test]
fn preserves_the_nodes_data() {
    let dir = scratch();
    let (card, state, data) = card_with_state(dir.path(), &built().recipe);
    let other = |node: &str, device: &Path| {
        let mut flash = imgbuild();
        flash
            .arg("flash")
            .arg(&built().recipe)
            .arg(node)
            .arg(device);
        flash.args(["--yes", "--keep-state"]);
        flash
    };
    let before = bytes(&card, 0, state);
    let error = must_fail(&mut other("etcd-1", &card), 10);
    assert_says(
        &error,
        &["disk of etcd-0 of the cluster vm-3node, not of etcd-1"],
    );
    assert!(bytes(&card, 0, state) == before, "it was written to");

    // Flash a different system for the same node.
    let changed = small_recipe(&dir.path().join("changed"));
    let text = fs_err::read_to_string(&changed).unwrap();
    fs_err::write(&changed, text + "\n[kernel]\nargs = [\"quiet\"]\n").unwrap();
    must(flash(&changed, &card).arg("--keep-state"));
    assert!(bytes(&card, state, data.len() as u64) == data);
    assert_has_system(&card, &changed);

    // A card without node data has no state to keep.
    let empty = dir.path().join("empty");
    fs_err::copy(built().image(), &empty).unwrap();
    let error = must_fail(&mut other("etcd-0", &empty), 10);
    assert_says(&error, &["no state partition", "without --keep-state"]);
}

#[test]
fn larger_system_gets_the_free_space_that_is_left() {
    let dir = scratch();
    let grown_by = |size: &str| {
        let recipe = with_image_keys(&dir.path().join(size), "boot_reserve = \"8M\"");
        let noise = recipe.with_file_name("noise");
        let script = "head -c \"$1\" /dev/urandom >\"$0\"";
        tool("sh", &["-c", script, noise.to_str().unwrap(), size]);
        let text = fs_err::read_to_string(&recipe).unwrap();
        let file = "[[file]]\npath = \"/opt/noise\"\nsource = \"noise\"\n";
        fs_err::write(&recipe, format!("{text}\n{file}")).unwrap();
        recipe
    };
    let (card, state, data) = card_with_state(dir.path(), &grown_by("1"));

    let before = bytes(&card, 0, state);
    let error = must_fail(flash(&grown_by("12M"), &card).arg("--keep-state"), 10);
    assert_says(&error, &["but the new system needs", "replace etcd-0"]);
    assert!(bytes(&card, 0, state) == before, "it was written to");

    let fitting = grown_by("4M");
    let output = run(flash(&fitting, &card).arg("--keep-state"));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert_says(&printed, &["keeps its size", "which leaves 4."]);
    assert!(bytes(&card, state, data.len() as u64) == data);
    assert_has_system(&card, &fitting);
}

/// An archive makes every package of its lock a dependency, so GRUB is first removed from that.
fn lock_without_grub(recipe: &Path) {
    let text = fs_err::read_to_string(recipe.with_extension("lock")).unwrap();
    let mut lock: toml::Table = text.parse().unwrap();
    let packages = lock["debian"]["package"].as_array_mut().unwrap();
    packages.retain(|package| package["name"].as_str() != Some("grub-pc-bin"));
    let dir = scratch();
    let file = dir.path().join("packages.lock");
    fs_err::write(&file, lock.to_string()).unwrap();
    let archive = Archive::of_lock(dir.path(), &file, "amd64");
    must(&mut etcd_archive::lock(recipe, &archive, &[]));
}

/// A hybrid image has one more partition, which changes the number of the state partition.
#[test]
fn firmware_may_change() {
    let dir = scratch();
    let hybrid = &built().recipe;
    let uefi = &with_image_keys(
        &dir.path().join("uefi"),
        "firmware = \"uefi\"\nsize = \"384M\"",
    );
    lock_without_grub(uefi);
    for (old, new) in [(hybrid, uefi), (uefi, hybrid)] {
        let (card, state, data) = card_with_state(dir.path(), old);
        must(flash(new, &card).arg("--keep-state"));
        assert!(bytes(&card, state, data.len() as u64) == data);
        assert_has_system(&card, new);
    }
}
