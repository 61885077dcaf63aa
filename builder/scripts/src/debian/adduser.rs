//! Debian's adduser(8), addgroup(8), deluser(8) and delgroup(8) front ends, using the
//! adduser.conf(5) defaults.

use super::access;
use super::account_files::{self, days_since_epoch};
use super::options::{CallArguments, KnownOption, flag, value};
use crate::accounts::{Accounts, Aging, IdRange, PasswdEntry, ShadowEntry};
use crate::{CommandStatus, InterpretError, Invocation};

const KNOWN: [KnownOption; 29] = [
    flag("system", None),
    flag("group", None),
    flag("quiet", Some('q')),
    flag("verbose", None),
    flag("debug", None),
    flag("no-create-home", None),
    flag("disabled-password", None),
    flag("disabled-login", None),
    flag("force-badname", None),
    flag("allow-bad-names", None),
    flag("allow-badname", None),
    flag("allow-all-names", None),
    flag("add_extra_groups", None),
    flag("add-extra-groups", None),
    flag("encrypt-home", None),
    flag("remove-home", None),
    flag("only-if-empty", None),
    value("home", None),
    value("shell", Some('s')),
    value("ingroup", None),
    value("uid", None),
    value("gid", None),
    value("gecos", None),
    value("comment", None),
    value("conf", None),
    value("backup-to", None),
    value("stdoutmsglevel", None),
    value("stderrmsglevel", None),
    value("logmsglevel", None),
];

/// The placeholder home directory for accounts that have no home.
const NO_HOME: &str = "/nonexistent";

pub(super) fn adduser(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = match CallArguments::parse(call.arguments, &KNOWN) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    match (options.operand(0), options.operand(1)) {
        (Some(user), Some(group)) => add_user_to_group(call, user, group),
        (Some(group), None) if options.has("group") && !options.has("system") => {
            add_group(call, group, &options)
        }
        (Some(user), None) => add_user(call, user, &options),
        _ => {
            call.complain("only one or two names allowed")?;
            Ok(CommandStatus::USAGE)
        }
    }
}

pub(super) fn addgroup(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = match CallArguments::parse(call.arguments, &KNOWN) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    match (options.operand(0), options.operand(1)) {
        (Some(user), Some(group)) => add_user_to_group(call, user, group),
        (Some(group), None) => add_group(call, group, &options),
        _ => {
            call.complain("only one or two names allowed")?;
            Ok(CommandStatus::USAGE)
        }
    }
}

pub(super) fn deluser(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = match CallArguments::parse(call.arguments, &KNOWN) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    let Some(user) = options.operand(0) else {
        call.complain("a name is needed")?;
        return Ok(CommandStatus::USAGE);
    };
    let mut accounts = account_files::read_accounts(call)?;
    let done = match options.operand(1) {
        Some(group) => accounts.remove_from_group(user, group),
        None => accounts.remove_user(user),
    };
    account_files::write_accounts(call.world, &accounts);
    // Removing a nonexistent system account is not an error.
    Ok(CommandStatus::of(
        done || options.has("system") || options.has("quiet"),
    ))
}

pub(super) fn delgroup(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = match CallArguments::parse(call.arguments, &KNOWN) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    let mut accounts = account_files::read_accounts(call)?;
    let removed = options
        .operand(0)
        .is_some_and(|name| accounts.remove_group(name));
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::of(
        removed || options.has("system") || options.has("quiet"),
    ))
}

