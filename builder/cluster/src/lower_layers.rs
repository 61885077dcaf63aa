use crate::ComposeNodeError;
use crate::layer::{Owner, SystemIds, list_directory};
use imgbuild_base::{AccountLine, Entry, IdTable, Kind, Meta, Tree, TreePath};
use std::collections::BTreeMap;

/// The parts of the lower layers that a node's layer depends on: every path, plus the contents of
/// the files that define users and units.
#[derive(Clone, Debug)]
pub struct LowerLayers {
    tree: Tree,
    users: BTreeMap<String, u32>,
    groups: BTreeMap<String, u32>,
    /// Users with their primary groups.
    logins: BTreeMap<String, Owner>,
    ids: SystemIds,
}

impl LowerLayers {
    /// Wraps `tree`, which must contain the units and the contents of `etc/passwd`, `etc/group` and
    /// `etc/shadow`. Any path missing from it is treated as nonexistent.
    ///
    /// # Errors
    /// Returns [`ComposeNodeError::User`] if there is no `etcd` user.
    pub fn new(tree: Tree) -> Result<Self, ComposeNodeError> {
        let (users, groups) = (
            parse_ids(&tree, "etc/passwd"),
            parse_ids(&tree, "etc/group"),
        );
        let id = |of: &BTreeMap<String, u32>| {
            let missing = || ComposeNodeError::User("etcd".to_owned(), String::new());
            of.get("etcd").copied().ok_or_else(missing)
        };
        let etcd = Owner {
            uid: id(&users)?,
            gid: id(&groups)?,
        };
        Ok(Self {
            ids: SystemIds { etcd },
            logins: parse_logins(&tree),
            tree,
            users,
            groups,
        })
    }

    /// Returns the owners of generated files.
    pub const fn ids(&self) -> SystemIds {
        self.ids
    }

    /// Returns the existing users, by name.
    pub const fn users(&self) -> &BTreeMap<String, u32> {
        &self.users
    }

    /// Returns the existing groups, by name.
    pub(crate) const fn groups(&self) -> &BTreeMap<String, u32> {
        &self.groups
    }

    /// Returns the kind of the entry at `path`.
    pub(crate) fn kind(&self, path: &TreePath) -> Option<&Kind> {
        self.tree.get(path).map(|entry| &entry.kind)
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (&TreePath, &Entry)> {
        self.tree.iter()
    }

    pub(crate) fn list_directory(&self, dir: &TreePath) -> Vec<String> {
        list_directory(&self.tree, dir)
    }

    /// Returns the owner and mode of the entry at `path`.
    pub(crate) fn meta(&self, path: &TreePath) -> Option<Meta> {
        self.tree.get(path).map(|entry| entry.meta)
    }

    /// Returns the owner and mode of `path`, if it is a directory.
    pub(crate) fn directory_meta(&self, path: &TreePath) -> Option<Meta> {
        let entry = self.tree.get(path)?;
        (entry.kind == Kind::Directory).then_some(entry.meta)
    }

    /// Returns the text of the file at `path`, if its contents were kept.
    pub(crate) fn read_text(&self, path: &str) -> Option<String> {
        let bytes = self.tree.file(path)?;
        Some(String::from_utf8_lossy(bytes).into_owned())
    }

    /// Looks up a user and a group, each by name or number.
    pub(crate) fn resolve_owner(&self, user: &str, group: &str) -> Result<Owner, ComposeNodeError> {
        let uid = self.users.get(user).copied().or(user.parse().ok());
        let gid = self.groups.get(group).copied().or(group.parse().ok());
        Ok(Owner {
            uid: uid
                .ok_or_else(|| ComposeNodeError::User(user.to_owned(), join_names(&self.users)))?,
            gid: gid.ok_or_else(|| self.missing_groups_error(vec![group.to_owned()]))?,
        })
    }

    pub(crate) fn missing_groups_error(&self, names: Vec<String>) -> ComposeNodeError {
        ComposeNodeError::Groups(names, join_names(&self.groups))
    }

    /// Looks up a user and its primary group. A number without an account is also its own group.
    pub(crate) fn resolve_login(&self, user: &str) -> Result<Owner, ComposeNodeError> {
        if let Ok(uid) = user.parse() {
            let known = self.logins.values().find(|owner| owner.uid == uid);
            return Ok(known.copied().unwrap_or(Owner { uid, gid: uid }));
        }
        let unknown = || ComposeNodeError::User(user.to_owned(), join_names(&self.users));
        self.logins.get(user).copied().ok_or_else(unknown)
    }
}

/// Resolves user names to the owners of keys in a node layer.
#[derive(Clone, Copy)]
pub(crate) enum KeyOwners<'a> {
    /// Uses the users of the lower layers.
    Users(&'a LowerLayers),
    /// Only the etcd user is known, and all others map to root.
    Etcd(SystemIds),
}

impl KeyOwners<'_> {
    pub(crate) const fn ids(self) -> SystemIds {
        match self {
            Self::Users(below) => below.ids(),
            Self::Etcd(ids) => ids,
        }
    }

    pub(crate) fn resolve(self, user: &str) -> Result<Owner, ComposeNodeError> {
        match (user, self) {
            ("root", _) => Ok(Owner::ROOT),
            ("etcd", _) => Ok(self.ids().etcd),
            (user, Self::Users(below)) => below.resolve_login(user),
            (_, Self::Etcd(_)) => Ok(Owner::ROOT),
        }
    }
}

fn join_names(of: &BTreeMap<String, u32>) -> String {
    of.keys().cloned().collect::<Vec<_>>().join(", ")
}

/// Returns the users listed in a tree's passwd file, if it has one.
pub fn read_users(tree: &Tree) -> BTreeMap<String, u32> {
    parse_ids(tree, "etc/passwd")
}

/// Parses the names, UIDs and primary GIDs from passwd(5).
fn parse_logins(tree: &Tree) -> BTreeMap<String, Owner> {
    let text = tree.file("etc/passwd").cloned().unwrap_or_default();
    let text = String::from_utf8_lossy(&text).into_owned();
    let login = |line: AccountLine<'_>| {
        let (uid, gid) = (line.id()?, line.primary_gid()?);
        Some((line.name().to_owned(), Owner { uid, gid }))
    };
    AccountLine::parse_all(&text).filter_map(login).collect()
}

/// Parses the names and IDs from passwd(5) or group(5).
fn parse_ids(tree: &Tree, file: &str) -> BTreeMap<String, u32> {
    let table = IdTable::parse(tree.file(file).map_or(&[], |text| text));
    table
        .iter()
        .map(|(name, id)| (name.to_owned(), id))
        .collect()
}
