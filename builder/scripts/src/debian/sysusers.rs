//! systemd-sysusers(8).

use super::account_files::{self, days_since_epoch};
use super::options::{CallArguments, flag, value};
use super::{configuration, words};
use crate::accounts::{Accounts, Aging, IdRange, PasswdEntry, ShadowEntry};
use crate::{CommandStatus, InterpretError, Invocation, World, decode};

/// The name of the configuration directory.
const KIND: &str = "sysusers.d";
/// The password hash for new users and groups. It matches no password.
const LOCKED: &str = "!*";

pub(super) fn systemd_sysusers(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("inline", None),
        flag("dry-run", None),
        value("root", None),
        value("replace", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    let mut lines = Vec::new();
    if options.operands.is_empty() {
        let texts = configuration::read_all(&mut call.world.files, KIND);
        lines.extend(
            texts
                .iter()
                .flat_map(|text| text.lines())
                .map(str::to_owned),
        );
    }
    for operand in &options.operands {
        if options.has("inline") {
            lines.push(operand.clone());
        } else if operand == "-" {
            let text = call.input()?;
            lines.extend(decode(&text).lines().map(str::to_owned));
        } else {
            let Some(text) = configuration::read_named(&mut call.world.files, KIND, operand) else {
                call.complain(format_args!(
                    "Failed to open '{operand}': No such file or directory"
                ))?;
                return Ok(CommandStatus::FAILURE);
            };
            lines.extend(text.lines().map(str::to_owned));
        }
    }
    let entries: Vec<Vec<String>> = lines.iter().map(|line| words::split_fields(line)).collect();
    let mut accounts = account_files::read_accounts(call)?;
    let day = days_since_epoch(call.world);
    if let Err(wrong) = apply_entries(&mut accounts, &entries, day) {
        call.complain(wrong)?;
        return Ok(CommandStatus::FAILURE);
    }
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

/// Creates the accounts declared in sysusers.d(5) text. Returns an error message if it is invalid.
pub(crate) fn create_accounts(world: &mut World, text: &str) -> Result<(), String> {
    let entries: Vec<Vec<String>> = text.lines().map(words::split_fields).collect();
    let mut accounts = account_files::parse_accounts(world)?;
    let day = days_since_epoch(world);
    apply_entries(&mut accounts, &entries, day)?;
    account_files::write_accounts(world, &accounts);
    Ok(())
}

/// Creates groups, then users, then memberships, regardless of line order.
fn apply_entries(accounts: &mut Accounts, entries: &[Vec<String>], day: u32) -> Result<(), String> {
    accounts.enable_shadow(day);
    let of = |kind: &'static str| {
        entries.iter().filter(move |words| {
            words
                .first()
                .is_some_and(|word| word.trim_end_matches(['!', '+', '-', '=', '~', '^']) == kind)
        })
    };
    for entry in of("g") {
        let name = words::get_field(entry, 1).ok_or("a group has no name")?;
        add_group(
            accounts,
            name,
            words::get_field(entry, 2).and_then(|id| id.parse().ok()),
        )?;
    }
    for entry in of("u") {
        add_user(accounts, entry, day)?;
    }
    for entry in of("m") {
        let (Some(user), Some(group)) = (words::get_field(entry, 1), words::get_field(entry, 2))
        else {
            return Err("a membership needs a user and a group".to_owned());
        };
        add_group(accounts, group, None)?;
        accounts.add_to_group(user, group);
    }
    Ok(())
}

fn add_group(accounts: &mut Accounts, name: &str, id: Option<u32>) -> Result<u32, String> {
    if let Some(group) = accounts.named_group(name) {
        return Ok(group.gid);
    }
    let gid = accounts
        .fixed_gid(name, id.filter(|&gid| accounts.group_by_id(gid).is_none()))
        .or_else(|| accounts.free_id(IdRange::SYSTEM))
        .ok_or_else(|| format!("no free GID for group {name}"))?;
    accounts.add_group(name, gid, LOCKED);
    Ok(gid)
}

fn add_user(accounts: &mut Accounts, entry: &[String], day: u32) -> Result<(), String> {
    let name = words::get_field(entry, 1).ok_or("a user has no name")?;
    if accounts.user(name).is_some() {
        return Ok(());
    }
    let (uid, group) = match words::get_field(entry, 2) {
        Some(ids) => match ids.split_once(':') {
            Some((uid, group)) => (uid.parse().ok(), Some(group)),
            None => (ids.parse().ok(), None),
        },
        None => (None, None),
    };
    let other = match group {
        Some(group) => Some(
            accounts
                .named_group(group)
                .map(|group| group.gid)
                .or_else(|| group.parse().ok())
                .ok_or_else(|| format!("the group {group} of user {name} does not exist"))?,
        ),
        None => accounts.named_group(name).map(|group| group.gid),
    };
    let uid = uid.filter(|&uid: &u32| accounts.user_by_id(uid).is_none());
    // If a group has the user's name, reuse its ID.
    let uid =
        uid.or_else(|| other.filter(|&gid| group.is_none() && accounts.user_by_id(gid).is_none()));
    let uid = accounts
        .fixed_uid(name, uid)
        .or_else(|| accounts.free_id(IdRange::SYSTEM))
        .ok_or_else(|| format!("no free UID for user {name}"))?;
    let gid = match other {
        Some(gid) => gid,
        None => add_group(accounts, name, Some(uid))?,
    };
    let locked = entry[0].contains('!');
    accounts.add_user(
        PasswdEntry {
            name: name.to_owned(),
            uid,
            gid,
            gecos: words::get_field(entry, 3).unwrap_or("").to_owned(),
            home: words::get_field(entry, 4).unwrap_or("/").to_owned(),
            shell: words::get_field(entry, 5)
                .unwrap_or("/usr/sbin/nologin")
                .to_owned(),
        },
        ShadowEntry {
            name: name.to_owned(),
            hash: LOCKED.to_owned(),
            changed: Some(day),
            aging: Aging {
                expires: locked.then_some(1),
                ..Aging::default()
            },
        },
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn creates_groups_then_users_then_memberships() {
        let mut accounts =
            Accounts::parse("root:x:0:0:root:/root:/bin/sh\n", "root:x:0:\n", None, None).unwrap();
        let lines = [
            "m daemon adm",
            "u! daemon - \"A daemon\" /var/lib/d",
            "g adm 4 -",
            "u other 33:root",
        ];
        let entries: Vec<Vec<String>> =
            lines.iter().map(|line| words::split_fields(line)).collect();
        apply_entries(&mut accounts, &entries, 20_000).unwrap();
        assert_eq!(
            accounts.render_passwd(),
            "root:x:0:0:root:/root:/bin/sh\n\
             daemon:x:999:999:A daemon:/var/lib/d:/usr/sbin/nologin\n\
             other:x:33:0::/:/usr/sbin/nologin\n"
        );
        assert_eq!(
            accounts.render_group(),
            "root:x:0:\nadm:x:4:daemon\ndaemon:x:999:\n"
        );
        assert!(
            accounts
                .render_shadow()
                .unwrap()
                .contains("daemon:!*:20000:::::1:\n")
        );
    }
}
