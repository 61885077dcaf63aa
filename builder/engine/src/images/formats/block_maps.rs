//! Writes a block map, `IMAGE.bmap`, next to each image, where bmaptool looks for it.

use crate::built::BuiltImage;
use crate::graph::StepName;
use crate::images::node_disk::{NodeDisk, block_maps};
use crate::output::OutDir;
use crate::project::request::BuildRequest;
use crate::realise::timing::run_timed;
use crate::steps::node;
use imgbuild_base::{AnyError, Digest, Hasher};
use std::io::Write as _;

/// Output format version. Changing it causes existing maps to be regenerated.
const VERSION: &str = "imgbuild block map 1";

/// A block map that needs to be written.
struct WantedBlockMap<'a> {
    name: String,
    key: Digest,
    disk: &'a NodeDisk<'a>,
}

/// Writes any missing or outdated block maps and records their paths in `images`.
pub(super) fn write(
    request: &BuildRequest,
    disks: &[NodeDisk<'_>],
    images: &mut [BuiltImage],
    out: &mut OutDir,
) -> Result<(), AnyError> {
    let mut missing = Vec::new();
    for image in images {
        let name = format!("{}.bmap", image.name);
        image.block_map = Some(out.path().join(&name));
        let own = |one: &&NodeDisk<'_>| image.belongs_to(&one.node.name);
        let Some(disk) = disks.iter().find(own) else {
            continue;
        };
        let key = block_map_key(disk);
        if out.unchanged_state(&name, key).is_none() {
            missing.push(WantedBlockMap { name, key, disk });
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    let step = StepName::new(node::DISK, "block maps");
    run_timed(&request.events, &step, || write_missing(&missing, out))
}

fn write_missing(missing: &[WantedBlockMap<'_>], out: &mut OutDir) -> Result<(), AnyError> {
    let read: Vec<&NodeDisk<'_>> = missing.iter().map(|map| map.disk).collect();
    let (texts, ranges) = block_maps(&read, out.ranges())?;
    out.record_ranges(ranges);
    for (map, text) in missing.iter().zip(texts) {
        out.write(&map.name, |mut file| file.write_all(text.as_bytes()))?;
        let owner = Some(&map.disk.node.name);
        out.record_image(&map.name, owner, map.key, Digest::of(text.as_bytes()))?;
    }
    Ok(())
}

fn block_map_key(disk: &NodeDisk<'_>) -> Digest {
    let mut hasher = Hasher::new();
    hasher.field(VERSION).field(disk.key.as_bytes());
    hasher.finish()
}
