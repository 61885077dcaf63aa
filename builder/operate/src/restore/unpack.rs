//! Checks a snapshot, and turns it into a member's data with etcdutl.

use super::members::LockedMember;
use crate::node::{DataTag, RestoreSpec};
use crate::snapshot::{self, OpenSnapshot};
use imgbuild_base::{AnyError, Failure, TreePath, event::Unit};
use imgbuild_cluster::{config::peer_urls, directories, log_dir};
use imgbuild_engine::project::request::BuildRequest;
use imgbuild_recipe::Recipe;
use imgbuild_recipe::resolved::MemberNode;
use std::io::Seek as _;
use std::os::unix::fs::FileExt as _;

/// Revision bump: more than any cluster writes between a snapshot and its loss.
pub(super) const MORE_REVISIONS: u64 = 1_000_000_000;

/// The first bytes of each compressed format, and the program that unpacks it.
const COMPRESSED_FORMATS: [(&[u8], &str); 5] = [
    (b"\x1f\x8b", "gunzip"),
    (b"PK\x03\x04", "unzip"),
    (b"\x28\xb5\x2f\xfd", "unzstd"),
    (b"\xfd7zXZ", "unxz"),
    (b"BZh", "bunzip2"),
];

/// Returns the snapshot's size.
pub(super) fn verify_snapshot(snapshot: &mut OpenSnapshot) -> Result<u64, AnyError> {
    if let Some((size, _)) = snapshot::check(&mut snapshot.content)? {
        return Ok(size);
    }
    let (file, mut start) = (snapshot.path.display(), [0; 8]);
    let length = snapshot.content.read_at(&mut start, 0)?;
    let mut formats = COMPRESSED_FORMATS.into_iter();
    Err(match formats.find(|(magic, _)| start[..length].starts_with(magic)) {
        Some((_, program)) => Failure::Verify
            .error(format!("{file} is compressed"))
            .hint(format!("unpack it with `{program} {file}`, and restore the snapshot that it contains")),
        None => Failure::Verify.error(format!(
            "{file} is not a snapshot or is damaged: its SHA-256 does not match the one at the end of the file"
        )),
    })
}

/// Unpacks the snapshot in `restored-MARK`, where etcd does not use it yet.
pub(super) fn unpack_on(
    request: &BuildRequest,
    member: &LockedMember<'_>,
    snapshot: &mut OpenSnapshot,
    mark: DataTag,
) -> Result<(), AnyError> {
    let LockedMember { node, agent, dirs } = member;
    let content = &mut snapshot.content;
    let size = content.metadata()?.len();
    content.rewind()?;
    let what = format!("restoring on {}", node.name);
    let task = request.events.start(what, Some(size), Unit::Bytes);
    let command = restore_command(&request.project.recipe, *node, mark);
    agent.restore(RestoreSpec { mark, size, dirs }, &command, content, &task)?;
    task.done();
    Ok(())
}

/// Builds the command that restores the snapshot in a node's data directory. No argument contains a
/// space.
fn restore_command(recipe: &Recipe, node: MemberNode<'_>, mark: DataTag) -> String {
    let data = node.etcd.data_dir.absolute();
    let restored = format!("{data}/restored-{mark}");
    let members: Vec<String> = recipe
        .members()
        .flat_map(|node| peer_urls(node).map(move |url| format!("{}={url}", node.name)))
        .collect();
    let own: Vec<String> = peer_urls(node).collect();
    let mut words = vec![
        format!("{}/etcdutl", node.etcd.bin_dir.absolute()),
        "snapshot".to_owned(),
        "restore".to_owned(),
        format!("{data}/snapshot"),
        format!("--data-dir={restored}"),
        format!("--name={}", node.name),
        format!("--initial-cluster={}", members.join(",")),
        format!("--initial-cluster-token={}-{mark}", recipe.cluster.token),
        format!("--initial-advertise-peer-urls={}", own.join(",")),
        format!("--bump-revision={MORE_REVISIONS}"),
        "--mark-compacted".to_owned(),
    ];
    // The WAL may be in any of the member's directories.
    let dirs = directories(node.etcd).map(TreePath::absolute);
    let log = log_dir(node.etcd).and_then(|log| {
        dirs.filter_map(|dir| {
            let inside = log.strip_prefix(&dir)?.strip_prefix('/')?;
            Some(format!("--wal-dir={dir}/restored-{mark}/{inside}"))
        })
        .next()
    });
    words.extend(log);
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restores_the_wal_to_its_configured_directory() {
        let command = |etcd: &str| {
            let text = format!(
                "[cluster]\nname = \"home\"\n[image]\nboard = \"vm\"\n[etcd]\n{etcd}\n[network]\n\
                 subnet = \"10.0.0.0/24\"\n[[node]]\nname = \"a\"\naddress = \"10.0.0.10\"\n"
            );
            let recipe = imgbuild_recipe::load(&text, "home.toml").unwrap();
            restore_command(&recipe, recipe.members().next().unwrap(), DataTag(7))
        };
        let plain = command("");
        assert!(
            plain.contains(" --data-dir=/var/lib/etcd/restored-7 "),
            "{plain}"
        );
        assert!(!plain.contains("--wal-dir"), "{plain}");
        let inside = command("wal_dir = \"/var/lib/etcd/wal\"");
        assert!(
            inside.ends_with(" --wal-dir=/var/lib/etcd/restored-7/wal"),
            "{inside}"
        );
        let beside = command("wal_dir = \"/var/lib/log\"");
        assert!(
            beside.ends_with(" --wal-dir=/var/lib/log/restored-7/wal"),
            "{beside}"
        );
    }
}
