//! Reads `[[user]]`, the accounts on all nodes.

use super::paths::{check_not_hidden, resolve_home};
use crate::checker::{KeyDeclaration, Located, Reported, Table, error_at};
use crate::keys::user as keys;
use crate::resolved::{Account, FIRST_UID};
use crate::values::AccountName;
use imgbuild_base::TreePath;

/// Users that exist on every node, each with a hint for the error message.
const OWNED: [(&str, &str); 2] = [
    (
        "root",
        "for root, set `ssh_keys` and `root_password_hash` in [access]",
    ),
    ("etcd", "etcd runs as this user: choose another name"),
];

/// The default parent of home directories.
const HOMES: &str = "var/home";

/// Names and UIDs used by earlier sections, with their spans.
#[derive(Default)]
struct EarlierAccounts {
    names: Vec<Located<AccountName>>,
    uids: Vec<Located<u32>>,
}

pub(super) fn read(tables: &[Table<'_>]) -> Result<Vec<Account>, Reported> {
    let mut seen = EarlierAccounts::default();
    let mut accounts = Vec::new();
    for (table, usual) in tables.iter().zip(FIRST_UID..) {
        accounts.push(read_account(table, usual, &mut seen));
    }
    accounts.into_iter().collect()
}

fn read_account(
    table: &Table<'_>,
    usual: u32,
    seen: &mut EarlierAccounts,
) -> Result<Account, Reported> {
    let name = table.get(&keys::NAME);
    let name = name.and_then(|name| check_name(table, name, seen));
    let uid = table.get_optional(&keys::UID);
    let uid = uid.and_then(|uid| {
        let uid = uid.unwrap_or_else(|| Located::by_default(usual, table.span()));
        check_uid(table, uid, seen)
    });
    let groups = table.get_list(&keys::GROUPS);
    let shell = table.get_optional(&keys::SHELL);
    let shell = shell.and_then(|shell| {
        let path = |found: Located<_>| check_persistent_path(table, &keys::SHELL, &found);
        shell.map(path).transpose()
    });
    let home = table.get_optional(&keys::HOME);
    let home = home.and_then(|home| {
        let path = |found: Located<_>| check_home(table, &found);
        home.map(path).transpose()
    });
    let ssh_keys = table.get_list(&keys::SSH_KEYS);
    let password = table.get_optional(&keys::PASSWORD_HASH);
    let linger = table.get(&keys::LINGER);
    let name = name?;
    let home = match home? {
        Some(home) => home,
        None => TreePath::new(&format!("{HOMES}/{name}"))
            .map_err(|why| table.report_error(&why.to_string()))?,
    };
    Ok(Account {
        name,
        uid: uid?,
        is_uid_set: table.span_of(&keys::UID).is_some(),
        groups: groups?.into_iter().map(|found| found.value).collect(),
        shell: shell?,
        home,
        ssh_keys: ssh_keys?.into_iter().map(|found| found.value).collect(),
        password: password?.map(|found| found.value),
        linger: linger?.value,
    })
}

fn check_persistent_path(
    table: &Table<'_>,
    key: &'static dyn KeyDeclaration,
    found: &Located<crate::keys::texts::AbsolutePath>,
) -> Result<TreePath, Reported> {
    check_not_hidden(table, key, found.value.tree_path(), &found.span)
}

fn check_name(
    table: &Table<'_>,
    name: Located<AccountName>,
    seen: &mut EarlierAccounts,
) -> Result<AccountName, Reported> {
    let path = table.key_path(&keys::NAME);
    let owned = OWNED.iter().find(|(own, _)| name.value.as_str() == *own);
    if let Some((own, help)) = owned {
        let message = format!("`{path}`: every node already has the user {own}");
        let wrong = error_at(name.span, message).label("taken").help(*help);
        return Err(table.checker().report(wrong));
    }
    let first = seen.names.iter().find(|first| first.value == name.value);
    if let Some(first) = first {
        return Err(table.report_duplicate(
            format!("`{path}`: there are two users named {}", name.value),
            name.span,
            first.span.clone(),
            "use a different name for each user",
        ));
    }
    seen.names.push(name.clone());
    Ok(name.value)
}

fn check_uid(
    table: &Table<'_>,
    uid: Located<u32>,
    seen: &mut EarlierAccounts,
) -> Result<u32, Reported> {
    let first = seen.uids.iter().find(|first| first.value == uid.value);
    if let Some(first) = first {
        let path = table.key_path(&keys::UID);
        return Err(table.report_duplicate(
            format!("`{path}`: two users have UID {}", uid.value),
            uid.span,
            first.span.clone(),
            "set a different `uid` for each; without it, the first section has 1000, the second 1001",
        ));
    }
    seen.uids.push(uid.clone());
    Ok(uid.value)
}

/// Checks that a home directory survives a reboot. Only parts of /var do.
fn check_home(
    table: &Table<'_>,
    found: &Located<crate::keys::texts::AbsolutePath>,
) -> Result<TreePath, Reported> {
    const LOST: [&str; 3] = ["var/run", "var/lock", "var/tmp"];
    let path = resolve_home(found.value.tree_path());
    let lasts = path.is_within("var") && !LOST.iter().any(|dir| path.is_within(dir));
    if lasts && path.as_str() != "var" {
        return Ok(path);
    }
    let message = format!(
        "`{}`: {} cannot be a home directory",
        table.key_path(&keys::HOME),
        path.absolute()
    );
    Err(table.checker().report(
        error_at(found.span.clone(), message)
            .label("expected a directory below /var")
            .help("homes must be in a lasting part of /var; without this key it is /var/home/NAME"),
    ))
}
