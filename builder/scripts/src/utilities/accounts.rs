//! User and group lookups in the tree's passwd(5) and group(5).

use crate::{World, decode};

fn look_up_field(
    world: &mut World,
    file: &str,
    key: (usize, &str),
    wanted: usize,
) -> Option<String> {
    let content = world.files.read(file).ok()?;
    let content = decode(&content);
    let line = content
        .lines()
        .map(|line| line.split(':').collect::<Vec<_>>())
        .find(|line| line.get(key.0) == Some(&key.1))?;
    line.get(wanted).map(|text| (*text).to_owned())
}

/// Resolves a user name or numeric ID to a UID.
pub(super) fn user_id(world: &mut World, name: &str) -> Option<u32> {
    let known = look_up_field(world, "/etc/passwd", (0, name), 2);
    known
        .as_deref()
        .unwrap_or(name)
        .parse()
        .ok()
        .or(resolve_root(name))
}

/// Resolves a group name or numeric ID to a GID.
pub(super) fn group_id(world: &mut World, name: &str) -> Option<u32> {
    let known = look_up_field(world, "/etc/group", (0, name), 2);
    known
        .as_deref()
        .unwrap_or(name)
        .parse()
        .ok()
        .or(resolve_root(name))
}

/// Resolves `root`, which must work even before base-passwd is configured.
fn resolve_root(name: &str) -> Option<u32> {
    (name == "root").then_some(0)
}

/// Returns a user's primary GID.
pub(super) fn login_group(world: &mut World, name: &str) -> Option<u32> {
    look_up_field(world, "/etc/passwd", (0, name), 3)?
        .parse()
        .ok()
}

pub(super) fn user_name(world: &mut World, id: u32) -> Option<String> {
    let known = look_up_field(world, "/etc/passwd", (2, &id.to_string()), 0);
    known.or_else(|| (id == 0).then(|| "root".to_owned()))
}

pub(super) fn group_name(world: &mut World, id: u32) -> Option<String> {
    let known = look_up_field(world, "/etc/group", (2, &id.to_string()), 0);
    known.or_else(|| (id == 0).then(|| "root".to_owned()))
}
