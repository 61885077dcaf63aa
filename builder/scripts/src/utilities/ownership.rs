//! chmod(1), chown(1), chgrp(1).

use super::accounts;
use super::mode::ModeChange;
use super::options::{OptionGrammar, ParsedOptions, Takes};
use crate::files::change_owner;
use crate::{CommandStatus, FileError, Follow, InterpretError, Invocation};
use imgbuild_base::{Kind, Meta};

const GRAMMAR: OptionGrammar = OptionGrammar {
    short: "cfhHLPRv",
    long: &[
        ("changes", 'c', Takes::Nothing),
        ("dereference", 'D', Takes::Nothing),
        ("from", 'F', Takes::Value),
        ("no-dereference", 'h', Takes::Nothing),
        ("no-preserve-root", 'v', Takes::Nothing),
        ("preserve-root", 'v', Takes::Nothing),
        ("quiet", 'f', Takes::Nothing),
        ("recursive", 'R', Takes::Nothing),
        ("reference", 'r', Takes::Value),
        ("silent", 'f', Takes::Nothing),
        ("verbose", 'v', Takes::Nothing),
    ],
    anywhere: true,
};

/// Changes permission bits. Symlinks found during recursion are skipped.
pub(super) fn chmod(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    // A mode such as -x or -rw looks like an option.
    let symbolic = |word: &&String| {
        word.len() > 1
            && word.starts_with('-')
            && word[1..].chars().all(|it| "rwxXst,".contains(it))
    };
    let mode_like = call.arguments.iter().find(symbolic).cloned();
    let rest: Vec<String> = call
        .arguments
        .iter()
        .filter(|word| mode_like.as_ref() != Some(*word))
        .cloned()
        .collect();
    let mut options = ParsedOptions::read_from(call, &rest, &GRAMMAR)?;
    let change = match (options.value('r').map(str::to_owned), mode_like) {
        (Some(file), _) => {
            let path = call.process.absolute(&file);
            match call.world.files.stat(&path, Follow::Yes) {
                Ok(entry) => Some(ModeChange::Octal {
                    bits: entry.meta.mode,
                    digits: 5,
                }),
                Err(error) => {
                    call.complain(format!("cannot access '{file}': {error}"))?;
                    return Ok(CommandStatus::FAILURE);
                }
            }
        }
        (None, Some(mode)) => ModeChange::parse(&mode),
        (None, None) if options.operands.is_empty() => None,
        (None, None) => ModeChange::parse(&options.operands.remove(0)),
    };
    let Some(change) = change else {
        call.complain("invalid mode")?;
        return Ok(CommandStatus::FAILURE);
    };
    let umask = call.process.umask;
    change_all(call, &options, Follow::Yes, |meta, is_directory| {
        meta.mode = change.apply(meta.mode, is_directory, umask);
    })
}

/// Changes the owner and group. Like the kernel, this clears a file's setuid and setgid bits and
/// its capabilities.
pub(super) fn chown(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut options = ParsedOptions::read(call, &GRAMMAR)?;
    let (user, group) = match options.value('r').map(str::to_owned) {
        Some(file) => match read_reference_owner(call, &file)? {
            Some(ids) => ids,
            None => return Ok(CommandStatus::FAILURE),
        },
        None if options.operands.is_empty() => {
            call.complain("missing operand")?;
            return Ok(CommandStatus::FAILURE);
        }
        None => {
            let owner = options.operands.remove(0);
            match owner_of(call, &owner) {
                Some(ids) => ids,
                None => {
                    call.complain(format!("invalid user: '{owner}'"))?;
                    return Ok(CommandStatus::FAILURE);
                }
            }
        }
    };
    set_owner(call, &options, user, group)
}

pub(super) fn chgrp(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut options = ParsedOptions::read(call, &GRAMMAR)?;
    let group = match options.value('r').map(str::to_owned) {
        Some(file) => match read_reference_owner(call, &file)? {
            Some((_, group)) => group,
            None => return Ok(CommandStatus::FAILURE),
        },
        None if options.operands.is_empty() => {
            call.complain("missing operand")?;
            return Ok(CommandStatus::FAILURE);
        }
        None => {
            let name = options.operands.remove(0);
            match accounts::group_id(call.world, &name) {
                Some(group) => Some(group),
                None => {
                    call.complain(format!("invalid group: '{name}'"))?;
                    return Ok(CommandStatus::FAILURE);
                }
            }
        }
    };
    set_owner(call, &options, None, group)
}

