//! Offline systemctl(1), for enabling and masking units without a running systemd.

use super::access;
use super::options::{CallArguments, flag, value};
use crate::{CommandStatus, FileSystem, InterpretError, Invocation};
use imgbuild_systemd::{Install, NameParts, Preset, Presets, UnitFile};

/// The LSB exit status for "program is not running".
const NOT_RUNNING: CommandStatus = CommandStatus(3);

/// The systemd instance that a unit belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manager {
    System,
    /// All per-user managers.
    User,
}

impl Manager {
    const fn name(self) -> &'static str {
        match self {
            Self::System => "system",
            Self::User => "user",
        }
    }

    /// Returns the directory that holds the administrator's units and the enablement symlinks.
    pub(super) fn own(self) -> String {
        format!("/etc/systemd/{}", self.name())
    }

    /// Returns the path of a unit file.
    pub(super) fn find(self, files: &mut FileSystem, unit: &str) -> Option<String> {
        ["/etc/systemd", "/usr/lib/systemd"]
            .iter()
            .map(|dir| format!("{dir}/{}/{unit}", self.name()))
            .find(|path| access::is_file(files, path))
    }

    fn presets(self, files: &mut FileSystem) -> Presets {
        let mut texts = Vec::new();
        for dir in ["/etc/systemd", "/usr/lib/systemd"] {
            let dir = format!("{dir}/{}-preset", self.name());
            for name in files.list(&dir).unwrap_or_default() {
                if name.ends_with(".preset") {
                    let text = access::text(files, &format!("{dir}/{name}"));
                    texts.push((name, text.unwrap_or_default()));
                }
            }
        }
        Presets::parse(texts.iter().map(|(name, text)| (&**name, &**text)))
    }
}

pub(super) fn systemctl(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let known = [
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
    let Some((action, units)) = options.operands.split_first() else {
        return Ok(CommandStatus::FAILURE);
    };
    let manager = if options.has("global") || options.has("user") {
        Manager::User
    } else {
        Manager::System
    };
    let units = units.iter().map(|unit| with_suffix(unit));
    let files = &mut call.world.files;
    match action.as_str() {
        "enable" | "reenable" => {
            let mut all = true;
            for unit in units {
                all &= enable(files, manager, &unit);
            }
            Ok(CommandStatus::of(all))
        }
        "disable" => {
            units.for_each(|unit| disable(files, manager, &unit));
            Ok(CommandStatus::SUCCESS)
        }
        "preset" => {
            let only = options.value("preset-mode");
            for unit in units {
                preset(files, manager, &unit, only);
            }
            Ok(CommandStatus::SUCCESS)
        }
        "mask" => {
            for unit in units {
                access::put_link(files, &format!("{}/{unit}", manager.own()), "/dev/null");
            }
            Ok(CommandStatus::SUCCESS)
        }
        "unmask" => {
            for unit in units {
                let path = format!("{}/{unit}", manager.own());
                if access::link_target(files, &path).as_deref() == Some("/dev/null") {
                    access::remove(files, &path);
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

fn with_suffix(unit: &str) -> String {
    let unit = unit.rsplit('/').next().unwrap_or(unit);
    if unit.contains('.') {
        unit.to_owned()
    } else {
        format!("{unit}.service")
    }
}

/// Creates the enablement symlinks for a unit and its `Also=` units. Returns whether the unit
/// exists.
pub(super) fn enable(files: &mut FileSystem, manager: Manager, unit: &str) -> bool {
    let mut seen = Vec::new();
    enable_all(files, manager, unit, &mut seen)
}

fn enable_all(
    files: &mut FileSystem,
    manager: Manager,
    unit: &str,
    seen: &mut Vec<String>,
) -> bool {
    if seen.iter().any(|name| name == unit) {
        return true;
    }
    seen.push(unit.to_owned());
    let Some((path, install)) = install(files, manager, unit) else {
        return false;
    };
    let (Ok(links), Ok(also)) = (install.links(unit), install.also(unit)) else {
        return false;
    };
    let own = manager.own();
    for link in links {
        let link = format!("{own}/{link}");
        if access::link_target(files, &link).as_deref() != Some(path.as_str()) {
            access::put_link(files, &link, &path);
        }
    }
    for also in also {
        enable_all(files, manager, &also, seen);
    }
    true
}

/// Returns a unit's file path and `[Install]` section. An instance resolves to its template's file,
/// and an alias returns `None`.
pub(super) fn install(
    files: &mut FileSystem,
    manager: Manager,
    unit: &str,
) -> Option<(String, Install)> {
    let path = match manager.find(files, unit) {
        Some(path) => path,
        None => manager.find(files, &NameParts::of(unit)?.template()?)?,
    };
    if access::link_target(files, &path).is_some() {
        return None;
    }
    let text = access::text(files, &path)?;
    let install = Install::of(&UnitFile::parse(&text));
    Some((path, install.unwrap_or_default()))
}

pub(super) fn disable(files: &mut FileSystem, manager: Manager, unit: &str) {
    let own = manager.own();
    let Some((path, _)) = install(files, manager, unit) else {
        return;
    };
    for link in access::below(files, &own) {
        let named = link.rsplit('/').next() == Some(unit);
        let target = access::link_target(files, &link);
        if target.is_some_and(|target| target == path || named && target != "/dev/null") {
            access::remove(files, &link);
        }
    }
}

pub(super) fn preset(files: &mut FileSystem, manager: Manager, unit: &str, only: Option<&str>) {
    let masked = format!("{}/{unit}", manager.own());
    if access::link_target(files, &masked).as_deref() == Some("/dev/null") {
        return;
    }
    match (manager.presets(files).of(unit), only) {
        (Preset::Enable(instances), None | Some("full" | "enable-only")) => {
            if instances.is_empty() {
                enable(files, manager, unit);
            }
            for instance in instances {
                let parts = NameParts::of(unit).filter(NameParts::is_template);
                let named = parts.map(|parts| parts.with_instance(&instance));
                enable(files, manager, named.as_deref().unwrap_or(unit));
            }
        }
        (Preset::Disable, None | Some("full" | "disable-only")) => disable(files, manager, unit),
        _ => {}
    }
}

fn is_enabled(files: &mut FileSystem, manager: Manager, unit: &str) -> bool {
    let Some((_, install)) = install(files, manager, unit) else {
        return false;
    };
    let own = manager.own();
    let links = install.links(unit).unwrap_or_default();
    links
        .iter()
        .map(|link| format!("{own}/{link}"))
        .any(|link| access::link_target(files, &link).is_some())
}
