//! The numbers of users and groups.

use crate::{AccountLine, Tree};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// UIDs or GIDs, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct IdTable(BTreeMap<String, u32>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AccountIds {
    #[serde(default, skip_serializing_if = "IdTable::is_empty")]
    pub users: IdTable,
    #[serde(default, skip_serializing_if = "IdTable::is_empty")]
    pub groups: IdTable,
}

impl IdTable {
    /// Parses passwd(5) or group(5).
    pub fn parse(file: &[u8]) -> Self {
        AccountLine::parse_all(&String::from_utf8_lossy(file))
            .filter_map(|line| Some((line.name().to_owned(), line.id()?)))
            .collect()
    }

    pub fn get(&self, name: &str) -> Option<u32> {
        self.0.get(name).copied()
    }

    pub fn has_id(&self, id: u32) -> bool {
        self.0.values().any(|known| *known == id)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, u32)> {
        self.0.iter().map(|(name, id)| (name.as_str(), *id))
    }

    pub fn filter(&self, keep: impl Fn(&str, u32) -> bool) -> Self {
        let kept = self.iter().filter(|(name, id)| keep(name, *id));
        kept.map(|(name, id)| (name.to_owned(), id)).collect()
    }

    /// Returns all entries of `top`, and those of `self` that share neither name nor number with one.
    pub fn overlaid(&self, top: &Self) -> Self {
        let mut all = self.filter(|_, id| !top.has_id(id));
        all.0.extend(top.0.clone());
        all
    }
}

impl FromIterator<(String, u32)> for IdTable {
    fn from_iter<I: IntoIterator<Item = (String, u32)>>(entries: I) -> Self {
        Self(entries.into_iter().collect())
    }
}

impl AccountIds {
    /// Reads the accounts of a root file system or of a layer.
    pub fn of(tree: &Tree) -> Self {
        let table = |path| tree.file(path).map(|file| IdTable::parse(file));
        Self {
            users: table("etc/passwd").unwrap_or_default(),
            groups: table("etc/group").unwrap_or_default(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.users.is_empty() && self.groups.is_empty()
    }

    pub fn filter(&self, keep: impl Fn(&str, u32) -> bool) -> Self {
        Self {
            users: self.users.filter(&keep),
            groups: self.groups.filter(&keep),
        }
    }

    /// See [`IdTable::overlaid`].
    pub fn overlaid(&self, top: &Self) -> Self {
        self.combine(top, IdTable::overlaid)
    }

    /// Returns the entries that `other` lacks or numbers differently.
    pub fn difference(&self, other: &Self) -> Self {
        self.combine(other, |own, other| {
            own.filter(|name, id| other.get(name) != Some(id))
        })
    }

    /// Combines the users of both, and the groups of both.
    pub fn combine(&self, other: &Self, how: impl Fn(&IdTable, &IdTable) -> IdTable) -> Self {
        Self {
            users: how(&self.users, &other.users),
            groups: how(&self.groups, &other.groups),
        }
    }
}
