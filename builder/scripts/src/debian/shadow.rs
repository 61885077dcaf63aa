//! The tools in the passwd package (useradd(8), groupadd(8), usermod(8), gpasswd(1), chage(1), …),
//! using the defaults from Debian's login.defs(5) and /etc/default/useradd.

use super::access;
use super::account_files::{self, days_since_epoch};
use super::options::{CallArguments, KnownOption, flag, value};
use crate::accounts::{Accounts, Aging, IdRange, PasswdEntry, ShadowEntry};
use crate::{CommandStatus, InterpretError, Invocation};

/// Exit status when the user or group name is already in use (useradd(8), groupadd(8)).
const NAME_IN_USE: CommandStatus = CommandStatus(9);
/// Exit status when the user or group does not exist (useradd(8)).
const UNKNOWN: CommandStatus = CommandStatus(6);
/// Exit status when no ID is free (useradd(8)).
const NO_ID: CommandStatus = CommandStatus(4);

const USER: [KnownOption; 27] = [
    flag("system", Some('r')),
    flag("create-home", Some('m')),
    flag("no-create-home", Some('M')),
    flag("user-group", Some('U')),
    flag("no-user-group", Some('N')),
    flag("non-unique", Some('o')),
    flag("no-log-init", Some('l')),
    flag("append", Some('a')),
    flag("lock", Some('L')),
    flag("unlock", None),
    flag("remove", None),
    flag("force", Some('f')),
    flag("move-home", None),
    flag("badname", None),
    value("home-dir", Some('d')),
    value("home", None),
    value("base-dir", Some('b')),
    value("shell", Some('s')),
    value("comment", Some('c')),
    value("gid", Some('g')),
    value("groups", Some('G')),
    value("uid", Some('u')),
    value("password", Some('p')),
    value("expiredate", Some('e')),
    value("key", Some('K')),
    value("skel", Some('k')),
    value("login", None),
];

