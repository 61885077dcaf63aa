//! Rejects keys that have no effect in a recipe without etcd or on a non-member node.

use crate::checker::{KeyDeclaration, Reported, Table, error_at};
use crate::keys::{self, cluster, etcd, firewall, node, pki, updates};

/// The reason that a key has no effect.
#[derive(Clone, Copy)]
enum NoEffectReason {
    /// `cluster.etcd` is false.
    NoEtcd,
    /// `node.member` is false.
    NoMember,
}

impl NoEffectReason {
    /// Reports each of `keys` that is set in `table`.
    fn reject_keys(
        self,
        table: &Table<'_>,
        keys: &[&'static dyn KeyDeclaration],
    ) -> Result<(), Reported> {
        let mut result = Ok(());
        for &key in keys {
            if let Some(span) = table.span_of(key) {
                let (why, label) = match self {
                    Self::NoEtcd => ("[cluster] has `etcd = false`", "needs etcd"),
                    Self::NoMember => ("the node has `member = false`", "only for members"),
                };
                let message = format!("`{}` has no effect: {why}", table.key_path(key));
                let found = error_at(span, message).label(label).help("remove it");
                result = Err(table.checker().report(found));
            }
        }
        result
    }
}

/// Firewall keys that apply only to members.
const FIREWALL: [&dyn KeyDeclaration; 2] = [&firewall::CLIENTS, &firewall::PEERS];

/// The `[node.etcd]` keys that select a node's client binaries.
const PROGRAMS: [&dyn KeyDeclaration; 3] = [&etcd::SOURCE, &etcd::VERSION, &etcd::BIN_DIR];

/// Rejects settings that need etcd in a recipe without it.
pub(super) fn check(root: &Table<'_>) -> Result<(), Reported> {
    let updates = root.section(&keys::UPDATES)?;
    let url = updates.span_of(&updates::URL).map(|span| {
        let message = format!(
            "`{}`: nodes restart one at a time, which they coordinate through etcd",
            updates.key_path(&updates::URL)
        );
        let found = error_at(span, message).label("[cluster] has `etcd = false`");
        let found = found.help("remove it, and update the nodes with `imgbuild deploy`");
        root.checker().report(found)
    });
    let reason = NoEffectReason::NoEtcd;
    let all = [
        reason.reject_keys(root, &[&keys::ETCD, &keys::SNAPSHOTS]),
        reason.reject_keys(
            &root.section(&keys::CLUSTER)?,
            &[&cluster::TOKEN, &cluster::TAKEOVER],
        ),
        reason.reject_keys(&root.section(&keys::FIREWALL)?, &FIREWALL),
        reason.reject_keys(&root.section(&keys::PKI)?, &[&pki::EXTRA_SANS]),
        url.map_or(Ok(()), Err),
    ];
    all.into_iter().collect()
}

/// Whether a node is a member. If it is not, rejects member-only settings.
pub(super) fn is_member(table: &Table<'_>, has_etcd: bool) -> Result<bool, Reported> {
    let given = table.get_optional(&node::MEMBER)?;
    let reason = match given {
        Some(found) if found.value && !has_etcd => {
            let message = format!(
                "`{}`: the recipe has no etcd",
                table.key_path(&node::MEMBER)
            );
            let found = error_at(found.span, message).label("[cluster] has `etcd = false`");
            let found = found.help("remove one of the two");
            return Err(table.checker().report(found));
        }
        _ if !has_etcd => NoEffectReason::NoEtcd,
        Some(found) if !found.value => NoEffectReason::NoMember,
        _ => return Ok(true),
    };
    let mut result = reason.reject_keys(table, &[&node::EXTRA_SANS]);
    result = result.and(reason.reject_keys(&table.section(&node::FIREWALL)?, &FIREWALL));
    result = result.and(match reason {
        NoEffectReason::NoEtcd => reason.reject_keys(table, &[&node::ETCD]),
        NoEffectReason::NoMember => check_settings(&table.section(&node::ETCD)?),
    });
    result.map(|()| false)
}

/// Rejects etcd settings on a node that has only the client binaries.
fn check_settings(own: &Table<'_>) -> Result<(), Reported> {
    let mut result = Ok(());
    for (key, span) in own.present_keys() {
        if PROGRAMS.iter().any(|known| known.spec().name == key.name) {
            continue;
        }
        let message = format!(
            "`{}` has no effect: the node has `member = false`",
            own.path_of(key)
        );
        let found = error_at(span, message).label("only for members");
        result = Err(own.checker().report(found.help("remove it")));
    }
    result
}
