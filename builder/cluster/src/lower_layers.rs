use crate::ComposeNodeError;
use crate::layer::{Owner, SystemIds, names};
use imgbuild_base::{Kind, Meta, Tree, TreePath};
use std::collections::BTreeMap;

/// The layers below a node's own, as far as its own depends on them: every path, and the
/// content of the files that say which users and units there are.
#[derive(Clone, Debug)]
pub struct LowerLayers {
    tree: Tree,
    users: BTreeMap<String, u32>,
    groups: BTreeMap<String, u32>,
    /// Users with their own groups.
    logins: BTreeMap<String, Owner>,
    ids: SystemIds,
}

impl LowerLayers {
    /// `tree` has at least `etc/passwd`, `etc/group` and `etc/shadow` with their content, and
    /// the units. What else it lacks counts as not there.
    ///
    /// # Errors
    /// [`ComposeNodeError::User`] when there is no user `etcd`.
    pub fn new(tree: Tree) -> Result<Self, ComposeNodeError> {
        let (users, groups) = (ids(&tree, "etc/passwd"), ids(&tree, "etc/group"));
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
            logins: logins(&tree),
            tree,
            users,
            groups,
        })
    }

    /// The owners that the builder's own files have.
    #[must_use]
    pub const fn ids(&self) -> SystemIds {
        self.ids
    }

    /// The users that there are, by name.
    #[must_use]
    pub const fn users(&self) -> &BTreeMap<String, u32> {
        &self.users
    }

    /// The groups that there are, by name.
    pub(crate) const fn groups(&self) -> &BTreeMap<String, u32> {
        &self.groups
    }

    /// What is at `path`.
    pub(crate) fn kind(&self, path: &TreePath) -> Option<&Kind> {
        self.tree.get(path).map(|entry| &entry.kind)
    }

    /// The names in a directory.
    pub(crate) fn names(&self, dir: &TreePath) -> Vec<String> {
        names(&self.tree, dir)
    }

    /// Owner and mode of what is at `path`.
    pub(crate) fn meta(&self, path: &TreePath) -> Option<Meta> {
        self.tree.get(path).map(|entry| entry.meta)
    }

    /// The text of the file at `path`, when it was kept.
    pub(crate) fn text(&self, path: &str) -> Option<String> {
        let bytes = self.tree.file(path)?;
        Some(String::from_utf8_lossy(bytes).into_owned())
    }

    /// User and group by name.
    pub(crate) fn owner(&self, user: &str, group: &str) -> Result<Owner, ComposeNodeError> {
        let uid = self.users.get(user).copied();
        let gid = self.groups.get(group).copied();
        Ok(Owner {
            uid: uid.ok_or_else(|| ComposeNodeError::User(user.to_owned(), known(&self.users)))?,
            gid: gid
                .ok_or_else(|| ComposeNodeError::Group(group.to_owned(), known(&self.groups)))?,
        })
    }

    /// A user with its own group.
    pub(crate) fn login(&self, user: &str) -> Result<Owner, ComposeNodeError> {
        let unknown = || ComposeNodeError::User(user.to_owned(), known(&self.users));
        self.logins.get(user).copied().ok_or_else(unknown)
    }
}

/// The owners of the keys in a node layer, by user name.
#[derive(Clone, Copy)]
pub(crate) enum KeyOwners<'a> {
    /// Users of the layers below.
    Users(&'a LowerLayers),
    /// Only etcd's user is known: what would belong to others is root's.
    Etcd(SystemIds),
}

impl KeyOwners<'_> {
    pub(crate) const fn ids(self) -> SystemIds {
        match self {
            Self::Users(below) => below.ids(),
            Self::Etcd(ids) => ids,
        }
    }

    pub(crate) fn of(self, user: &str) -> Result<Owner, ComposeNodeError> {
        match (user, self) {
            ("root", _) => Ok(Owner::ROOT),
            ("etcd", _) => Ok(self.ids().etcd),
            (user, Self::Users(below)) => below.login(user),
            (_, Self::Etcd(_)) => Ok(Owner::ROOT),
        }
    }
}

fn known(of: &BTreeMap<String, u32>) -> String {
    of.keys().cloned().collect::<Vec<_>>().join(", ")
}

/// The users of a tree, as far as it says who there are.
#[must_use]
pub fn users(tree: &Tree) -> BTreeMap<String, u32> {
    ids(tree, "etc/passwd")
}

/// Names, users and groups of passwd(5).
fn logins(tree: &Tree) -> BTreeMap<String, Owner> {
    let text = tree.file("etc/passwd").cloned().unwrap_or_default();
    let text = String::from_utf8_lossy(&text).into_owned();
    let login = |line: &str| {
        let fields: Vec<&str> = line.split(':').collect();
        let [name, _, uid, gid, ..] = fields[..] else {
            return None;
        };
        let (uid, gid) = (uid.parse().ok()?, gid.parse().ok()?);
        Some((name.to_owned(), Owner { uid, gid }))
    };
    text.lines().filter_map(login).collect()
}

/// Names and ids of passwd(5) or group(5).
fn ids(tree: &Tree, file: &str) -> BTreeMap<String, u32> {
    let text = tree.file(file).cloned().unwrap_or_default();
    let text = String::from_utf8_lossy(&text).into_owned();
    text.lines()
        .filter_map(|line| {
            let mut fields = line.split(':');
            let name = fields.next()?.to_owned();
            Some((name, fields.nth(1)?.parse().ok()?))
        })
        .collect()
}
