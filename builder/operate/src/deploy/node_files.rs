//! Compares node layers, and classifies the files that can be replaced on a running system.

use imgbuild_base::{Kind, Tree};
use imgbuild_cluster::access::HOST_KEY;
use imgbuild_cluster::{
    AFTER_RESTART, BEFORE_RESTART, CERTIFICATES_UNTIL, CLOCK_FLOOR, ETCD_USERS, LOCK_TIME, secrets,
    trust,
};
use std::collections::{BTreeMap, BTreeSet};

/// Returns the paths of changed, added and removed files.
pub(super) fn differing(before: &BTreeMap<String, String>, own: &Tree) -> BTreeSet<String> {
    let after: BTreeMap<String, String> = own
        .iter()
        .filter_map(|(path, entry)| {
            let what = match &entry.kind {
                Kind::File(body) => body.digest().to_string(),
                Kind::Symlink(target) => format!("-> {target}"),
                Kind::Directory | Kind::CharDevice { .. } => return None,
            };
            Some((path.to_string(), what))
        })
        .collect();
    before
        .keys()
        .chain(after.keys())
        .filter(|path| before.get(*path) != after.get(*path))
        .cloned()
        .collect()
}

/// Whether the file is certificate metadata: issue time, expiry or trusted CAs.
pub(super) fn is_stamp(path: &str) -> bool {
    let stamps = [CLOCK_FLOOR, CERTIFICATES_UNTIL, LOCK_TIME, "etc/.updated"];
    stamps.contains(&path) || path.starts_with(trust::DIR)
}

/// Whether the file can be replaced on a running system. This includes etcd's users, which a path
/// unit watches, and the `before_restart` commands, which the agent reads each time.
pub(super) fn is_live(path: &str, own: &Tree) -> bool {
    let is_users = path == ETCD_USERS && own.file(path).is_some();
    is_users
        || [BEFORE_RESTART, AFTER_RESTART].contains(&path)
        || secrets::is_marker(path)
        || is_certificate(path, own)
}

/// Whether a change of the file would change a secret, which only `deploy` may do.
pub(super) fn is_secret(path: &str, own: &Tree) -> bool {
    secrets::is_marker(path) || secrets::holds_secret(own, path)
}

/// Whether a file is a certificate, a key, or related metadata. Programs reread these in full
/// whenever they need them, except for the ssh server, which the agent restarts.
pub(super) fn is_certificate(path: &str, own: &Tree) -> bool {
    let is_pem = |bytes: &bytes::Bytes| bytes.starts_with(b"-----BEGIN ");
    let is_host_key = matches!(path.strip_prefix(HOST_KEY), Some("" | ".pub"));
    // Files in /var are copied at boot, unless the node has changed them.
    let is_copied = path.starts_with("var/");
    is_stamp(path)
        || is_host_key && own.file(path).is_some()
        || own.file(path).is_some_and(is_pem)
            && !path.starts_with("etc/ssh/")
            && !is_secret(path, own)
            && !is_copied
}
