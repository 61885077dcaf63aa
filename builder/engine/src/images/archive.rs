//! Deterministic gzip-compressed tar archives of trees.
//!
//! An archive is written in parts, each a separate gzip member (RFC 1952 2.2), so content shared by
//! all nodes is compressed only once. Any gzip reader treats the members as one stream. Member
//! headers carry no name, timestamp or OS, and every entry is owned by root.

use flate2::{Compression, GzBuilder};
use imgbuild_base::{Body, Entry, Epoch, Kind, Meta, Tree, TreePath};
use std::io::{self, Read, Write};
use tar::{EntryType, Header};

/// Two blocks of zeros end an archive (POSIX.1-2024, pax, "ustar Interchange Format").
const END: [u8; 1024] = [0; 1024];

/// Compresses a tree's entries in path order. Another part must follow.
pub(crate) fn compress_part(tree: &Tree) -> io::Result<Vec<u8>> {
    gzip_bytes(&tar_entries(tree)?)
}

/// Compresses a tree's entries, followed by the end-of-archive marker.
pub(crate) fn last_part(tree: &Tree) -> io::Result<Vec<u8>> {
    let mut bytes = tar_entries(tree)?;
    bytes.extend(END);
    gzip_bytes(&bytes)
}

fn gzip_bytes(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let mut gzip = GzBuilder::new().write(Vec::new(), Compression::default());
    gzip.write_all(bytes)?;
    gzip.finish()
}

fn tar_entries(tree: &Tree) -> io::Result<Vec<u8>> {
    let mut tar = tar::Builder::new(Vec::new());
    for (path, entry) in tree.iter() {
        append_entry(&mut tar, path, entry)?;
    }
    let mut bytes = tar.into_inner()?;
    bytes.truncate(bytes.len().saturating_sub(END.len()));
    Ok(bytes)
}

fn append_entry(tar: &mut tar::Builder<Vec<u8>>, path: &TreePath, entry: &Entry) -> io::Result<()> {
    let Meta {
        mode,
        uid,
        gid,
        mtime,
        capabilities,
    } = entry.meta;
    if (uid, gid) != (0, 0) {
        return Err(io::Error::other(format!(
            "/{path} belongs to {uid}:{gid}: user ids differ between machines, so all files in an \
             overlay archive must belong to root"
        )));
    }
    if capabilities.is_some() {
        return Err(io::Error::other(format!(
            "/{path} has file capabilities, which overlay archives do not support"
        )));
    }
    let mut header = Header::new_gnu();
    header.set_mode(u32::from(mode));
    header.set_mtime(mtime.seconds());
    header.set_uid(0);
    header.set_gid(0);
    header.set_username("root")?;
    header.set_groupname("root")?;
    header.set_size(0);
    match &entry.kind {
        Kind::Directory => {
            header.set_entry_type(EntryType::Directory);
            tar.append_data(&mut header, format!("{path}/"), io::empty())
        }
        Kind::File(body) => {
            header.set_entry_type(EntryType::Regular);
            header.set_size(body.bytes().len() as u64);
            tar.append_data(&mut header, path.as_str(), &body.bytes()[..])
        }
        Kind::Symlink(target) => {
            header.set_entry_type(EntryType::Symlink);
            tar.append_link(&mut header, path.as_str(), target)
        }
        Kind::CharDevice { .. } => Err(io::Error::other(format!(
            "/{path} is a device: overlay archives contain only files, directories and links"
        ))),
    }
}

/// Reads an archive into a tree.
pub(crate) fn read(bytes: &[u8]) -> io::Result<Tree> {
    let mut tree = Tree::new();
    let mut archive = tar::Archive::new(flate2::bufread::MultiGzDecoder::new(bytes));
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let path = TreePath::new(path.trim_end_matches('/')).map_err(io::Error::other)?;
        let header = entry.header();
        let mtime = Epoch::try_from(header.mtime()?).map_err(io::Error::other)?;
        let mode = u16::try_from(header.mode()?).map_err(io::Error::other)?;
        let meta = Meta::root(mode, mtime);
        let kind = match header.entry_type() {
            EntryType::Directory => Kind::Directory,
            EntryType::Symlink => {
                let target = entry.link_name_bytes().unwrap_or_default();
                Kind::Symlink(String::from_utf8_lossy(&target).into_owned())
            }
            EntryType::Regular => {
                let mut body = Vec::new();
                entry.read_to_end(&mut body)?;
                Kind::File(Body::new(body))
            }
            other => return Err(io::Error::other(format!("/{path} is of type {other:?}"))),
        };
        tree.put(path, Entry { meta, kind });
    }
    Ok(tree)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree(dir: &str) -> Tree {
        let path = |text: &str| TreePath::new(text).unwrap();
        let epoch = Epoch::from_u32(1_700_000_000);
        let mut tree = Tree::new();
        tree.put_dir(path(dir), Meta::root(0o700, epoch));
        let long = format!("{dir}/{}/{}", "long".repeat(30), "name".repeat(30));
        tree.put_file(path(&long), Meta::root(0o600, epoch), "key");
        let target = format!("/{long}");
        tree.put_link(path(&format!("{dir}/link")), target, epoch);
        tree
    }

    #[test]
    fn concatenated_parts_form_one_archive() {
        let mut archive = compress_part(&tree("a")).unwrap();
        archive.extend(last_part(&tree("b")).unwrap());
        let mut both = tree("a");
        both.merge(tree("b")).unwrap();
        assert_eq!(read(&archive).unwrap(), both);
        // The header has no name, timestamp or OS (RFC 1952 2.3.1).
        assert_eq!(archive[..8], [0x1f, 0x8b, 8, 0, 0, 0, 0, 0]);
        assert_eq!(archive[9], 255);
    }

    #[test]
    fn rejects_files_not_owned_by_root() {
        let mut tree = tree("a");
        for (_, entry) in tree.iter_mut() {
            entry.meta.uid = 7;
        }
        let error = last_part(&tree).unwrap_err().to_string();
        assert!(error.contains("/a belongs to 7:0"), "{error}");
    }
}
