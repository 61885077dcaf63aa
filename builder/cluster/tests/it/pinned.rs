//! Pins whole node layers bit for bit: the same recipe, lock and secret must produce the same layer
//! on every machine, and no change to it may pass unnoticed.

use crate::common::{self, NOW};
use imgbuild_base::{Digest, Epoch, Tree};
use imgbuild_formats::squashfs::{self, SquashOptions};
use imgbuild_recipe::{LockInputs, Recipe};
use std::io::Cursor;

fn image(tree: &Tree) -> Vec<u8> {
    let mut image = Cursor::new(Vec::new());
    let options = SquashOptions::new(Epoch::from_u32(NOW));
    let summary = squashfs::write(tree, &options, &mut image).unwrap();
    assert_eq!(summary.unprotected.get(), 0, "every block has a checksum");
    image.into_inner()
}

/// Loads a recipe with a lock that records no validity of certificates and no lifetime of /srv, as
/// version 0.2.0 wrote it.
fn load_with_older_lock(text: &str) -> Recipe {
    let dir = tempfile::tempdir().unwrap();
    let inputs = LockInputs::of(&common::recipe(text));
    let lines: String = inputs
        .iter()
        .map(|(key, value)| format!("{key:?} = {value:?}\n"))
        .collect();
    fs_err::write(
        dir.path().join("old.lock"),
        format!("version = 1\n[inputs]\n{lines}"),
    )
    .unwrap();
    let path = dir.path().join("old.toml");
    fs_err::write(&path, text).unwrap();
    let source = imgbuild_recipe::find(path.to_str().unwrap(), dir.path()).unwrap();
    source.load().unwrap().recipe
}

#[test]
fn layers_are_pinned() {
    let recipes = [common::VM_3NODE, common::PI_2NODE].map(load_with_older_lock);
    let found: Vec<String> = recipes
        .iter()
        .flat_map(common::layers)
        .map(|(node, tree)| format!("{node} {}", Digest::of(&image(&tree)).short()))
        .collect();
    assert_eq!(
        found,
        [
            "n1 ce6bac5d",
            "n2 3bb301bd",
            "n3 e6ae1cfd",
            "controller-0 91c60ed5",
            "controller-1 0861272e"
        ],
        "this changes every node's layer"
    );
}

/// Flips bits throughout a layer, one at a time.
#[test]
fn flipped_bit_is_detected_or_harmless() {
    let (_, tree) = common::layers(&common::vm_3node()).remove(0);
    let mut image = image(&tree);
    let whole = squashfs::read(&image).unwrap();
    let mut refused = 0;
    // The step is coprime with both eight and the block size.
    for bit in (0..image.len() * 8).step_by(97) {
        image[bit / 8] ^= 1 << (bit % 8);
        match squashfs::read(&image) {
            Ok(tree) => assert!(tree == whole, "bit {bit} is read as another tree"),
            Err(_) => refused += 1,
        }
        image[bit / 8] ^= 1 << (bit % 8);
    }
    assert!(refused * 97 > image.len() * 4, "{refused} refused");
}
