//! A snapshot of a root file system for comparison, with the type and owner of each path.

use bytes::Bytes;
use imgbuild_base::{Digest, FileCapabilities, Kind, Tree};
use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use tar::{Archive, EntryType};

/// Larger files are compared by digest only.
const LONGEST_TEXT: usize = 1 << 20;

/// The type and contents of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum What {
    Directory,
    File { digest: Digest, text: Option<Bytes> },
    Symlink(String),
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) what: What,
    pub(super) mode: u32,
    pub(super) uid: u64,
    pub(super) gid: u64,
    pub(super) capabilities: Option<FileCapabilities>,
}

/// Records keyed by path, without the leading `/`.
pub(super) type Records = BTreeMap<String, Record>;

impl What {
    pub(super) fn file(content: Bytes) -> Self {
        let digest = Digest::of(&content);
        let text = (content.len() <= LONGEST_TEXT && !content.contains(&0)).then_some(content);
        Self::File { digest, text }
    }
}

impl fmt::Display for What {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Directory => f.write_str("directory"),
            Self::File { digest, .. } => write!(f, "file {:.8}", digest.to_string()),
            Self::Symlink(target) => write!(f, "-> {target}"),
            Self::Other => f.write_str("device, pipe or socket"),
        }
    }
}

pub(super) fn of_tree(tree: &Tree) -> Records {
    let record = |(path, entry): (&imgbuild_base::TreePath, &imgbuild_base::Entry)| {
        let what = match &entry.kind {
            Kind::Directory => What::Directory,
            Kind::File(body) => What::file(body.bytes().clone()),
            Kind::Symlink(target) => What::Symlink(target.clone()),
            Kind::CharDevice { .. } => What::Other,
        };
        let record = Record {
            what,
            mode: entry.meta.mode.into(),
            uid: entry.meta.uid.into(),
            gid: entry.meta.gid.into(),
            capabilities: entry.meta.capabilities,
        };
        (path.as_str().to_owned(), record)
    };
    tree.iter().map(record).collect()
}

/// Reads the records from a tar archive. Entries for which `take` returns `true` are omitted.
pub(super) fn of_tar(tar: impl Read, mut take: impl FnMut(&str, &mut dyn Read) -> bool) -> Records {
    let mut records = Records::new();
    for entry in Archive::new(tar).entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = entry.path().unwrap().to_str().unwrap().to_owned();
        let path = path
            .trim_start_matches("./")
            .trim_end_matches('/')
            .to_owned();
        let link = entry
            .link_name()
            .unwrap()
            .map(|target| target.to_str().unwrap().to_owned());
        let what = match entry.header().entry_type() {
            _ if path.is_empty() || take(&path, &mut entry) => continue,
            EntryType::Directory => What::Directory,
            EntryType::Symlink => What::Symlink(link.unwrap()),
            EntryType::Link => {
                let first = &records[link.unwrap().trim_start_matches("./")];
                first.what.clone()
            }
            EntryType::Regular => {
                let mut content = Vec::new();
                entry.read_to_end(&mut content).unwrap();
                What::file(content.into())
            }
            _ => What::Other,
        };
        let capabilities = capabilities(&mut entry);
        let header = entry.header();
        let record = Record {
            what,
            mode: header.mode().unwrap() & 0o7777,
            uid: header.uid().unwrap(),
            gid: header.gid().unwrap(),
            capabilities,
        };
        records.insert(path, record);
    }
    records
}

fn capabilities(entry: &mut tar::Entry<'_, impl Read>) -> Option<FileCapabilities> {
    let extensions = entry.pax_extensions().unwrap().into_iter().flatten();
    let key = format!("SCHILY.xattr.{}", FileCapabilities::ATTRIBUTE);
    extensions
        .map(Result::unwrap)
        .find(|extension| extension.key_bytes() == key.as_bytes())
        .map(|extension| FileCapabilities::decode(extension.value_bytes()).unwrap())
}
