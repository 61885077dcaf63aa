//! Compares users and groups by name, because their IDs depend on creation order.

use super::record::{Records, What};
use std::collections::BTreeMap;

/// Maps IDs to names, for normalizing owners and account files.
pub(super) struct Accounts {
    users: BTreeMap<u64, String>,
    groups: BTreeMap<u64, String>,
}

impl Accounts {
    pub(super) fn of(records: &Records) -> Self {
        Self {
            users: numbered(records, "etc/passwd"),
            groups: numbered(records, "etc/group"),
        }
    }

    /// Formats an owner as `user:group`.
    pub(super) fn owner(&self, uid: u64, gid: u64) -> String {
        let name = |names: &BTreeMap<u64, String>, id: u64| {
            names.get(&id).cloned().unwrap_or_else(|| id.to_string())
        };
        format!("{}:{}", name(&self.users, uid), name(&self.groups, gid))
    }

    /// Normalizes an account file line so that it does not depend on creation order.
    pub(super) fn line(&self, path: &str, line: &str) -> String {
        let mut fields: Vec<String> = line.split(':').map(str::to_owned).collect();
        let assigned = |id: &str| id.parse().is_ok_and(|id: u64| (100..60_000).contains(&id));
        match path {
            "etc/passwd" => {
                if let Some(group) = fields[3]
                    .parse()
                    .ok()
                    .and_then(|id: u64| self.groups.get(&id))
                {
                    fields[3] = group.clone();
                }
                if assigned(&fields[2]) {
                    fields[2] = "N".to_owned();
                }
            }
            "etc/group" if assigned(&fields[2]) => fields[2] = "N".to_owned(),
            // The date of the last password change.
            "etc/shadow" => fields[2] = "day".to_owned(),
            _ => {}
        }
        if path.ends_with("group") || path.ends_with("gshadow") {
            let members = fields.last_mut().unwrap();
            let mut sorted: Vec<&str> = members.split(',').collect();
            sorted.sort_unstable();
            *members = sorted.join(",");
        }
        fields.join(":")
    }
}

fn numbered(records: &Records, path: &str) -> BTreeMap<u64, String> {
    let Some(What::File {
        text: Some(text), ..
    }) = records.get(path).map(|record| &record.what)
    else {
        return BTreeMap::new();
    };
    let text = String::from_utf8_lossy(text).into_owned();
    // If several names share an ID, the first one wins, so insert in reverse order.
    text.lines()
        .rev()
        .filter_map(|line| {
            let mut fields = line.split(':');
            let name = fields.next()?.to_owned();
            Some((fields.nth(1)?.parse().ok()?, name))
        })
        .collect()
}