type OwnerIds = (Option<u32>, Option<u32>);

fn read_reference_owner(
    call: &mut Invocation<'_>,
    file: &str,
) -> Result<Option<OwnerIds>, InterpretError> {
    let path = call.process.absolute(file);
    match call.world.files.stat(&path, Follow::Yes) {
        Ok(entry) => Ok(Some((Some(entry.meta.uid), Some(entry.meta.gid)))),
        Err(error) => {
            call.complain(format!("failed to get attributes of '{file}': {error}"))?;
            Ok(None)
        }
    }
}

/// Parses `user`, `user:group`, `user:` (the user's login group) or `:group`. A dot is accepted as
/// the legacy separator.
pub(super) fn owner_of(call: &mut Invocation<'_>, owner: &str) -> Option<OwnerIds> {
    let separator = match owner.find(':') {
        Some(at) => Some(at),
        None if accounts::user_id(call.world, owner).is_none() => owner.find('.'),
        None => None,
    };
    let Some(at) = separator else {
        return Some((Some(accounts::user_id(call.world, owner)?), None));
    };
    let (user, group) = (&owner[..at], &owner[at + 1..]);
    let user_id = match user {
        "" => None,
        user => Some(accounts::user_id(call.world, user)?),
    };
    let group_id = match (group, user) {
        ("", "") => None,
        ("", user) => Some(accounts::login_group(call.world, user)?),
        (group, _) => Some(accounts::group_id(call.world, group)?),
    };
    Some((user_id, group_id))
}

fn set_owner(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    user: Option<u32>,
    group: Option<u32>,
) -> Result<CommandStatus, InterpretError> {
    let follow = if options.has("h") {
        Follow::No
    } else {
        Follow::Yes
    };
    let from = options.value('F');
    let Some((old_user, old_group)) = from.map_or(Some((None, None)), |it| owner_of(call, it))
    else {
        call.complain("invalid user in --from")?;
        return Ok(CommandStatus::FAILURE);
    };
    change_all(call, options, follow, |meta, is_directory| {
        if old_user.is_none_or(|id| id == meta.uid) && old_group.is_none_or(|id| id == meta.gid) {
            change_owner(meta, is_directory, user, group);
        }
    })
}

fn change_all(
    call: &mut Invocation<'_>,
    options: &ParsedOptions,
    follow: Follow,
    change: impl Fn(&mut Meta, bool),
) -> Result<CommandStatus, InterpretError> {
    let mut status = CommandStatus::SUCCESS;
    for operand in &options.operands {
        call.step(1)?;
        let path = call.process.absolute(operand);
        if let Err(error) = change_one(call, &path, follow, options.has("R"), &change)? {
            status = CommandStatus::FAILURE;
            if !options.has("f") {
                call.complain(format!("cannot access '{operand}': {error}"))?;
            }
        }
    }
    Ok(status)
}

fn change_one(
    call: &mut Invocation<'_>,
    path: &str,
    follow: Follow,
    recursive: bool,
    change: &impl Fn(&mut Meta, bool),
) -> Result<Result<(), FileError>, InterpretError> {
    let entry = match call.world.files.stat(path, follow) {
        Ok(entry) => entry,
        Err(error) => return Ok(Err(error)),
    };
    let is_directory = matches!(entry.kind, Kind::Directory);
    let changed = call
        .world
        .files
        .change(path, follow, |meta| change(meta, is_directory));
    if changed.is_err() || !is_directory || !recursive {
        return Ok(changed);
    }
    let Ok(top) = call.world.files.canonical(path) else {
        return Ok(Ok(()));
    };
    let top = top.trim_start_matches('/');
    let mut count = 0;
    for (below, entry) in call.world.files.tree_mut().iter_mut() {
        let inside = top.is_empty() || (below.is_within(top) && below.as_str() != top);
        if !inside {
            continue;
        }
        count += 1;
        // chmod skips symlinks and chown changes the link itself, so neither affects the target.
        let is_link = matches!(entry.kind, Kind::Symlink(_));
        let mode = entry.meta.mode;
        change(&mut entry.meta, matches!(entry.kind, Kind::Directory));
        if is_link {
            entry.meta.mode = mode;
        }
    }
    call.step(count)?;
    Ok(Ok(()))
}
