//! update-passwd(8) from base-passwd, which adds any missing accounts from the master files with
//! their fixed IDs.

use super::access;
use super::account_files::{self, days_since_epoch};
use crate::accounts::{Accounts, Aging, ShadowEntry};
use crate::{CommandStatus, InterpretError, Invocation};

const PASSWD: &str = "/usr/share/base-passwd/passwd.master";
const GROUP: &str = "/usr/share/base-passwd/group.master";

pub(super) fn update_passwd(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let files = &mut call.world.files;
    let passwd = access::read_text(files, PASSWD).unwrap_or_default();
    let group = access::read_text(files, GROUP).unwrap_or_default();
    let masters = Accounts::parse(&passwd, &group, None, None)
        .map_err(|error| call.impossible(error.to_string()))?;
    let mut accounts = account_files::read_accounts(call)?;
    for group in masters.groups() {
        if accounts.named_group(&group.name).is_none() {
            accounts.add_group(&group.name, group.gid, "*");
        }
    }
    for user in masters.users() {
        if accounts.user(&user.name).is_none() {
            let password = ShadowEntry {
                name: user.name.clone(),
                hash: "*".to_owned(),
                changed: Some(days_since_epoch(call.world)),
                aging: Aging::login_defs(),
            };
            accounts.add_user(user.clone(), password);
        }
    }
    if !call
        .arguments
        .iter()
        .any(|word| word == "--dry-run" || word == "-n")
    {
        account_files::write_accounts(call.world, &accounts);
    }
    Ok(CommandStatus::SUCCESS)
}
