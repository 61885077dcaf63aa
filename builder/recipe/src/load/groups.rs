//! Reads `[[group]]`.

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::group as keys;
use crate::resolved::{Account, Group};
use crate::values::AccountName;

/// The name and number of a section, with their spans.
type GroupSection = (Located<AccountName>, Option<Located<u32>>);

pub(super) fn read(tables: &[Table<'_>], accounts: &[Account]) -> Result<Vec<Group>, Reported> {
    let mut seen: Vec<GroupSection> = Vec::new();
    let mut groups = Vec::new();
    for table in tables {
        let (name, gid) = (table.get(&keys::NAME), table.get_optional(&keys::GID));
        groups.push(name.and_then(|name| {
            let gid = gid?;
            check_name(table, &name, &seen, accounts)?;
            if let Some(gid) = &gid {
                check_gid(table, gid, &seen, accounts)?;
            }
            seen.push((name.clone(), gid.clone()));
            Ok(Group {
                name: name.value,
                gid: gid.map(|gid| gid.value),
            })
        }));
    }
    groups.into_iter().collect()
}

fn check_name(
    table: &Table<'_>,
    name: &Located<AccountName>,
    seen: &[GroupSection],
    accounts: &[Account],
) -> Result<(), Reported> {
    let key = table.key_path(&keys::NAME);
    if let Some((first, _)) = seen.iter().find(|(first, _)| first.value == name.value) {
        return Err(table.report_duplicate(
            format!("`{key}`: there are two groups named {}", name.value),
            name.span.clone(),
            first.span.clone(),
            "remove one of them",
        ));
    }
    if accounts.iter().any(|account| account.name == name.value) {
        let message = format!("`{key}`: the user {} already has this group", name.value);
        let error = error_at(name.span.clone(), message).label("taken");
        return Err(table.checker().report(error.help("remove this [[group]]")));
    }
    Ok(())
}

fn check_gid(
    table: &Table<'_>,
    gid: &Located<u32>,
    seen: &[GroupSection],
    accounts: &[Account],
) -> Result<(), Reported> {
    let groups = seen
        .iter()
        .filter_map(|(name, gid)| Some((&name.value, gid.as_ref()?.value)));
    let users = accounts.iter().map(|account| (&account.name, account.uid));
    let Some((other, _)) = groups.chain(users).find(|(_, id)| *id == gid.value) else {
        return Ok(());
    };
    let key = table.key_path(&keys::GID);
    let message = format!("`{key}`: the group {other} already has GID {}", gid.value);
    Err(table.checker().report(
        error_at(gid.span.clone(), message)
            .label("taken")
            .help("set a different `gid`, or remove it"),
    ))
}
