//! The user that commands run as.

use imgbuild_base::Meta;

/// The user and group IDs of a process (credentials(7)). The default is root.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Credentials {
    pub uid: u32,
    pub gid: u32,
    /// The supplementary groups.
    pub groups: Vec<u32>,
}

impl Credentials {
    /// Returns the read, write and execute bits of `meta` that apply to these credentials. `None`
    /// for root, which they do not restrict.
    pub(crate) fn permissions(&self, meta: Meta) -> Option<u16> {
        let shift = if self.uid == 0 {
            return None;
        } else if self.uid == meta.uid {
            6
        } else if self.gid == meta.gid || self.groups.contains(&meta.gid) {
            3
        } else {
            0
        };
        Some((meta.mode >> shift) & 0o7)
    }
}

/// Changes the owner and group. Like chown(2), this clears a file's setuid and setgid bits and its
/// capabilities.
pub(crate) fn change_owner(
    meta: &mut Meta,
    is_directory: bool,
    uid: Option<u32>,
    gid: Option<u32>,
) {
    meta.uid = uid.unwrap_or(meta.uid);
    meta.gid = gid.unwrap_or(meta.gid);
    if !is_directory {
        // Without the group's execute bit, the setgid bit requests mandatory locking instead.
        let kept = if meta.mode & 0o010 == 0 { 0o2000 } else { 0 };
        meta.mode &= 0o1777 | kept;
        meta.capabilities = None;
    }
}
