//! Path resolution, following path_resolution(7).

use super::error::FileError;
use bytes::Bytes;
use imgbuild_base::{Entry, Epoch, Kind, MAX_SYMLINKS, Meta, Tree, TreePath};

/// PATH_MAX in bytes, including the terminating NUL.
const LONGEST_PATH: usize = 4096;

/// Whether to follow a symlink in the last component.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Follow {
    /// Follow the link, like stat(2).
    Yes,
    /// Do not follow the link, like lstat(2).
    No,
}

/// The result of resolving a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ResolvedPath {
    Root,
    Found(TreePath),
    /// The entry does not exist, but its parent directory does.
    Missing(TreePath),
    /// A device that exists even if the tree has no node for it.
    Device(StandardDevice),
}

/// Devices that every system has, whether or not the tree has nodes for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StandardDevice {
    /// `/dev/null`.
    Null,
    /// `/dev/full`.
    Full,
    /// `/dev/tty`, with no terminal attached.
    Terminal,
    /// `/dev/zero`, `/dev/random` or `/dev/urandom`, which produce endless output.
    Endless(&'static str),
}

impl StandardDevice {
    fn from_path(path: &str) -> Option<Self> {
        Some(match path {
            "dev/null" => Self::Null,
            "dev/full" => Self::Full,
            "dev/tty" => Self::Terminal,
            "dev/zero" => Self::Endless("/dev/zero"),
            "dev/random" => Self::Endless("/dev/random"),
            "dev/urandom" => Self::Endless("/dev/urandom"),
            _ => return None,
        })
    }

    /// Returns the device as a tree entry, using the numbers from Linux's `devices.txt`.
    pub fn entry(self, mtime: Epoch) -> Entry {
        let (major, minor) = match self {
            Self::Null => (1, 3),
            Self::Full => (1, 7),
            Self::Terminal => (5, 0),
            Self::Endless("/dev/zero") => (1, 5),
            Self::Endless("/dev/random") => (1, 8),
            Self::Endless(_) => (1, 9),
        };
        Entry {
            meta: Meta::root(0o666, mtime),
            kind: Kind::CharDevice { major, minor },
        }
    }

    pub(super) fn read(self) -> Result<Bytes, FileError> {
        match self {
            Self::Null => Ok(Bytes::new()),
            Self::Full => Err(FileError::Endless("/dev/full")),
            Self::Terminal => Err(FileError::NoDevice),
            Self::Endless(device) => Err(FileError::Endless(device)),
        }
    }

    pub(super) const fn write(self) -> Result<(), FileError> {
        match self {
            Self::Null | Self::Endless(_) => Ok(()),
            Self::Full => Err(FileError::NoSpace),
            Self::Terminal => Err(FileError::NoDevice),
        }
    }
}

/// Resolves the absolute `path` and adds the number of path bytes looked up to `compared`.
pub(super) fn resolve_path(
    tree: &Tree,
    path: &str,
    follow: Follow,
    compared: &mut usize,
) -> Result<ResolvedPath, FileError> {
    if path.is_empty() {
        return Err(FileError::NotFound);
    }
    if path.contains('\0') {
        return Err(FileError::Invalid);
    }
    if path.len() >= LONGEST_PATH {
        return Err(FileError::NameTooLong);
    }
    let wants_directory = path.ends_with('/') || path.ends_with("/.");
    // Stack of the components that remain to be resolved.
    let mut ahead: Vec<String> = reversed_components(path);
    let mut at = String::new();
    let mut links = 0;
    while let Some(name) = ahead.pop() {
        if name == ".." {
            let parent = at.rfind('/').unwrap_or(0);
            at.truncate(parent);
            continue;
        }
        if name.len() > 255 {
            return Err(FileError::NameTooLong);
        }
        let length = at.len();
        if !at.is_empty() {
            at.push('/');
        }
        at.push_str(&name);
        *compared += at.len();
        let last = ahead.is_empty();
        if let Some(device) = StandardDevice::from_path(&at) {
            return if last && !wants_directory {
                Ok(ResolvedPath::Device(device))
            } else {
                Err(FileError::NotDirectory)
            };
        }
        let here = TreePath::new(&at).map_err(|_| FileError::Invalid)?;
        match tree.get(&here).map(|entry| &entry.kind) {
            None if last => return Ok(ResolvedPath::Missing(here)),
            None if at == "dev" => {}
            None => return Err(FileError::NotFound),
            Some(Kind::Symlink(target)) if !last || wants_directory || follow == Follow::Yes => {
                links += 1;
                if links > MAX_SYMLINKS {
                    return Err(FileError::Loop);
                }
                at.truncate(if target.starts_with('/') { 0 } else { length });
                ahead.extend(reversed_components(target));
            }
            Some(Kind::Directory) => {}
            Some(_) if last && !wants_directory => {}
            Some(_) => return Err(FileError::NotDirectory),
        }
    }
    match TreePath::new(&at) {
        Ok(path) => Ok(ResolvedPath::Found(path)),
        Err(_) => Ok(ResolvedPath::Root),
    }
}

/// Returns a path's components in reverse order, skipping empty ones and `.`.
fn reversed_components(path: &str) -> Vec<String> {
    path.rsplit('/')
        .filter(|part| !matches!(*part, "" | "."))
        .map(str::to_owned)
        .collect()
}
