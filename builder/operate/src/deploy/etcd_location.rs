//! Refuses the deploys that would separate a member from its data.
//!
//! A node brings the data along when etcd's directories change (`overlays/etcd/location`), and back
//! when it rolls back. That needs the script, and the same disks, in both generations.

use crate::node::{DiskState, NodeState};
use imgbuild_base::{AnyError, Failure, TreePath};
use imgbuild_cluster::directories;
use imgbuild_recipe::resolved::Node;
use std::path::Path;

const STEPS: &str = "see \"Moving etcd to a disk\" in docs/disks.md";

pub(super) fn check(node: &Node, state: &NodeState) -> Result<(), AnyError> {
    let (Some(member), name) = (node.member(), &node.name) else {
        return Ok(());
    };
    let new_data = member.etcd.data_dir.absolute();
    if let Some(old) = state.space.disks.first()
        && old.dir != new_data
        && state.is_outdated()
    {
        let error = Failure::Recipe.error(format!(
            "{name} has etcd's data in {}, and was built by an imgbuild that cannot move it to {new_data}",
            old.dir
        ));
        return Err(error.hint("deploy with the former `etcd.data_dir` first, and then change it"));
    }
    let old_dirs = state.space.disks.iter().map(|disk| disk.dir.clone());
    let new_dirs = directories(member.etcd).map(TreePath::absolute);
    for dir in old_dirs.chain(new_dirs) {
        // A disk that has failed, for example because it would hide data, must remain removable.
        let old_disks = state
            .data_disks
            .iter()
            .filter(|it| it.state != DiskState::Failed);
        let old = find_disk(
            &dir,
            old_disks.map(|it| (it.name.as_str(), it.path.clone())),
        );
        let new_disks = node.system.disks.iter();
        let new = find_disk(
            &dir,
            new_disks.map(|it| (it.name.as_str(), it.path.absolute())),
        );
        let is_retried = state.data_disks.iter().any(|it| {
            new.as_ref()
                .is_some_and(|(name, path)| it.name == *name && it.path == *path)
        });
        let (what, hint) = match (&old, &new) {
            _ if old == new || old.is_none() && is_retried => continue,
            (Some((disk, _)), _) => (
                format!("take etcd's directory {dir} off the disk {disk}"),
                "keep that [[disk]] as it is, change `etcd.data_dir` and `etcd.wal_dir` to paths \
                 outside it, and deploy. Then change the [[disk]], and deploy again",
            ),
            (None, _) => (
                format!("put etcd's directory {dir} on a new disk"),
                "add the [[disk]] at a path that etcd does not use, and deploy. Then change \
                 `etcd.data_dir` or `etcd.wal_dir` to a directory below it, and deploy again",
            ),
        };
        let error = format!("this deploy would {what}, and {name} would start without its data");
        return Err(Failure::Recipe
            .error(error)
            .hint(format!("{hint}; {STEPS}")));
    }
    Ok(())
}

/// Returns the name and path of the disk that contains `dir`.
fn find_disk<'a>(
    dir: &str,
    disks: impl Iterator<Item = (&'a str, String)>,
) -> Option<(&'a str, String)> {
    let containing = disks.filter(|(_, path)| Path::new(dir).starts_with(path));
    containing.max_by_key(|(_, path)| path.len())
}

/// Describes the first mounted disk whose path would be left without its files.
pub(super) fn describe_removed_disk(node: &Node, state: &NodeState) -> Option<String> {
    let mut mounted = state
        .data_disks
        .iter()
        .filter(|it| it.state == DiskState::Mounted);
    let is_kept = |name: &str| node.system.disks.iter().any(|it| it.name.as_str() == name);
    let disk = mounted.find(|disk| !is_kept(&disk.name))?;
    Some(format!(
        "this deploy removes the disk {} from {}: services will find {} without its files",
        disk.name, node.name, disk.path
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a deploy to a node that has etcd's data in `dir`, and reports these other lines.
    fn check_deploy(
        dir: &str,
        lines: &str,
        data_dir: &str,
        disk: Option<&str>,
    ) -> Result<(), String> {
        let disk = disk.map(|path| format!("disk = [{{ name = 'ssd', path = '{path}' }}]"));
        let text = format!(
            "cluster.name = 'home'\nimage.board = 'vm'\netcd.data_dir = '{data_dir}'\n\
             network.subnet = '10.0.0.0/24'\nnode = [{{ name = 'a', address = '10.0.0.10' }}]\n{}",
            disk.unwrap_or_default()
        );
        let recipe = imgbuild_recipe::load(&text, "home.toml").unwrap();
        let state = format!("protocol 9\netcd-disk 9 9 1 1 {dir}\n{lines}");
        check(&recipe.nodes[0], &NodeState::parse(&state).unwrap()).map_err(|it| it.to_string())
    }

    #[test]
    fn disks_and_directories_change_in_separate_deploys() {
        let (old, new, ssd) = ("/var/lib/etcd", "/var/ssd/etcd", Some("/var/ssd"));
        let mounted = "data-disk ssd mounted 9 9 /dev/vdb plain /var/ssd";
        assert_eq!(check_deploy(old, "", old, ssd), Ok(()));
        assert_eq!(check_deploy(old, mounted, new, ssd), Ok(()));
        assert_eq!(check_deploy(new, mounted, old, ssd), Ok(()));
        assert_eq!(check_deploy(old, mounted, old, None), Ok(()));
        for (result, reason) in [
            (check_deploy(old, "", old, Some(old)), "on a new disk"),
            (check_deploy(old, "", new, ssd), "on a new disk"),
            (check_deploy(new, mounted, new, None), "off the disk ssd"),
            (check_deploy(new, mounted, old, None), "off the disk ssd"),
            (
                check_deploy(new, mounted, new, Some(new)),
                "off the disk ssd",
            ),
            (check_deploy(old, "protocol 7", new, None), "cannot move it"),
        ] {
            assert!(result.unwrap_err().contains(reason), "{reason}");
        }
    }

    #[test]
    fn failed_disk_may_stay_or_go() {
        let (dir, failed) = (
            "/var/lib/etcd",
            "data-disk ssd failed 0 0 - plain /var/lib/etcd",
        );
        assert_eq!(check_deploy(dir, failed, dir, Some(dir)), Ok(()));
        assert_eq!(check_deploy(dir, failed, dir, None), Ok(()));
    }
}
