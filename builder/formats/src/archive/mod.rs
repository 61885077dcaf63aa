//! Reads archives from outside into memory: tar, zip, and single compressed files.
//!
//! Formats are recognised by their content. Nothing is written to disk, and no link is followed: a
//! member whose name contains `..` or leads through a link is an error. Owners, set-user-ID bits
//! and extended attributes are dropped, so every entry belongs to root and has mode 0644 or 0755.

mod compression;
mod pax;

use bytes::Bytes;
use imgbuild_base::{Body, Bounded, ByteSize, Entry, Epoch, Kind, Meta, Tree, TreePath, Untrusted};
use pax::PaxRecords;
use std::io::{self, Cursor, Read};
use tar::EntryType;

/// Limits on the resources that one archive may use.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The total size of all members, unpacked.
    pub size: ByteSize,
    /// The number of files, links and directories.
    pub entries: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            size: ByteSize::mib(2048),
            entries: 200_000,
        }
    }
}

/// The longest name or link target, in bytes.
const LONGEST_NAME: usize = 1024;
/// The most components in a name.
const DEEPEST: usize = 64;
const TAR_BLOCK: u64 = 512;

#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    #[error("not a tar or zip archive")]
    Unknown,
    #[error("it is compressed with {0}, but only gzip, xz, zstd and bzip2 are supported")]
    Unsupported(&'static str),
    #[error("it is compressed twice")]
    CompressedTwice,
    #[error("the archive cannot be unpacked: {}", Untrusted(.0))]
    Read(#[from] io::Error),
    #[error("the archive is larger than {0} when unpacked")]
    TooLarge(ByteSize),
    #[error("the archive has more than {0} members")]
    TooMany(usize),
    #[error("the archive's member \"{}\" {problem}", Untrusted(name))]
    Member { name: String, problem: &'static str },
}

/// Unpacks a zip archive, or a tar archive that may be compressed with gzip, xz, zstd or bzip2.
///
/// # Errors
/// Fails if the archive is damaged, exceeds `limits` or has a member outside its tree.
pub fn unpack(archive: &[u8], limits: &Limits) -> Result<Tree, ArchiveError> {
    let mut members = UnpackedMembers {
        tree: Tree::new(),
        limits,
        size: 0,
        count: 0,
    };
    if is_zip(archive) && !is_tar(archive) {
        members.add_zip(archive)?;
    } else {
        let stream = open_if_compressed(archive)?.unwrap_or_else(|| Box::new(archive));
        members.add_tar(Bounded::new(stream, limits.size, "the archive"))?;
    }
    Ok(members.tree)
}

/// Decompresses a single file. Returns `None` if it is not compressed.
///
/// # Errors
/// Fails if the file is damaged or exceeds `limits`.
pub fn decompress(file: &[u8], limits: &Limits) -> Result<Option<Bytes>, ArchiveError> {
    let Some(stream) = open_if_compressed(file)? else {
        return Ok(None);
    };
    let mut plain = Vec::new();
    Bounded::new(stream, limits.size, "the file").read_to_end(&mut plain)?;
    Ok(Some(plain.into()))
}

/// Whether `file` is the output of a well-known compressor, supported or not.
pub fn is_compressed(file: &[u8]) -> bool {
    !matches!(open_if_compressed(file), Ok(None))
}

/// Whether `file` is a program or script in a supported compression. Reads only its start.
pub fn is_compressed_program(file: &[u8]) -> bool {
    let (Ok(Some(mut stream)), mut head) = (open_if_compressed(file), [0; 4]) else {
        return false;
    };
    stream.read_exact(&mut head).is_ok() && is_program(&head)
}

/// Whether `file` is a zip archive or an uncompressed tar archive.
pub fn is_archive(file: &[u8]) -> bool {
    is_zip(file) || is_tar(file)
}

/// Returns the mode for a file that comes without one: 0755 for programs and scripts, else 0644.
pub fn mode_for(content: &[u8]) -> u16 {
    file_mode(is_program(content))
}

fn is_program(content: &[u8]) -> bool {
    content.starts_with(b"\x7fELF") || content.starts_with(b"#!")
}

const fn file_mode(is_executable: bool) -> u16 {
    if is_executable { 0o755 } else { 0o644 }
}

fn is_zip(file: &[u8]) -> bool {
    file.starts_with(b"PK\x03\x04") || file.starts_with(b"PK\x05\x06")
}

/// Checks the first header's checksum, since the oldest tar format has no magic bytes.
fn is_tar(file: &[u8]) -> bool {
    let Some(block) = file.first_chunk::<512>() else {
        return false;
    };
    let mut header = tar::Header::from_byte_slice(block).clone();
    let written = header.cksum().ok();
    header.set_cksum();
    written == header.cksum().ok()
}

/// Returns a reader for the content of `file`, or `None` if it is not compressed.
fn open_if_compressed(file: &[u8]) -> Result<Option<Box<dyn Read + '_>>, ArchiveError> {
    // A tar archive starts with a name, which may resemble any magic bytes.
    if is_tar(file) {
        return Ok(None);
    }
    match compression::detect_unsupported_compressor(file) {
        Some(compressor) => Err(ArchiveError::Unsupported(compressor)),
        None => Ok(compression::open_decoder(file)?),
    }
}

fn member_error(name: &str, problem: &'static str) -> ArchiveError {
    ArchiveError::Member {
        name: name.chars().take(200).collect(),
        problem,
    }
}

fn decode_name(bytes: &[u8]) -> Result<String, ArchiveError> {
    let problem = match str::from_utf8(bytes) {
        Ok(text) if text.len() > LONGEST_NAME => "has a name or target of more than 1024 bytes",
        Ok(text) if text.contains(char::is_control) => "has a control character in its name",
        Ok(text) => return Ok(text.to_owned()),
        Err(_) => "has a name or target that is not UTF-8",
    };
    Err(member_error(&String::from_utf8_lossy(bytes), problem))
}

/// The members that have been read so far.
struct UnpackedMembers<'a> {
    tree: Tree,
    limits: &'a Limits,
    size: u64,
    count: usize,
}