fn add_user_to_group(
    call: &mut Invocation<'_>,
    user: &str,
    group: &str,
) -> Result<CommandStatus, InterpretError> {
    let mut accounts = account_files::read_accounts(call)?;
    if accounts.user(user).is_none() {
        call.complain(format_args!("The user `{user}' does not exist."))?;
        return Ok(CommandStatus::FAILURE);
    }
    if accounts.named_group(group).is_none() {
        call.complain(format_args!("The group `{group}' does not exist."))?;
        return Ok(CommandStatus::FAILURE);
    }
    accounts.add_to_group(user, group);
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

fn add_group(
    call: &mut Invocation<'_>,
    name: &str,
    options: &CallArguments,
) -> Result<CommandStatus, InterpretError> {
    let mut accounts = account_files::read_accounts(call)?;
    if accounts.named_group(name).is_some() {
        // An existing group is an error unless `--system` is given.
        return Ok(CommandStatus::of(options.has("system")));
    }
    let range = if options.has("system") {
        IdRange::ADDUSER_SYSTEM
    } else {
        IdRange::REGULAR
    };
    let wished = options.value("gid").and_then(|text| text.parse().ok());
    let Some(gid) = accounts
        .fixed_gid(name, wished)
        .or_else(|| accounts.free_gid(range))
    else {
        call.complain("no free GID is available")?;
        return Ok(CommandStatus::FAILURE);
    };
    accounts.add_group(name, gid, "!");
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

/// Returns the GID of a new user's primary group, and whether a group named after the user must be
/// created.
fn primary_group(
    call: &mut Invocation<'_>,
    accounts: &Accounts,
    name: &str,
    options: &CallArguments,
) -> Result<Option<(u32, bool)>, InterpretError> {
    let system = options.has("system");
    if let Some(group) = options.value("ingroup") {
        let found = accounts.named_group(group).map(|group| (group.gid, false));
        if found.is_none() {
            call.complain(format_args!("The group `{group}' does not exist."))?;
        }
        return Ok(found);
    }
    if let Some(gid) = options.value("gid").and_then(|text| text.parse().ok()) {
        return Ok(Some((gid, false)));
    }
    if options.has("group") || !system {
        if let Some(group) = accounts.named_group(name) {
            return Ok(Some((group.gid, false)));
        }
        return Ok(Some((0, true)));
    }
    Ok(accounts
        .named_group("nogroup")
        .map(|group| (group.gid, false)))
}

fn add_user(
    call: &mut Invocation<'_>,
    name: &str,
    options: &CallArguments,
) -> Result<CommandStatus, InterpretError> {
    let mut accounts = account_files::read_accounts(call)?;
    let system = options.has("system");
    if accounts.user(name).is_some() {
        return Ok(CommandStatus::of(system));
    }
    let Some((gid, own_group)) = primary_group(call, &accounts, name, options)? else {
        return Ok(CommandStatus::FAILURE);
    };
    let range = if system {
        IdRange::ADDUSER_SYSTEM
    } else {
        IdRange::REGULAR
    };
    let wished = options.value("uid").and_then(|text| text.parse().ok());
    let free = || {
        if own_group {
            accounts.free_id(range)
        } else {
            accounts.free_uid(range)
        }
    };
    let Some(uid) = accounts.fixed_uid(name, wished).or_else(free) else {
        call.complain("no free UID is available")?;
        return Ok(CommandStatus::FAILURE);
    };
    let gid = if own_group {
        accounts.add_user_group(name, uid, range)
    } else {
        gid
    };
    let home = match options.value("home") {
        Some(home) => home.to_owned(),
        None if system => NO_HOME.to_owned(),
        None => format!("/home/{name}"),
    };
    let default_shell = if system {
        "/usr/sbin/nologin"
    } else {
        "/bin/bash"
    };
    let gecos = options
        .value("comment")
        .or_else(|| options.value("gecos"))
        .unwrap_or(if system { "" } else { ",,," });
    accounts.add_user(
        PasswdEntry {
            name: name.to_owned(),
            uid,
            gid,
            gecos: gecos.to_owned(),
            home: home.clone(),
            shell: options.value("shell").unwrap_or(default_shell).to_owned(),
        },
        ShadowEntry {
            name: name.to_owned(),
            hash: "!".to_owned(),
            changed: Some(days_since_epoch(call.world)),
            aging: if system {
                Aging::default()
            } else {
                Aging::login_defs()
            },
        },
    );
    account_files::write_accounts(call.world, &accounts);
    let create = !options.has("no-create-home") && home != NO_HOME;
    if create && !call.world.files.exists(&home) {
        // SYS_DIR_MODE and DIR_MODE of adduser.conf(5).
        let mode = if system { 0o755 } else { 0o700 };
        access::make_directories(&mut call.world.files, &home);
        access::set_owner(&mut call.world.files, &home, Some(uid), Some(gid));
        access::set_mode(&mut call.world.files, &home, mode);
        if !system {
            access::copy_skeleton(&mut call.world.files, &home, uid, gid);
        }
    }
    Ok(CommandStatus::SUCCESS)
}
