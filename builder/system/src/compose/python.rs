//! Gives Python a bytecode cache. Debian compiles modules when they are installed, which would
//! require running Python during the build.

use super::layout::literal_path;
use crate::packages::Feature;
use crate::{OverlayError, Overlays};
use imgbuild_base::{Epoch, Meta, Tree};
use std::collections::BTreeSet;

const PYTHON: &str = "usr/bin/python3";
const MODULE: &str = "usr/lib/python3/dist-packages/imgbuild_bytecode.py";
/// Python runs the `import` lines of such files when it starts.
const HOOK: &str = "usr/lib/python3/dist-packages/imgbuild_bytecode.pth";
const TMPFILES: &str = "usr/lib/tmpfiles.d/imgbuild-python.conf";

pub(super) fn add_cache(
    tree: &mut Tree,
    overlays: &Overlays,
    features: &BTreeSet<Feature>,
    epoch: Epoch,
) -> Result<(), OverlayError> {
    if tree.at(PYTHON).is_none() {
        return Ok(());
    }
    // A signed system must not run code from its disk's unsigned partition.
    let (dir, fallback) = if features.contains(&Feature::Verified) {
        ("/run/python", "RUNTIME_DIRECTORY")
    } else {
        ("/var/cache/python", "CACHE_DIRECTORY")
    };
    // A service with `ProtectSystem=strict` can write only to its own directories.
    let hook = format!(
        "import os, imgbuild_bytecode; \
         imgbuild_bytecode.keep_in({dir:?}, os.environ.get({fallback:?}))\n"
    );
    let meta = Meta::root(0o644, epoch);
    let module = overlays.bytes("base/imgbuild_bytecode.py")?;
    tree.put_file(literal_path(MODULE), meta, module.clone());
    tree.put_file(literal_path(HOOK), meta, hook);
    tree.put_file(
        literal_path(TMPFILES),
        meta,
        format!("d {dir} 1733 root root\n"),
    );
    Ok(())
}
