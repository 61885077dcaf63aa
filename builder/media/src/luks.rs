//! The header of an encrypted state partition (LUKS2 On-Disk Format Specification, 2.1).

use imgbuild_base::Digest;
use imgbuild_cluster::identity;
use imgbuild_formats::source::Source;

/// Returns the UUID, without dashes, of the LUKS volume at offset `start`.
pub(crate) fn read_uuid(disk: &(impl Source + ?Sized), start: u64) -> Option<String> {
    let header = disk.bytes(start, 204).ok()?;
    let is_luks = header.starts_with(b"LUKS\xba\xbe");
    is_luks.then(|| String::from_utf8_lossy(&header[168..]).replace('-', ""))
}

/// Returns the UUID that `overlays/initramfs/encrypted` assigns to a node's state partition.
pub(crate) fn state_uuid(cluster: &str, node: &str) -> String {
    format!(
        "{:.32}",
        Digest::of(identity::render_json(cluster, node).as_bytes())
    )
}