pub(super) fn useradd(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = parse_options(call, &USER)?;
    let Some(name) = options.operand(0) else {
        return Ok(CommandStatus::USAGE);
    };
    let mut accounts = account_files::read_accounts(call)?;
    if accounts.user(name).is_some() {
        call.complain(format_args!("user '{name}' already exists"))?;
        return Ok(NAME_IN_USE);
    }
    let system = options.has("system");
    let range = if system {
        IdRange::SYSTEM
    } else {
        IdRange::REGULAR
    };
    // USERGROUPS_ENAB: create a group named after the user unless a group is specified.
    let own_group = options.value("gid").is_none() && !options.has("no-user-group");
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
        return Ok(NO_ID);
    };
    let gid = match options.value("gid") {
        Some(group) => match group_id(&accounts, group) {
            Some(gid) => gid,
            None => {
                call.complain(format_args!("group '{group}' does not exist"))?;
                return Ok(UNKNOWN);
            }
        },
        None if own_group => {
            if accounts.named_group(name).is_some() {
                call.complain(format_args!(
                    "group {name} exists - if you want to add this user to that group, use -g."
                ))?;
                return Ok(NAME_IN_USE);
            }
            accounts.add_user_group(name, uid, range)
        }
        // The `GROUP=` default in /etc/default/useradd.
        None => 100,
    };
    let home = match home_option(&options) {
        Some(home) => home.to_owned(),
        None => format!("{}/{name}", options.value("base-dir").unwrap_or("/home")),
    };
    accounts.add_user(
        PasswdEntry {
            name: name.to_owned(),
            uid,
            gid,
            gecos: options.value("comment").unwrap_or("").to_owned(),
            home: home.clone(),
            shell: options.value("shell").unwrap_or("/bin/sh").to_owned(),
        },
        ShadowEntry {
            name: name.to_owned(),
            hash: options.value("password").unwrap_or("!").to_owned(),
            changed: Some(days_since_epoch(call.world)),
            aging: if system {
                Aging::default()
            } else {
                Aging::login_defs()
            },
        },
    );
    for group in split_groups_option(&options) {
        accounts.add_to_group(name, group);
    }
    account_files::write_accounts(call.world, &accounts);
    if options.has("create-home") && !call.world.files.exists(&home) {
        access::make_directories(&mut call.world.files, &home);
        access::set_owner(&mut call.world.files, &home, Some(uid), Some(gid));
        access::set_mode(&mut call.world.files, &home, 0o700);
        access::copy_skeleton(&mut call.world.files, &home, uid, gid);
    }
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn usermod(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = parse_options(call, &USER)?;
    let Some(name) = options.operand(0) else {
        return Ok(CommandStatus::USAGE);
    };
    let mut accounts = account_files::read_accounts(call)?;
    let gid = match options.value("gid") {
        Some(group) => match group_id(&accounts, group) {
            Some(gid) => Some(gid),
            None => {
                call.complain(format_args!("group '{group}' does not exist"))?;
                return Ok(UNKNOWN);
            }
        },
        None => None,
    };
    let Some(user) = accounts.user_mut(name) else {
        call.complain(format_args!("user '{name}' does not exist"))?;
        return Ok(UNKNOWN);
    };
    if let Some(home) = home_option(&options) {
        user.home = home.to_owned();
    }
    if let Some(shell) = options.value("shell") {
        user.shell = shell.to_owned();
    }
    if let Some(comment) = options.value("comment") {
        user.gecos = comment.to_owned();
    }
    if let Some(uid) = options.value("uid").and_then(|text| text.parse().ok()) {
        user.uid = uid;
    }
    user.gid = gid.unwrap_or(user.gid);
    if let Some(password) = accounts.password_mut(name) {
        if let Some(hash) = options.value("password") {
            password.hash = hash.to_owned();
        }
        if options.has("lock") && !password.hash.starts_with('!') {
            password.hash.insert(0, '!');
        }
    }
    let wished: Vec<&str> = split_groups_option(&options).collect();
    if options.value("groups").is_some() && !options.has("append") {
        let all: Vec<String> = accounts.groups().iter().map(|g| g.name.clone()).collect();
        for group in all.iter().filter(|group| !wished.contains(&group.as_str())) {
            accounts.remove_from_group(name, group);
        }
    }
    for group in wished {
        if accounts.named_group(group).is_none() {
            call.complain(format_args!("group '{group}' does not exist"))?;
            return Ok(UNKNOWN);
        }
        accounts.add_to_group(name, group);
    }
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn userdel(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = parse_options(call, &[flag("remove", Some('r')), flag("force", Some('f'))])?;
    let mut accounts = account_files::read_accounts(call)?;
    let removed = options
        .operand(0)
        .is_some_and(|name| accounts.remove_user(name));
    account_files::write_accounts(call.world, &accounts);
    Ok(if removed {
        CommandStatus::SUCCESS
    } else {
        UNKNOWN
    })
}

pub(super) fn groupadd(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("system", Some('r')),
        flag("force", Some('f')),
        flag("non-unique", Some('o')),
        value("gid", Some('g')),
        value("key", Some('K')),
        value("password", Some('p')),
    ];
    let options = parse_options(call, &known)?;
    let Some(name) = options.operand(0) else {
        return Ok(CommandStatus::USAGE);
    };
    let mut accounts = account_files::read_accounts(call)?;
    if accounts.named_group(name).is_some() {
        if options.has("force") {
            return Ok(CommandStatus::SUCCESS);
        }
        call.complain(format_args!("group '{name}' already exists"))?;
        return Ok(NAME_IN_USE);
    }
    let range = if options.has("system") {
        IdRange::SYSTEM
    } else {
        IdRange::REGULAR
    };
    let wished = options.value("gid").and_then(|text| text.parse().ok());
    let Some(gid) = accounts
        .fixed_gid(name, wished)
        .or_else(|| accounts.free_gid(range))
    else {
        call.complain("no free GID is available")?;
        return Ok(NO_ID);
    };
    accounts.add_group(name, gid, "!");
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn groupdel(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = parse_options(call, &[flag("force", Some('f'))])?;
    let mut accounts = account_files::read_accounts(call)?;
    let removed = options
        .operand(0)
        .is_some_and(|name| accounts.remove_group(name));
    account_files::write_accounts(call.world, &accounts);
    Ok(if removed {
        CommandStatus::SUCCESS
    } else {
        UNKNOWN
    })
}

pub(super) fn gpasswd(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        value("add", Some('a')),
        value("delete", Some('d')),
        value("members", Some('M')),
    ];
    let options = parse_options(call, &known)?;
    let Some(group) = options.operand(0) else {
        return Ok(CommandStatus::USAGE);
    };
    let mut accounts = account_files::read_accounts(call)?;
    if accounts.named_group(group).is_none() {
        call.complain(format_args!("group '{group}' does not exist in /etc/group"))?;
        return Ok(CommandStatus::FAILURE);
    }
    if let Some(user) = options.value("add") {
        if accounts.user(user).is_none() {
            call.complain(format_args!("user '{user}' does not exist"))?;
            return Ok(CommandStatus::FAILURE);
        }
        accounts.add_to_group(user, group);
    }
    if let Some(user) = options.value("delete") {
        accounts.remove_from_group(user, group);
    }
    for user in options
        .value("members")
        .into_iter()
        .flat_map(|list| list.split(','))
    {
        accounts.add_to_group(user, group);
    }
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

/// Implements `chfn`, which edits the comma-separated parts of the GECOS field.
pub(super) fn chfn(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    const PARTS: [&str; 5] = ["full-name", "room", "work-phone", "home-phone", "other"];
    let known = [
        value("full-name", Some('f')),
        value("room", Some('r')),
        value("work-phone", Some('w')),
        value("home-phone", Some('h')),
        value("other", Some('o')),
    ];
    let options = parse_options(call, &known)?;
    let mut accounts = account_files::read_accounts(call)?;
    let user = options.operand(0).and_then(|name| accounts.user_mut(name));
    let Some(user) = user else {
        return Ok(CommandStatus::FAILURE);
    };
    let mut parts: Vec<String> = user.gecos.split(',').map(str::to_owned).collect();
    parts.resize(PARTS.len(), String::new());
    for (part, name) in parts.iter_mut().zip(PARTS) {
        if let Some(value) = options.value(name) {
            part.clear();
            part.push_str(value);
        }
    }
    if parts.last().is_some_and(String::is_empty) {
        parts.pop();
    }
    user.gecos = parts.join(",");
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn chsh(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let options = parse_options(call, &[value("shell", Some('s'))])?;
    let mut accounts = account_files::read_accounts(call)?;
    let user = options.operand(0).and_then(|name| accounts.user_mut(name));
    let (Some(user), Some(shell)) = (user, options.value("shell")) else {
        return Ok(CommandStatus::FAILURE);
    };
    user.shell = shell.to_owned();
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn chage(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        value("lastday", Some('d')),
        value("mindays", Some('m')),
        value("maxdays", Some('M')),
        value("warndays", Some('W')),
        value("inactive", Some('I')),
        value("expiredate", Some('E')),
    ];
    let options = parse_options(call, &known)?;
    let mut accounts = account_files::read_accounts(call)?;
    let found = options
        .operand(0)
        .and_then(|name| accounts.password_mut(name));
    let Some(password) = found else {
        return Ok(CommandStatus::FAILURE);
    };
    let ShadowEntry { changed, aging, .. } = password;
    for (name, field) in [
        ("lastday", changed),
        ("mindays", &mut aging.minimum),
        ("maxdays", &mut aging.maximum),
        ("warndays", &mut aging.warning),
        ("inactive", &mut aging.inactive),
        ("expiredate", &mut aging.expires),
    ] {
        match options.value(name) {
            None => {}
            // -1 removes the limit (chage(1)).
            Some("-1") => *field = None,
            Some(text) => match text.parse() {
                Ok(number) => *field = Some(number),
                Err(_) => return Err(call.unknown_argument(text)),
            },
        }
    }
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

/// Implements `passwd` for locking, unlocking and deleting passwords. It never prompts.
pub(super) fn passwd(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("lock", Some('l')),
        flag("unlock", Some('u')),
        flag("delete", Some('d')),
        flag("quiet", Some('q')),
    ];
    let options = parse_options(call, &known)?;
    let mut accounts = account_files::read_accounts(call)?;
    let found = options
        .operand(0)
        .and_then(|name| accounts.password_mut(name));
    let Some(password) = found else {
        return Ok(CommandStatus::FAILURE);
    };
    if options.has("delete") {
        password.hash.clear();
    } else if options.has("lock") {
        if !password.hash.starts_with('!') {
            password.hash.insert(0, '!');
        }
    } else if options.has("unlock") {
        if let Some(rest) = password
            .hash
            .strip_prefix('!')
            .filter(|rest| !rest.is_empty())
        {
            password.hash = rest.to_owned();
        }
    } else {
        return Err(call.impossible("passwords cannot be entered while an image is built"));
    }
    account_files::write_accounts(call.world, &accounts);
    Ok(CommandStatus::SUCCESS)
}

/// Implements `shadowconfig on`.
pub(super) fn shadowconfig(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    match call.arguments {
        [on] if on == "on" => {
            let mut accounts = account_files::read_accounts(call)?;
            accounts.enable_shadow(days_since_epoch(call.world));
            account_files::write_accounts(call.world, &accounts);
            Ok(CommandStatus::SUCCESS)
        }
        _ => Err(call.unknown_argument(&call.arguments.join(" "))),
    }
}

fn parse_options(
    call: &Invocation<'_>,
    known: &[KnownOption],
) -> Result<CallArguments, InterpretError> {
    CallArguments::parse(call.arguments, known).map_err(|unknown| call.unknown_argument(&unknown))
}

/// Returns the home directory option, which is `--home-dir` in useradd and `--home` in usermod.
fn home_option(options: &CallArguments) -> Option<&str> {
    options.value("home-dir").or_else(|| options.value("home"))
}

fn split_groups_option(options: &CallArguments) -> impl Iterator<Item = &str> {
    options
        .value("groups")
        .unwrap_or("")
        .split(',')
        .filter(|group| !group.is_empty())
}

fn group_id(accounts: &Accounts, group: &str) -> Option<u32> {
    accounts
        .named_group(group)
        .map(|group| group.gid)
        .or_else(|| group.parse().ok())
}
