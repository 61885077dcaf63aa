//! systemctl(1), which acts as in a chroot unless the system appears [`booted`].

use super::access;
use super::booted::{self, NOT_RUNNING};
use super::enablement::{
    ServiceManager, apply_preset, disable_unit, enable_unit, is_enabled, unit_name,
};
use super::options::{CallArguments, flag, value};
use crate::{CommandStatus, InterpretError, Invocation};

pub(super) fn systemctl(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
        flag("version", None),
        flag("value", None),
        flag("no-ask-password", None),
        flag("system", None),
        flag("global", None),
        flag("user", None),
        flag("quiet", Some('q')),
        flag("force", Some('f')),
        flag("now", None),
        flag("no-reload", None),
        flag("no-block", None),
        flag("no-pager", None),
        flag("no-warn", None),
        flag("runtime", None),
        flag("full", Some('l')),
        flag("all", Some('a')),
        flag("plain", None),
        flag("no-legend", None),
        value("root", None),
        value("preset-mode", None),
        value("property", Some('p')),
        value("type", Some('t')),
        value("state", None),
        value("signal", Some('s')),
        value("kill-who", None),
        value("job-mode", None),
    ];
    let options = match CallArguments::parse(call.arguments, &known) {
        Ok(options) => options,
        Err(unknown) => return Err(call.unknown_argument(&unknown)),
    };
    if options.has("version") {
        return booted::print_systemd_version(call);
    }
    let is_booted = call.world.state.manager.is_running;
    let (action, operands) = match options.operands.split_first() {
        Some((action, operands)) => (action.as_str(), operands),
        None if is_booted => ("list-units", &[][..]),
        None => return Ok(CommandStatus::FAILURE),
    };
    let manager = if options.has("global") || options.has("user") {
        ServiceManager::User
    } else {
        ServiceManager::System
    };
    let units: Vec<String> = operands.iter().map(|unit| unit_name(unit)).collect();
    if is_booted && let Some((text, status)) = booted::answer_query(call, action, &units) {
        if !options.has("quiet") {
            call.print(&text)?;
        }
        return Ok(status);
    }
    if manager == ServiceManager::System {
        let verb = match action {
            "enable" if options.has("now") => "start",
            "disable" | "mask" if options.has("now") => "stop",
            verb => verb,
        };
        for unit in &units {
            booted::record_verb(call.world, verb, unit.clone());
        }
    }
    let files = &mut call.world.files;
    if matches!(action, "enable" | "link") {
        for (path, unit) in operands.iter().zip(&units) {
            if path.starts_with('/') && manager.find_unit_file(files, unit).is_none() {
                access::put_link(
                    files,
                    &format!("{}/{unit}", manager.admin_directory()),
                    path,
                );
            }
        }
    }
    let units = units.into_iter();
    match action {
        "link" => Ok(CommandStatus::SUCCESS),
        "enable" | "reenable" => {
            let mut all = true;
            for unit in units {
                all &= enable_unit(files, manager, &unit);
            }
            Ok(CommandStatus::of(all))
        }
        "disable" => {
            units.for_each(|unit| disable_unit(files, manager, &unit));
            Ok(CommandStatus::SUCCESS)
        }
        "preset" => {
            let only = options.value("preset-mode");
            for unit in units {
                apply_preset(files, manager, &unit, only);
            }
            Ok(CommandStatus::SUCCESS)
        }
        "mask" => {
            for unit in units {
                access::put_link(
                    files,
                    &format!("{}/{unit}", manager.admin_directory()),
                    "/dev/null",
                );
            }
            Ok(CommandStatus::SUCCESS)
        }
        "unmask" => {
            for unit in units {
                let path = format!("{}/{unit}", manager.admin_directory());
                if access::link_target(files, &path).as_deref() == Some("/dev/null") {
                    access::remove_file(files, &path);
                }
            }
            Ok(CommandStatus::SUCCESS)
        }
        "is-enabled" => {
            let mut enabled = false;
            for unit in units {
                enabled |= is_enabled(files, manager, &unit);
            }
            if !options.has("quiet") {
                call.print(if enabled { "enabled\n" } else { "disabled\n" })?;
            }
            Ok(CommandStatus::of(enabled))
        }
        "is-active" | "is-failed" | "status" | "is-system-running" => Ok(NOT_RUNNING),
        // In a chroot, systemctl(1) skips operations that need a running systemd.
        "daemon-reload"
        | "daemon-reexec"
        | "start"
        | "stop"
        | "restart"
        | "reload"
        | "try-restart"
        | "condrestart"
        | "force-reload"
        | "reload-or-restart"
        | "try-reload-or-restart"
        | "kill"
        | "reset-failed"
        | "isolate" => Ok(CommandStatus::SUCCESS),
        // There is nothing to report without a running systemd.
        "show" | "list-units" | "list-unit-files" | "cat" => Ok(CommandStatus::SUCCESS),
        unknown => Err(call.unknown_argument(unknown)),
    }
}
