//! Users from the recipe's `[[user]]` sections: accounts, home directories, keys and passwords.
//!
//! Accounts are created from sysusers.d(5) lines before the node's layer is built, because they may
//! own files in it.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use imgbuild_base::TreePath;
use imgbuild_recipe::resolved::{Account, Group, Node};
use std::fmt::Write as _;

/// Directory of the recipe's authorized keys. The ssh server also reads those in users' home
/// directories.
pub(crate) const KEYS: &str = "etc/ssh/authorized_keys.d";
const SSHD: &str = "# Keys from the recipe's [[user]] sections, and those that users add themselves.\n\
                    AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/authorized_keys.d/%u\n";

/// Returns the sysusers.d(5) lines that create the accounts. `others` are the lines from the
/// recipe's files.
pub(crate) fn sysusers_lines(
    node: &Node,
    below: &LowerLayers,
    others: &str,
) -> Result<String, ComposeNodeError> {
    let (accounts, groups) = (&node.system.accounts, &node.system.groups);
    let made = |group: &str| {
        let by_file = others.lines().any(|line| {
            let mut words = line.split_whitespace();
            let kind = words.next().unwrap_or_default().trim_end_matches('!');
            ["u", "g"].contains(&kind) && words.next() == Some(group)
        });
        by_file
            || groups.iter().any(|own| own.name.as_str() == group)
            || accounts.iter().any(|other| other.name.as_str() == group)
    };
    let mut lines = group_lines(groups, below)?;
    let mut missing = Vec::new();
    for account in accounts {
        let Account { name, uid, .. } = account;
        if below.users().contains_key(name.as_str()) || below.groups().contains_key(name.as_str()) {
            return Err(ComposeNodeError::UserExists(name.clone()));
        }
        let mut taken = below.users().iter().chain(below.groups());
        if let Some((other, _)) = taken.find(|(_, id)| *id == uid) {
            return Err(ComposeNodeError::UidTaken {
                user: name.clone(),
                uid: *uid,
                other: other.clone(),
            });
        }
        // Writing to a string cannot fail.
        let (home, shell) = (account.home.absolute(), login_shell(node, account, below)?);
        let _ = writeln!(lines, "u {name} {uid} - {home} {shell}");
        for group in &account.groups {
            let exists = below.groups().contains_key(group.as_str()) || made(group.as_str());
            if !exists && !missing.contains(&group.to_string()) {
                missing.push(group.to_string());
            }
            let _ = writeln!(lines, "m {name} {group}");
        }
    }
    if !missing.is_empty() {
        return Err(below.missing_groups_error(missing));
    }
    Ok(lines)
}

/// Returns the sysusers.d(5) lines for the groups that no package has.
fn group_lines(groups: &[Group], below: &LowerLayers) -> Result<String, ComposeNodeError> {
    let mut lines = String::new();
    for Group { name, gid } in groups {
        let existing = below.groups().get(name.as_str());
        let rival = gid.and_then(|gid| {
            let mut all = below.groups().iter();
            all.find(|(other, id)| (*other == name.as_str()) != (**id == gid))
        });
        if let Some((other, id)) = rival {
            return Err(ComposeNodeError::GidConflict {
                group: name.clone(),
                other: other.clone(),
                gid: *id,
            });
        }
        if existing.is_none() {
            let gid = gid.map_or("-".to_owned(), |gid| gid.to_string());
            let _ = writeln!(lines, "g {name} {gid}");
        }
    }
    Ok(lines)
}

/// Returns the user's login shell, which must exist.
fn login_shell(
    node: &Node,
    account: &Account,
    below: &LowerLayers,
) -> Result<String, ComposeNodeError> {
    let exists = |path: &TreePath| -> Result<bool, ComposeNodeError> {
        // /bin and /sbin are symlinks into /usr.
        let merged = TreePath::new(&format!("usr/{path}"))?;
        let is_brought = node.system.files.iter().any(|file| file.covers(path));
        Ok(is_brought || below.kind(path).is_some() || below.kind(&merged).is_some())
    };
    match &account.shell {
        Some(shell) if exists(shell)? => Ok(shell.absolute()),
        Some(shell) => Err(ComposeNodeError::NoShell {
            user: account.name.clone(),
            shell: shell.clone(),
        }),
        None if !account.can_log_in() => Ok("/usr/sbin/nologin".to_owned()),
        None => {
            if exists(&TreePath::new("bin/bash")?)? {
                Ok("/bin/bash".to_owned())
            } else {
                Ok("/bin/sh".to_owned())
            }
        }
    }
}

/// Adds the users' home directories and ssh keys to a node's layer. Passwords are handled
/// separately.
pub(crate) fn add(layer: &mut LayerTree, accounts: &[Account]) -> Result<(), ComposeNodeError> {
    if accounts.is_empty() {
        return Ok(());
    }
    let mut homes = "# Home directories of the recipe's users.\n".to_owned();
    for Account { name, home, .. } in accounts {
        let _ = writeln!(homes, "d {} :0700 {name} {name}", home.absolute());
    }
    layer.add_text("etc/tmpfiles.d/users.conf", homes)?;
    let with_keys: Vec<&Account> = accounts
        .iter()
        .filter(|one| !one.ssh_keys.is_empty())
        .collect();
    if with_keys.is_empty() {
        return Ok(());
    }
    layer.add_text("etc/ssh/sshd_config.d/users.conf", SSHD.to_owned())?;
    for account in with_keys {
        let keys = account
            .ssh_keys
            .iter()
            .map(|key| format!("{}\n", key.line()));
        let path = format!("{KEYS}/{}", account.name);
        layer.add_file(&path, 0o644, Owner::ROOT, keys.collect::<String>())?;
    }
    Ok(())
}
