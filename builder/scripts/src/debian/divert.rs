//! dpkg-divert(1).

use super::access;
use super::options::{CallArguments, flag, value};
use crate::dpkg::diversions::{Diversion, DiversionOwner, Diversions, FILE};
use crate::pattern::Pattern;
use crate::{CommandStatus, InterpretError, Invocation, World};

pub(crate) fn read_diversions(world: &mut World) -> Diversions {
    Diversions::parse(&access::read_text(&mut world.files, FILE).unwrap_or_default())
}

fn write_diversions(world: &mut World, diversions: &Diversions) {
    access::write_text(&mut world.files, FILE, &diversions.render(), 0o644);
}

pub(super) fn dpkg_divert(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("add", None),
        flag("remove", None),
        flag("list", None),
        flag("listpackage", None),
        flag("truename", None),
        flag("rename", None),
        flag("no-rename", None),
        flag("local", None),
        flag("quiet", None),
        flag("test", None),
        value("divert", None),
        value("package", None),
        value("admindir", None),
        value("root", None),
        value("instdir", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    let diversions = read_diversions(call.world);
    let Some(path) = options.operand(0) else {
        if options.has("list") {
            return list_diversions(call, &diversions, "*");
        }
        return Ok(CommandStatus::USAGE);
    };
    if options.has("list") {
        return list_diversions(call, &diversions, path);
    }
    if options.has("truename") {
        let name = diversions.get(path).map_or(path, |found| &found.to);
        call.print(&format!("{name}\n"))?;
        return Ok(CommandStatus::SUCCESS);
    }
    if options.has("listpackage") {
        if let Some(found) = diversions.get(path) {
            let owner = match &found.owner {
                DiversionOwner::Local => "LOCAL",
                DiversionOwner::Package(package) => package,
            };
            call.print(&format!("{owner}\n"))?;
        }
        return Ok(CommandStatus::SUCCESS);
    }
    let owner = match options.value("package") {
        _ if options.has("local") => DiversionOwner::Local,
        Some(package) => DiversionOwner::Package(package.to_owned()),
        None => match call.process.variables.get("DPKG_MAINTSCRIPT_PACKAGE") {
            Some(package) if !package.is_empty() => DiversionOwner::Package(package.to_owned()),
            _ => DiversionOwner::Local,
        },
    };
    let rename = options.has("rename");
    let to = options.value("divert");
    if options.has("remove") {
        remove_diversion(call, diversions, path, to, rename)
    } else {
        let to = to.map_or_else(|| format!("{path}.distrib"), str::to_owned);
        let path = path.to_owned();
        add_diversion(call, diversions, Diversion { path, to, owner }, rename)
    }
}

fn list_diversions(
    call: &mut Invocation<'_>,
    diversions: &Diversions,
    pattern: &str,
) -> Result<CommandStatus, InterpretError> {
    for Diversion { path, to, owner } in diversions.iter() {
        if ![path, to]
            .iter()
            .any(|text| Pattern::new(pattern).matches(text))
        {
            continue;
        }
        let line = match owner {
            DiversionOwner::Local => format!("local diversion of {path} to {to}\n"),
            DiversionOwner::Package(package) => {
                format!("diversion of {path} to {to} by {package}\n")
            }
        };
        call.print(&line)?;
    }
    Ok(CommandStatus::SUCCESS)
}

fn add_diversion(
    call: &mut Invocation<'_>,
    mut diversions: Diversions,
    wanted: Diversion,
    rename: bool,
) -> Result<CommandStatus, InterpretError> {
    if let Some(found) = diversions.get(&wanted.path) {
        if *found == wanted {
            return Ok(CommandStatus::SUCCESS);
        }
        let path = &wanted.path;
        call.complain(format_args!(
            "error: '{path}' clashes with another diversion"
        ))?;
        return Ok(CommandStatus::USAGE);
    }
    let Diversion { path, to, owner } = wanted.clone();
    let own = match &owner {
        DiversionOwner::Package(name) => ships_path(call.world, name, &path),
        DiversionOwner::Local => false,
    };
    diversions.add(wanted);
    write_diversions(call.world, &diversions);
    if rename && !own && access::lexists(&mut call.world.files, &path) {
        let _ = call.world.files.rename(&path, &to);
    }
    Ok(CommandStatus::SUCCESS)
}

/// Whether an unpacked package ships a path.
fn ships_path(world: &World, package: &str, path: &str) -> bool {
    let package = world.state.packages.get(package);
    package.is_some_and(|package| package.paths.iter().any(|own| own.absolute() == path))
}

fn remove_diversion(
    call: &mut Invocation<'_>,
    mut diversions: Diversions,
    path: &str,
    to: Option<&str>,
    rename: bool,
) -> Result<CommandStatus, InterpretError> {
    let Some(found) = diversions.get(path).cloned() else {
        return Ok(CommandStatus::SUCCESS);
    };
    if to.is_some_and(|to| to != found.to) {
        call.complain(format_args!(
            "error: mismatch on divert-to when removing '{path}'"
        ))?;
        return Ok(CommandStatus::USAGE);
    }
    diversions.remove(path);
    write_diversions(call.world, &diversions);
    if rename && access::lexists(&mut call.world.files, &found.to) {
        let _ = call.world.files.rename(&found.to, path);
    }
    Ok(CommandStatus::SUCCESS)
}
