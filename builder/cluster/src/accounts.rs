//! The users of the recipe's `[[user]]` sections: their accounts, home directories, keys and passwords.
//!
//! The accounts themselves are made from lines of sysusers.d(5), before the node's layer is: its files may
//! belong to them.

use crate::ComposeNodeError;
use crate::layer::{LayerTree, Owner};
use crate::lower_layers::LowerLayers;
use imgbuild_base::TreePath;
use imgbuild_recipe::resolved::{Account, Node};
use std::fmt::Write as _;

/// Where the ssh server finds users' keys, beside those that they add in their home directories.
const KEYS: &str = "etc/ssh/authorized_keys.d";
const SSHD: &str = "# Keys from the recipe's [[user]] sections, and those that users add themselves.\n\
                    AuthorizedKeysFile .ssh/authorized_keys /etc/ssh/authorized_keys.d/%u\n";

/// Lines of sysusers.d(5) that make the accounts. `others` are those of the recipe's own files.
pub(crate) fn lines(
    node: &Node,
    below: &LowerLayers,
    others: &str,
) -> Result<String, ComposeNodeError> {
    let accounts = &node.system.accounts;
    let made = |group: &str| {
        let by_file = others.lines().any(|line| {
            let mut words = line.split_whitespace();
            let kind = words.next().unwrap_or_default().trim_end_matches('!');
            ["u", "g"].contains(&kind) && words.next() == Some(group)
        });
        by_file || accounts.iter().any(|other| other.name.as_str() == group)
    };
    let mut lines = String::new();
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
        let (home, shell) = (account.home.absolute(), shell(node, account, below)?);
        let _ = writeln!(lines, "u {name} {uid} - {home} {shell}");
        for group in &account.groups {
            if !below.groups().contains_key(group.as_str()) && !made(group.as_str()) {
                let known: Vec<&str> = below.groups().keys().map(String::as_str).collect();
                return Err(ComposeNodeError::Group(group.to_string(), known.join(", ")));
            }
            let _ = writeln!(lines, "m {name} {group}");
        }
    }
    Ok(lines)
}

/// What runs when a user logs in. It must be there.
fn shell(node: &Node, account: &Account, below: &LowerLayers) -> Result<String, ComposeNodeError> {
    let exists = |path: &TreePath| -> Result<bool, ComposeNodeError> {
        // /bin and /sbin are links to the same in /usr.
        let merged = TreePath::new(&format!("usr/{path}"))?;
        let mut files = node.system.files.iter();
        let is_brought = files.any(|file| file.path == *path);
        Ok(is_brought || below.kind(path).is_some() || below.kind(&merged).is_some())
    };
    match &account.shell {
        Some(shell) if exists(shell)? => Ok(shell.absolute()),
        Some(shell) => Err(ComposeNodeError::NoShell {
            user: account.name.clone(),
            shell: shell.clone(),
        }),
        None if !account.can_log_in() => Ok("/usr/sbin/nologin".to_owned()),
        None => match exists(&TreePath::new("bin/bash")?)? {
            true => Ok("/bin/bash".to_owned()),
            false => Ok("/bin/sh".to_owned()),
        },
    }
}

/// Adds what the users have to a node's layer, but for their passwords.
pub(crate) fn add(layer: &mut LayerTree, accounts: &[Account]) -> Result<(), ComposeNodeError> {
    if accounts.is_empty() {
        return Ok(());
    }
    let mut homes = "# Home directories of the recipe's users.\n".to_owned();
    for Account { name, home, .. } in accounts {
        let _ = writeln!(homes, "d {} 0700 {name} {name}", home.absolute());
    }
    layer.text("etc/tmpfiles.d/users.conf", homes)?;
    let with_keys = accounts.iter().filter(|one| !one.ssh_keys.is_empty());
    let with_keys: Vec<&Account> = with_keys.collect();
    if with_keys.is_empty() {
        return Ok(());
    }
    layer.text("etc/ssh/sshd_config.d/users.conf", SSHD.to_owned())?;
    for account in with_keys {
        let keys = account.ssh_keys.iter();
        let keys = keys.map(|key| format!("{}\n", key.line()));
        let path = format!("{KEYS}/{}", account.name);
        layer.file(&path, 0o644, Owner::ROOT, keys.collect::<String>())?;
    }
    Ok(())
}
