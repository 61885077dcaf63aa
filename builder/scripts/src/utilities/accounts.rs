//! User and group lookups in the tree's passwd(5) and group(5).

use crate::{World, decode};
use imgbuild_base::AccountLine;

const PASSWD: &str = "/etc/passwd";
const GROUP: &str = "/etc/group";

/// Returns the first result of `select` for the lines of `file`.
fn find_in<T>(
    world: &mut World,
    file: &str,
    select: impl Fn(AccountLine<'_>) -> Option<T>,
) -> Option<T> {
    let content = world.files.read(file).ok()?;
    AccountLine::parse_all(&decode(&content)).find_map(select)
}

/// Resolves a name or a number. `root` must work even before base-passwd is configured.
fn resolve_id(world: &mut World, file: &str, name: &str) -> Option<u32> {
    find_in(world, file, |line| (line.name() == name).then(|| line.id()))
        .unwrap_or_else(|| name.parse().ok())
        .or((name == "root").then_some(0))
}

fn resolve_name(world: &mut World, file: &str, id: u32) -> Option<String> {
    find_in(world, file, |line| {
        (line.id() == Some(id)).then(|| line.name().to_owned())
    })
    .or_else(|| (id == 0).then(|| "root".to_owned()))
}

/// Resolves a user name or numeric ID to a UID.
pub(super) fn user_id(world: &mut World, name: &str) -> Option<u32> {
    resolve_id(world, PASSWD, name)
}

/// Resolves a group name or numeric ID to a GID.
pub(super) fn group_id(world: &mut World, name: &str) -> Option<u32> {
    resolve_id(world, GROUP, name)
}

/// Returns a user's primary GID.
pub(super) fn login_group(world: &mut World, name: &str) -> Option<u32> {
    find_in(world, PASSWD, |line| {
        (line.name() == name).then(|| line.primary_gid())
    })?
}

pub(super) fn user_name(world: &mut World, id: u32) -> Option<String> {
    resolve_name(world, PASSWD, id)
}

pub(super) fn group_name(world: &mut World, id: u32) -> Option<String> {
    resolve_name(world, GROUP, id)
}
