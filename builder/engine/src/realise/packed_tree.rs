//! Packs a small tree of public files into a single store object.
//!
//! The object consists of the index length (eight bytes, little-endian), the index as JSON, and the
//! concatenated file bodies. Each index entry has a path and mode, an owner unless it is root, and
//! any capabilities. Files also have the offset, length and digest of their body, and links have
//! their target.

use bytes::Bytes;
use imgbuild_base::{Body, Digest, Entry, Epoch, FileCapabilities, Kind, Meta, Tree, TreePath};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct PackedEntry {
    path: TreePath,
    mode: u16,
    mtime: Epoch,
    body: Option<PackedBody>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    link: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<(u32, u32)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    capabilities: Option<FileCapabilities>,
}

#[derive(Serialize, Deserialize)]
struct PackedBody {
    offset: usize,
    len: usize,
    digest: Digest,
}

/// An error encoding or decoding a packed tree.
#[derive(Debug, thiserror::Error)]
pub enum PackError {
    #[error("/{0} is {1}: only files, links and directories can be packed")]
    Kind(TreePath, &'static str),
    #[error("the index of a packed tree is damaged: {0}")]
    Index(#[from] serde_json::Error),
    #[error("a packed tree is truncated")]
    Short,
}

/// Serialises a tree.
pub(crate) fn encode(tree: &Tree) -> Result<Vec<u8>, PackError> {
    let mut rows = Vec::new();
    let (mut bodies, mut end) = (Vec::new(), 0);
    for (path, entry) in tree.iter() {
        let (body, link) = match &entry.kind {
            Kind::Directory => (None, None),
            Kind::Symlink(target) => (None, Some(target.clone())),
            Kind::File(body) => {
                let window = PackedBody {
                    offset: end,
                    len: body.bytes().len(),
                    digest: body.digest(),
                };
                end += window.len;
                bodies.push(&body.bytes()[..]);
                (Some(window), None)
            }
            other => return Err(PackError::Kind(path.clone(), other.describe())),
        };
        let Meta {
            mode,
            uid,
            gid,
            mtime,
            capabilities,
        } = entry.meta;
        rows.push(PackedEntry {
            path: path.clone(),
            mode,
            mtime,
            body,
            link,
            owner: Some((uid, gid)).filter(|owner| *owner != (0, 0)),
            capabilities,
        });
    }
    let index = serde_json::to_vec(&rows)?;
    let length = (index.len() as u64).to_le_bytes();
    let mut parts = vec![&length[..], &index];
    parts.extend(bodies);
    Ok(parts.concat())
}

/// Decodes the output of [`encode`]. File bodies are slices of `object`.
pub(crate) fn decode(object: &Bytes) -> Result<Tree, PackError> {
    let length = object.get(..8).ok_or(PackError::Short)?;
    let length = u64::from_le_bytes(length.try_into().map_err(|_| PackError::Short)?);
    let end = usize::try_from(length)
        .ok()
        .and_then(|length| length.checked_add(8))
        .ok_or(PackError::Short)?;
    let index = object.get(8..end).ok_or(PackError::Short)?;
    let rows: Vec<PackedEntry> = serde_json::from_slice(index)?;
    let bodies = object.slice(end..);
    let mut tree = Tree::new();
    for row in rows {
        let kind = match (row.body, row.link) {
            (None, None) => Kind::Directory,
            (None, Some(target)) => Kind::Symlink(target),
            (
                Some(PackedBody {
                    offset,
                    len,
                    digest,
                }),
                _,
            ) => {
                let end = offset.checked_add(len).ok_or(PackError::Short)?;
                if end > bodies.len() {
                    return Err(PackError::Short);
                }
                Kind::File(Body::known(bodies.slice(offset..end), digest))
            }
        };
        let (uid, gid) = row.owner.unwrap_or_default();
        let meta = Meta {
            capabilities: row.capabilities,
            ..Meta::root(row.mode, row.mtime).owned_by(uid, gid)
        };
        tree.put(row.path, Entry { meta, kind });
    }
    Ok(tree)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn round_trips() {
        let mut tree = Tree::new();
        let path = TreePath::new("EFI/BOOT/BOOTX64.EFI").unwrap();
        let epoch = Epoch::from_u32(7);
        tree.put_file(path, Meta::root(0o644, epoch), "kernel");
        let path = TreePath::new("etc/shadow").unwrap();
        tree.put_file(path, Meta::root(0o640, epoch).owned_by(0, 42), "");
        tree.put_link(TreePath::new("bin").unwrap(), "usr/bin", epoch);
        let object = Bytes::from(encode(&tree).unwrap());
        assert_eq!(decode(&object).unwrap(), tree);
        assert_matches!(
            decode(&object.slice(..object.len() - 1)),
            Err(PackError::Short)
        );
    }

    #[test]
    fn rejects_device_files() {
        let mut tree = Tree::new();
        let kind = Kind::CharDevice { major: 1, minor: 3 };
        let meta = Meta::root(0o666, Epoch::ZERO);
        tree.put(TreePath::new("a").unwrap(), Entry { meta, kind });
        assert_matches!(encode(&tree), Err(PackError::Kind(..)));
    }
}
