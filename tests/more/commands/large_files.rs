//! Commands that read images, on images with large files.

use crate::support::fixtures::inputs::without_etcd;
use crate::support::{any_image, build, imgbuild, must, on_boot_partition, scratch};
use imgbuild_base::{Digest, Epoch, Meta, Tree, TreePath};
use imgbuild_formats::squashfs::{self, SquashOptions};
use serde_json::Value;
use std::io::Cursor;

/// Returns a layer with a single file of 70 MiB.
fn large_layer() -> Vec<u8> {
    let mut tree = Tree::new();
    let path = TreePath::new("large").unwrap();
    tree.put_file(path, Meta::root(0o644, Epoch::ZERO), vec![0; 70 << 20]);
    let mut layer = Cursor::new(Vec::new());
    squashfs::write(&tree, &SquashOptions::new(Epoch::ZERO), &mut layer).unwrap();
    layer.into_inner()
}

#[test]
fn inspect_reads_layers_with_more_than_64_mib() {
    let dir = scratch();
    let recipe = without_etcd(dir.path());
    let mut text = fs_err::read_to_string(&recipe).unwrap();
    for (name, mib) in [("one", 33), ("two", 34)] {
        let file = fs_err::File::create(dir.path().join(name)).unwrap();
        file.set_len(mib << 20).unwrap();
        text += &format!("[[file]]\npath = \"/opt/{name}\"\nsource = \"{name}\"\n");
    }
    fs_err::write(&recipe, text).unwrap();
    let image = any_image(&build(recipe.to_str().unwrap(), &dir.path().join("out")));

    let layer = large_layer();
    let file = dir.path().join("layer");
    fs_err::write(&file, &layer).unwrap();
    let name = format!("::layers/15-large-{}.squashfs", Digest::of(&layer).short());
    on_boot_partition("mcopy", &image, &[file.to_str().unwrap(), &name]);

    let found = must(imgbuild().args(["inspect", "--json"]).arg(&image));
    let found: Value = serde_json::from_str(found.lines().last().unwrap()).unwrap();
    let found = found.to_string();
    for expected in ["15-large-", "\"ns1\"", "/etc/site/site.crt"] {
        assert!(found.contains(expected), "{expected}: {found}");
    }
}
