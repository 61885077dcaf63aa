//! ID allocation for new users and groups.

use super::Accounts;
use imgbuild_base::IdTable;

/// The order in which to search for a free ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SearchDirection {
    /// Lowest free ID first, like adduser(8).
    Upwards,
    /// Highest free ID first, like systemd-sysusers(8), and like useradd(8) and groupadd(8) for
    /// system accounts.
    Downwards,
}

/// An inclusive range of IDs to allocate from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IdRange {
    pub(crate) first: u32,
    pub(crate) last: u32,
    pub(crate) order: SearchDirection,
}

impl IdRange {
    /// adduser.conf(5)'s FIRST_SYSTEM_UID to LAST_SYSTEM_UID.
    pub(crate) const ADDUSER_SYSTEM: Self = Self::new(100, 999, SearchDirection::Upwards);
    /// login.defs(5)'s SYS_UID_MIN to SYS_UID_MAX.
    pub(crate) const SYSTEM: Self = Self::new(101, 999, SearchDirection::Downwards);
    /// UID_MIN to UID_MAX, shared by adduser.conf(5) and login.defs(5).
    pub(crate) const REGULAR: Self = Self::new(1000, 59_999, SearchDirection::Upwards);

    const fn new(first: u32, last: u32, order: SearchDirection) -> Self {
        Self { first, last, order }
    }

    /// Returns the first ID, in search order, that satisfies `free`.
    fn find(self, mut free: impl FnMut(u32) -> bool) -> Option<u32> {
        let mut range = self.first..=self.last;
        match self.order {
            SearchDirection::Upwards => range.find(|&id| free(id)),
            SearchDirection::Downwards => range.rev().find(|&id| free(id)),
        }
    }
}

impl Accounts {
    fn is_uid_free(&self, id: u32) -> bool {
        self.user_by_id(id).is_none() && !self.pinned.users.has_id(id)
    }

    fn is_gid_free(&self, id: u32) -> bool {
        self.group_by_id(id).is_none() && !self.pinned.groups.has_id(id)
    }

    pub(crate) fn free_uid(&self, range: IdRange) -> Option<u32> {
        range.find(|id| self.is_uid_free(id))
    }

    pub(crate) fn free_gid(&self, range: IdRange) -> Option<u32> {
        range.find(|id| self.is_gid_free(id))
    }

    /// Returns an ID that is free as both a UID and a GID.
    pub(crate) fn free_id(&self, range: IdRange) -> Option<u32> {
        range.find(|id| self.is_uid_free(id) && self.is_gid_free(id))
    }

    /// Returns the UID that a new user must get, if any: its pinned one, or else `requested`.
    pub(crate) fn fixed_uid(&self, name: &str, requested: Option<u32>) -> Option<u32> {
        choose_fixed_id(&self.pinned.users, name, requested)
    }

    /// Like [`Self::fixed_uid`], for a group.
    pub(crate) fn fixed_gid(&self, name: &str, requested: Option<u32>) -> Option<u32> {
        choose_fixed_id(&self.pinned.groups, name, requested)
    }

    /// Adds the group named after a new user, if possible with the user's number.
    pub(crate) fn add_user_group(&mut self, name: &str, uid: u32, range: IdRange) -> u32 {
        // A pinned UID was not chosen to be free as a GID.
        let is_taken = self.pinned.users.has_id(uid) && self.group_by_id(uid).is_some();
        let gid = self.fixed_gid(name, (!is_taken).then_some(uid));
        let gid = gid.or_else(|| self.free_gid(range)).unwrap_or(uid);
        self.add_group(name, gid, "!");
        gid
    }
}

/// A requested number that is pinned to a different name is refused: it owns files in /var.
fn choose_fixed_id(pinned: &IdTable, name: &str, requested: Option<u32>) -> Option<u32> {
    let requested = requested.filter(|id| !pinned.has_id(*id));
    pinned.get(name).or(requested)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocation_follows_each_tools_search_order() {
        let accounts = Accounts::parse(
            "a:x:100:101::/:/bin/sh\n",
            "a:x:101:\nb:x:999:\n",
            None,
            None,
        )
        .unwrap();
        assert_eq!(accounts.free_uid(IdRange::ADDUSER_SYSTEM), Some(101));
        assert_eq!(accounts.free_id(IdRange::ADDUSER_SYSTEM), Some(102));
        assert_eq!(accounts.free_gid(IdRange::SYSTEM), Some(998));
        assert_eq!(accounts.free_uid(IdRange::SYSTEM), Some(999));
    }
}
