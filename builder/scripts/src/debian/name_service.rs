//! Account lookups with getent(1) and id(1).

use super::access;
use super::account_files;
use crate::accounts::{Accounts, GroupEntry, PasswdEntry};
use crate::{CommandStatus, InterpretError, Invocation};

/// Exit status for a key that was not found (getent(1)).
const NO_SUCH_KEY: CommandStatus = CommandStatus(2);

pub(super) fn getent(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let words: Vec<&String> = call
        .arguments
        .iter()
        .filter(|word| !word.starts_with("--"))
        .collect();
    let [database, keys @ ..] = &words[..] else {
        return Ok(CommandStatus::FAILURE);
    };
    let accounts = account_files::read_accounts(call)?;
    let passwords = accounts.render_shadow().unwrap_or_default();
    let lines: Vec<String> = match (database.as_str(), keys) {
        ("passwd", []) => accounts
            .render_passwd()
            .lines()
            .map(str::to_owned)
            .collect(),
        ("group", []) => accounts.render_group().lines().map(str::to_owned).collect(),
        ("shadow", []) => passwords.lines().map(str::to_owned).collect(),
        ("passwd", keys) => keys
            .iter()
            .filter_map(|key| find_user(&accounts, key))
            .map(user_line)
            .collect(),
        ("group", keys) => keys
            .iter()
            .filter_map(|key| find_group(&accounts, key))
            .map(group_line)
            .collect(),
        ("shadow", keys) => {
            let wanted = |line: &&str| keys.iter().any(|key| line.split(':').next() == Some(key));
            passwords
                .lines()
                .filter(wanted)
                .map(str::to_owned)
                .collect()
        }
        ("services" | "protocols" | "networks" | "rpc" | "ethers", keys) => {
            let text = access::read_text(&mut call.world.files, &format!("/etc/{database}"))
                .unwrap_or_default();
            let wanted = |line: &&str| {
                keys.is_empty() || {
                    line.split_whitespace()
                        .any(|name| keys.iter().any(|key| name == key.as_str()))
                }
            };
            text.lines()
                .filter(|line| !line.starts_with('#'))
                .filter(wanted)
                .map(str::to_owned)
                .collect()
        }
        ("hosts" | "ahosts" | "ahostsv4" | "ahostsv6", _) => {
            return Err(
                call.impossible("network name lookups are not available while an image is built")
            );
        }
        _ => return Ok(CommandStatus::FAILURE),
    };
    for line in &lines {
        call.print(&format!("{line}\n"))?;
    }
    Ok(if lines.len() < keys.len() {
        NO_SUCH_KEY
    } else {
        CommandStatus::SUCCESS
    })
}

fn find_user<'a>(accounts: &'a Accounts, key: &str) -> Option<&'a PasswdEntry> {
    match key.parse() {
        Ok(uid) => accounts.user_by_id(uid),
        Err(_) => accounts.user(key),
    }
}

fn find_group<'a>(accounts: &'a Accounts, key: &str) -> Option<&'a GroupEntry> {
    match key.parse() {
        Ok(gid) => accounts.group_by_id(gid),
        Err(_) => accounts.named_group(key),
    }
}

fn user_line(user: &PasswdEntry) -> String {
    let PasswdEntry {
        name,
        uid,
        gid,
        gecos,
        home,
        shell,
    } = user;
    format!("{name}:x:{uid}:{gid}:{gecos}:{home}:{shell}")
}

fn group_line(group: &GroupEntry) -> String {
    let GroupEntry { name, gid, members } = group;
    format!("{name}:x:{gid}:{}", members.join(","))
}

pub(super) fn id(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let mut letters = String::new();
    let mut name = None;
    for word in call.arguments {
        match word.as_str() {
            "--user" => letters.push('u'),
            "--group" => letters.push('g'),
            "--groups" => letters.push('G'),
            "--name" => letters.push('n'),
            short if short.starts_with('-') && !short.starts_with("--") => {
                letters.push_str(&short[1..])
            }
            long if long.starts_with("--") => return Err(call.unknown_argument(long)),
            user => name = Some(user),
        }
    }
    if let Some(unknown) = letters.chars().find(|letter| !"ugGnr".contains(*letter)) {
        return Err(call.unknown_argument(&format!("-{unknown}")));
    }
    let accounts = account_files::read_accounts(call)?;
    let current = call.world.files.user.uid.to_string();
    let found = find_user(&accounts, name.unwrap_or(&current));
    // Scripts run as root even before base-passwd has created `/etc/passwd`.
    let (login, uid, gid) = match (found, name) {
        (Some(user), _) => (user.name.clone(), user.uid, user.gid),
        (None, None) => ("root".to_owned(), 0, 0),
        (None, Some(name)) => {
            call.complain(format_args!("'{name}': no such user"))?;
            return Ok(CommandStatus::FAILURE);
        }
    };
    let named = letters.contains('n');
    let group_text = |gid: u32| match accounts.group_by_id(gid) {
        Some(group) if named => group.name.clone(),
        _ => gid.to_string(),
    };
    let member = |group: &&GroupEntry| group.members.contains(&login) && group.gid != gid;
    let others = accounts.groups().iter().filter(member);
    let groups: Vec<u32> = std::iter::once(gid)
        .chain(others.map(|group| group.gid))
        .collect();
    let text = if letters.contains('u') {
        if named { login } else { uid.to_string() }
    } else if letters.contains('g') {
        group_text(gid)
    } else if letters.contains('G') {
        groups
            .into_iter()
            .map(group_text)
            .collect::<Vec<_>>()
            .join(" ")
    } else {
        let with_name = |gid: u32| match accounts.group_by_id(gid) {
            Some(group) => format!("{gid}({})", group.name),
            None => gid.to_string(),
        };
        let list: Vec<String> = groups.iter().map(|&gid| with_name(gid)).collect();
        format!(
            "uid={uid}({login}) gid={} groups={}",
            with_name(gid),
            list.join(",")
        )
    };
    call.print(&format!("{text}\n"))?;
    Ok(CommandStatus::SUCCESS)
}
