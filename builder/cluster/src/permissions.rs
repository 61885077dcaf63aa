//! The owner and mode of the recipe's files.

use crate::ComposeNodeError;
use crate::contents::{ContentResolver, FileEntry};
use crate::layer::Owner;
use crate::lower_layers::LowerLayers;
use imgbuild_base::{Kind, Meta};
use imgbuild_recipe::resolved::{Account, Node, UserFile};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Permissions {
    pub(crate) owner: Owner,
    pub(crate) mode: u16,
}

impl Permissions {
    fn as_written(
        file: &UserFile,
        entry: &FileEntry,
        below: &LowerLayers,
    ) -> Result<Self, ComposeNodeError> {
        let owner = below.resolve_owner(file.user_or_root(), file.group_or_root());
        let section = || format!("[[file]] {}", file.path.absolute());
        Ok(Self {
            owner: owner.map_err(|error| error.in_section(section()))?,
            mode: entry.mode.bits(),
        })
    }

    /// Takes the keys that the section omits from the replaced file or the home directory.
    pub(crate) fn with_defaults(
        node: &Node,
        file: &UserFile,
        entry: &FileEntry,
        below: &LowerLayers,
    ) -> Result<Self, ComposeNodeError> {
        let mut result = Self::as_written(file, entry, below)?;
        if file.public {
            return Ok(result);
        }
        let replaced = replaced_file_meta(entry, below);
        let usual = match (
            replaced,
            Account::owner_of(&node.system.accounts, &entry.path),
        ) {
            (Some(Meta { uid, gid, .. }), _) => Owner { uid, gid },
            (None, Some(account)) if file.user.is_none() => {
                below.resolve_login(account.name.as_str())?
            }
            (None, _) => Owner::ROOT,
        };
        if file.user.is_none() {
            result.owner.uid = usual.uid;
        }
        if file.group.is_none() {
            result.owner.gid = usual.gid;
        }
        if file.mode.is_none() {
            if let Some(Meta { mode, .. }) = replaced {
                result.mode = inherited_mode(mode, entry, result.owner);
            }
            if (entry.uses_secrets || entry.has_private_key) && file.is_group_owned() {
                result.mode |= 0o040;
            }
        }
        Ok(result)
    }
}

/// Returns the metadata of the regular file that `entry` replaces.
fn replaced_file_meta(entry: &FileEntry, below: &LowerLayers) -> Option<Meta> {
    match (&entry.kind, below.kind(&entry.path)?) {
        (Kind::File(_), Kind::File(_)) => below.meta(&entry.path),
        _ => None,
    }
}

/// Never passes on a set-ID bit, which was meant for the package's own program.
fn inherited_mode(mode: u16, entry: &FileEntry, owner: Owner) -> u16 {
    match (entry.uses_secrets || entry.has_private_key, owner.gid) {
        (true, 0) => mode & 0o700,
        (true, _) => mode & 0o750,
        _ if entry.mode.is_executable() => (mode & 0o777) | ((mode & 0o444) >> 2),
        _ => mode & 0o777,
    }
}

/// Returns a warning for each public file that replaces a private one.
pub(crate) fn warnings(
    node: &Node,
    below: &LowerLayers,
    contents: &ContentResolver<'_>,
) -> Result<Vec<String>, ComposeNodeError> {
    let mut found = Vec::new();
    let files = node.system.files.iter();
    for file in files.filter(|file| file.public && file.replace) {
        for entry in contents.entries(file)? {
            if replaced_file_meta(&entry, below).is_some_and(|meta| meta.mode & 0o004 == 0) {
                found.push(format!(
                    "/{} is private in its package, but its replacement is public: remove \
                     `public = true` from its [[file]]",
                    entry.path
                ));
            }
        }
    }
    Ok(found)
}
