//! dpkg-statoverride(1).

use super::access;
use super::account_files;
use super::options::{CallArguments, flag, value};
use crate::dpkg::overrides::{FILE, StatOverride, StatOverrides};
use crate::pattern::Pattern;
use crate::{CommandStatus, InterpretError, Invocation, World};

pub(crate) fn read_overrides(world: &mut World) -> StatOverrides {
    StatOverrides::parse(&access::read_text(&mut world.files, FILE).unwrap_or_default())
}

fn write_overrides(world: &mut World, overrides: &StatOverrides) {
    access::write_text(&mut world.files, FILE, &overrides.render(), 0o644);
}

pub(super) fn dpkg_statoverride(
    call: &mut Invocation<'_>,
) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("add", None),
        flag("remove", None),
        flag("list", None),
        flag("update", None),
        flag("quiet", None),
        flag("force", None),
        flag("force-all", None),
        flag("force-statoverride-add", None),
        flag("force-statoverride-remove", None),
        value("admindir", None),
        value("root", None),
        value("instdir", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    if options.has("list") {
        return list_overrides(call, options.operand(0).unwrap_or("*"));
    }
    let forced = [
        "force",
        "force-all",
        "force-statoverride-add",
        "force-statoverride-remove",
    ];
    let forced = forced.iter().any(|name| options.has(name));
    let mut overrides = read_overrides(call.world);
    if options.has("remove") {
        let removed = options
            .operand(0)
            .is_some_and(|path| overrides.remove(path));
        write_overrides(call.world, &overrides);
        return Ok(if removed || forced {
            CommandStatus::SUCCESS
        } else {
            CommandStatus::USAGE
        });
    }
    let [user, group, mode, path] = &options.operands[..] else {
        call.complain("--add needs four arguments")?;
        return Ok(CommandStatus::USAGE);
    };
    let Some(mode) = u16::from_str_radix(mode, 8)
        .ok()
        .filter(|mode| *mode <= 0o7777)
    else {
        call.complain(format_args!("invalid mode {mode}"))?;
        return Ok(CommandStatus::USAGE);
    };
    if overrides.get(path).is_some() && !forced {
        call.complain(format_args!(
            "error: an override for '{path}' already exists; aborting"
        ))?;
        return Ok(CommandStatus::USAGE);
    }
    let wanted = StatOverride {
        user: user.clone(),
        group: group.clone(),
        mode,
    };
    if resolve_owner(call.world, &wanted).is_none() {
        call.complain(format_args!(
            "error: user '{user}' or group '{group}' does not exist"
        ))?;
        return Ok(CommandStatus::USAGE);
    }
    if options.has("update") && call.world.files.exists(path) {
        apply_override(call.world, path, &wanted);
    }
    overrides.add(path, wanted);
    write_overrides(call.world, &overrides);
    Ok(CommandStatus::SUCCESS)
}

fn list_overrides(
    call: &mut Invocation<'_>,
    pattern: &str,
) -> Result<CommandStatus, InterpretError> {
    let overrides = read_overrides(call.world);
    let mut found = false;
    for (path, wanted) in overrides
        .iter()
        .filter(|(path, _)| Pattern::new(pattern).matches(path))
    {
        found = true;
        call.print(&format!("{}\n", wanted.format_line(path)))?;
    }
    Ok(CommandStatus::of(found))
}

/// Resolves an override's user and group to numeric IDs.
fn resolve_owner(world: &mut World, wanted: &StatOverride) -> Option<(u32, u32)> {
    let accounts = account_files::parse_accounts(world).ok()?;
    let number = |text: &str| text.strip_prefix('#')?.parse().ok();
    let uid = number(&wanted.user).or_else(|| Some(accounts.user(&wanted.user)?.uid))?;
    let gid = number(&wanted.group).or_else(|| Some(accounts.named_group(&wanted.group)?.gid))?;
    Some((uid, gid))
}

pub(crate) fn apply_override(world: &mut World, path: &str, wanted: &StatOverride) {
    if let Some((uid, gid)) = resolve_owner(world, wanted) {
        access::set_owner(&mut world.files, path, Some(uid), Some(gid));
        access::set_mode(&mut world.files, path, wanted.mode);
    }
}
