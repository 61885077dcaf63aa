use super::error::OciError;
use imgbuild_base::{Digest, Entry, FileCapabilities, Hashed, Kind, Tree};
use std::collections::BTreeSet;
use std::io::{self, Write};
use tar::{Builder, EntryType, Header};

/// A layer's files and the metadata of its tar archive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct OciLayer {
    /// SHA-256 of the archive.
    pub(super) digest: Digest,
    /// The archive size in bytes.
    pub(super) size: u64,
    /// The UIDs that own the layer's files.
    pub(super) users: BTreeSet<u32>,
    pub(super) groups: BTreeSet<u32>,
    pub(super) root: Tree,
}

impl OciLayer {
    pub(super) fn from_tree(root: &Tree) -> Result<Self, OciError> {
        let (digest, size) = write_tar(root, Hashed::new(io::sink()))?.finish();
        let owners = |id: fn(&Entry) -> u32| root.iter().map(|(_, entry)| id(entry)).collect();
        Ok(Self {
            digest,
            size,
            users: owners(|entry| entry.meta.uid),
            groups: owners(|entry| entry.meta.gid),
            root: root.clone(),
        })
    }
}

/// Writes the tree as a POSIX ustar archive, with entries in tree order, no leading slashes and two
/// zero blocks at the end.
pub(super) fn write_tar<W: Write>(root: &Tree, out: W) -> Result<W, OciError> {
    let mut archive = Builder::new(out);
    for (path, entry) in root.iter() {
        append_entry(&mut archive, path.as_str(), entry).map_err(|source| OciError::Archive {
            path: path.to_string(),
            source,
        })?;
    }
    archive.into_inner().map_err(|source| OciError::Archive {
        path: String::new(),
        source,
    })
}

fn append_entry<W: Write>(archive: &mut Builder<W>, path: &str, entry: &Entry) -> io::Result<()> {
    if let Some(capabilities) = entry.meta.capabilities {
        let key = format!("SCHILY.xattr.{}", FileCapabilities::ATTRIBUTE);
        archive.append_pax_extensions([(key.as_str(), &capabilities.encode()[..])])?;
    }
    let mut header = Header::new_ustar();
    header.set_mode(u32::from(entry.meta.mode));
    header.set_uid(u64::from(entry.meta.uid));
    header.set_gid(u64::from(entry.meta.gid));
    header.set_mtime(entry.meta.mtime.seconds());
    header.set_size(0);
    match &entry.kind {
        Kind::Directory => {
            header.set_entry_type(EntryType::Directory);
            archive.append_data(&mut header, format!("{path}/"), io::empty())
        }
        Kind::File(body) => {
            header.set_entry_type(EntryType::Regular);
            header.set_size(body.bytes().len() as u64);
            archive.append_data(&mut header, path, body.bytes().as_ref())
        }
        Kind::Symlink(target) => {
            header.set_entry_type(EntryType::Symlink);
            archive.append_link(&mut header, path, target)
        }
        Kind::CharDevice { major, minor } => {
            header.set_entry_type(EntryType::Char);
            header.set_device_major(*major)?;
            header.set_device_minor(*minor)?;
            archive.append_data(&mut header, path, io::empty())
        }
    }
}