impl UnpackedMembers<'_> {
    fn add_tar(&mut self, mut stream: impl Read) -> Result<(), ArchiveError> {
        let mut head = Vec::new();
        stream.by_ref().take(TAR_BLOCK).read_to_end(&mut head)?;
        if is_compressed(&head) {
            return Err(ArchiveError::CompressedTwice);
        }
        if !is_tar(&head) {
            return Err(ArchiveError::Unknown);
        }
        // GNU tar leaves the size of a volume label empty, which the tar crate refuses.
        if tar::Header::from_byte_slice(&head).entry_type().as_byte() == b'V' {
            head.clear();
        }
        let mut archive = tar::Archive::new(head.as_slice().chain(stream));
        for member in archive.entries()? {
            let mut member = member?;
            if member.header().entry_type() == EntryType::XGlobalHeader {
                continue;
            }
            let records = PaxRecords::read(&mut member)?;
            let name = decode_name(records.name().unwrap_or(&member.path_bytes()))?;
            let header = member.header();
            if header.entry_type().as_byte() == b'M' {
                return Err(member_error(
                    &name,
                    "continues a file from a different volume",
                ));
            }
            let mtime = header.mtime().ok().and_then(|time| time.try_into().ok());
            let mut mode = file_mode(header.mode()? & 0o111 != 0);
            let target = decode_name(
                records
                    .target()
                    .unwrap_or(&member.link_name_bytes().unwrap_or_default()),
            )?;
            let kind = match header.entry_type() {
                EntryType::Directory => Kind::Directory,
                EntryType::Regular if name.ends_with('/') => Kind::Directory,
                EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                    let stored = self.read_body(member.size(), &mut member)?;
                    Kind::File(self.with_holes(&name, stored, &records)?)
                }
                EntryType::Symlink => Kind::Symlink(target),
                EntryType::Link => {
                    let first = self.tree.at(&target);
                    let first = first.filter(|first| first.kind != Kind::Directory);
                    let problem = "is a hard link to a file that is not in the archive";
                    let first = first.ok_or_else(|| member_error(&name, problem))?;
                    mode = first.meta.mode;
                    first.kind.clone()
                }
                // A directory in an incremental archive of GNU tar.
                other if other.as_byte() == b'D' => Kind::Directory,
                // The caller decides about devices and pipes, which it may not need at all.
                _ => Kind::CharDevice { major: 0, minor: 0 },
            };
            self.add(&name, kind, Meta::root(mode, mtime.unwrap_or(Epoch::ZERO)))?;
        }
        // A compressed stream's checksum comes at its end.
        io::copy(&mut archive.into_inner(), &mut io::sink())?;
        Ok(())
    }

    /// Times are ignored, because zip stores them without a time zone.
    fn add_zip(&mut self, archive: &[u8]) -> Result<(), ArchiveError> {
        let mut archive = zip::ZipArchive::new(Cursor::new(archive)).map_err(io::Error::other)?;
        for index in 0..archive.len() {
            let mut member = archive.by_index(index).map_err(io::Error::other)?;
            // Some Windows tools separate names with backslashes.
            let name = decode_name(member.name_raw())?.replace('\\', "/");
            let body = self.read_body(member.size(), &mut member)?;
            // Archives made on Windows have no executable bits.
            let is_executable = member.unix_mode().is_some_and(|mode| mode & 0o111 != 0);
            let mode = file_mode(is_executable).max(mode_for(body.bytes()));
            let kind = if name.ends_with('/') {
                Kind::Directory
            } else if member.is_symlink() {
                Kind::Symlink(decode_name(body.bytes())?)
            } else {
                Kind::File(body)
            };
            self.add(&name, kind, Meta::root(mode, Epoch::ZERO))?;
        }
        Ok(())
    }

    /// Expands a member if it is a sparse file in the pax format.
    fn with_holes(
        &mut self,
        name: &str,
        stored: Body,
        records: &PaxRecords,
    ) -> Result<Body, ArchiveError> {
        if !records.is_sparse() {
            return Ok(stored);
        }
        let invalid = || member_error(name, "is a sparse file with an invalid or unknown layout");
        let size = records.sparse_size().ok_or_else(invalid)?;
        self.reserve(size.saturating_sub(stored.bytes().len() as u64))?;
        let expanded = records.expand_sparse(stored.bytes(), size);
        Ok(Body::new(expanded.ok_or_else(invalid)?))
    }

    fn reserve(&mut self, size: u64) -> Result<(), ArchiveError> {
        self.size = self.size.saturating_add(size);
        if self.size > self.limits.size.get() {
            return Err(ArchiveError::TooLarge(self.limits.size));
        }
        Ok(())
    }

    /// Reads a member of the declared `size`, after checking it against the limit.
    fn read_body(&mut self, size: u64, member: impl Read) -> Result<Body, ArchiveError> {
        self.reserve(size)?;
        let mut bytes = Vec::new();
        Bounded::new(member, ByteSize::bytes(size), "a member").read_to_end(&mut bytes)?;
        if (bytes.len() as u64) < size {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        bytes.shrink_to_fit();
        Ok(Body::new(bytes))
    }

    fn add(&mut self, name: &str, kind: Kind, mut meta: Meta) -> Result<(), ArchiveError> {
        self.count += 1;
        if self.count.max(self.tree.len()) > self.limits.entries {
            return Err(ArchiveError::TooMany(self.limits.entries));
        }
        if name.split('/').all(|part| matches!(part, "" | ".")) {
            return Ok(());
        }
        if name.starts_with('/') || name.split('/').any(|part| part == "..") {
            return Err(member_error(name, "is outside the archive's tree"));
        }
        let path = TreePath::new(name)
            .ok()
            .filter(|path| path.components().count() <= DEEPEST)
            .ok_or_else(|| member_error(name, "has a path that is too long or too deep"))?;
        let is_directory = |path: &TreePath| Some(self.tree.get(path)?.kind == Kind::Directory);
        if path
            .ancestors()
            .any(|dir| is_directory(&dir) == Some(false))
        {
            return Err(member_error(name, "is inside a link or a file"));
        }
        if is_directory(&path).is_some_and(|was| was != (kind == Kind::Directory)) {
            return Err(member_error(name, "is both a directory and a file"));
        }
        match &kind {
            Kind::Directory => meta.mode = 0o755,
            Kind::Symlink(target) if target.is_empty() => {
                return Err(member_error(name, "is a link without a target"));
            }
            Kind::Symlink(_) => meta.mode = 0o777,
            Kind::File(_) | Kind::CharDevice { .. } => {}
        }
        self.tree.put(path, Entry { meta, kind });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    /// Writes names into the headers directly, since the tar crate refuses dangerous ones.
    fn tar(members: &[(&str, EntryType, &str)]) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        for (name, kind, text) in members {
            let mut header = tar::Header::new_gnu();
            header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
            header.set_entry_type(*kind);
            header.set_mode(0o4777);
            header.set_uid(1000);
            let body = if kind.is_file() {
                text.as_bytes()
            } else {
                header.set_link_name_literal(text).unwrap();
                &[]
            };
            header.set_size(body.len() as u64);
            header.set_cksum();
            builder.append(&header, body).unwrap();
        }
        builder.into_inner().unwrap()
    }

    fn zip(name: &str, content: &[u8]) -> Vec<u8> {
        let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
        let options = zip::write::SimpleFileOptions::default();
        zip.start_file(name, options).unwrap();
        zip.write_all(content).unwrap();
        zip.finish().unwrap().into_inner()
    }

    fn error(archive: &[u8], limits: &Limits) -> String {
        unpack(archive, limits).unwrap_err().to_string()
    }

    #[test]
    fn drops_owners_and_setuid_bits_and_resolves_hard_links() {
        let archive = tar(&[
            ("./bin/a", EntryType::Regular, "one"),
            ("bin/b", EntryType::Link, "./bin/a"),
        ]);
        let tree = unpack(&archive, &Limits::default()).unwrap();
        assert_eq!(
            tree.at("bin/a").unwrap().meta,
            Meta::root(0o755, Epoch::ZERO)
        );
        assert_eq!(tree.at("bin/b"), tree.at("bin/a"));
    }

    #[test]
    fn rejects_members_outside_the_tree() {
        let file = |name| (name, EntryType::Regular, "x");
        let link = ("a", EntryType::Symlink, "/etc");
        for (archive, expected) in [
            (tar(&[file("../x")]), "outside"),
            (tar(&[file("/etc/x")]), "outside"),
            (zip("a/../../x", b"x"), "outside"),
            (zip("..\\x", b"x"), "outside"),
            (tar(&[link, file("a/passwd")]), "inside a link"),
            (tar(&[file("a/passwd"), link]), "both a directory"),
            (tar(&[("a", EntryType::Link, "/etc/shadow")]), "hard link"),
        ] {
            let error = error(&archive, &Limits::default());
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn enforces_limits() {
        let limits = Limits {
            size: ByteSize::bytes(4096),
            entries: 2,
        };
        assert!(error(&zip("a", &[0; 5000]), &limits).contains("larger than 4 KiB"));
        let many = tar(&["a", "b", "c"].map(|name| (name, EntryType::Regular, "")));
        assert!(error(&many, &limits).contains("more than 2 members"));
        let bomb = zstd::encode_all(&[0; 5000][..], 1).unwrap();
        assert!(decompress(&bomb, &limits).is_err());
    }

    #[test]
    fn rejects_truncated_and_unknown_files() {
        let archive = tar(&[("a", EntryType::Regular, "content")]);
        assert!(error(&archive[..515], &Limits::default()).contains("cannot be unpacked"));
        assert!(error(b"<html>", &Limits::default()).contains("not a tar or zip"));
    }
}
