//! Places files in home directories, which are on the state partition.

use super::selection::NodeSelection;
use crate::checker::{Reported, Table, error_at};
use crate::keys::file as keys;
use crate::resolved::{Account, UserFile};
use crate::values::AccountRef;
use imgbuild_base::TreePath;

/// Moves a path below /var/home/NAME into the user's home directory, if that is elsewhere.
pub(super) fn relocate_to_home(path: &TreePath, accounts: &[Account]) -> TreePath {
    let moved = |account: &Account| {
        let usual = format!("var/home/{}", account.name);
        let rest = path.as_str().strip_prefix(&usual)?;
        let is_in_home = path.is_within(&usual) && Account::owner_of(accounts, path).is_none();
        account.home.join(rest).ok().filter(|_| is_in_home)
    };
    let moved = accounts.iter().find_map(moved);
    moved.unwrap_or_else(|| path.clone())
}

/// Gives the files in a home directory to its user, unless their sections name an owner. `files`
/// were read from `tables`, one from each.
pub(super) fn assign_home_owners(
    tables: &[Table<'_>],
    mut files: Vec<(UserFile, NodeSelection)>,
    accounts: &[Account],
) -> Result<Vec<(UserFile, NodeSelection)>, Reported> {
    for (table, (file, _)) in tables.iter().zip(&mut files) {
        file.path = relocate_to_home(&file.path, accounts);
        let Some(account) = Account::owner_of(accounts, &file.path) else {
            continue;
        };
        if let Some(span) = table.span_of(&keys::PUBLIC).filter(|_| file.public) {
            let (key, user) = (table.key_path(&keys::PUBLIC), &account.name);
            let message =
                format!("`{key}`: files in the home directory of {user} cannot be public");
            let error = error_at(span, message).label("would belong to root");
            return Err(table.checker().report(error.help("remove it")));
        }
        let user = AccountRef::from(account.name.clone());
        if *file.user.get_or_insert_with(|| user.clone()) == user {
            file.group.get_or_insert(user);
        }
    }
    Ok(files)
}
