//! The appearance of a booted system, for third-party packages.
//!
//! Debian's own scripts must work in a chroot. Those of other makers often look for a running
//! systemd first and skip their service without one, or start the service without enabling it.

use super::access;
use super::enablement::{self, ServiceManager};
use crate::{CommandStatus, FileSystem, InterpretError, Invocation, World};
use imgbuild_base::TreePath;

/// The LSB exit status for "program is not running".
pub(super) const NOT_RUNNING: CommandStatus = CommandStatus(3);

const SYSTEMD: &str = "/usr/lib/systemd/systemd";
/// Exists only in a chroot.
const POLICY: &str = "/usr/sbin/policy-rc.d";
const HIDDEN_POLICY: &str = "/proc/1/policy-rc.d";

/// Programs of a standard Debian system that scripts use to find systemd.
const TOOLS: [&str; 4] = ["pgrep", "pidof", "ps", "systemctl"];
const PLACEHOLDER: &str = "replaces a program while a script runs\n";

/// Makes the system appear booted until [`undo_boot`] is called.
pub(crate) fn simulate_boot(world: &mut World) {
    world.state.manager.is_running = true;
    let files = &mut world.files;
    access::make_directories(files, "/run/systemd/system");
    access::write_text(files, "/proc/1/comm", "systemd\n", 0o644);
    access::write_text(files, "/proc/1/cmdline", "/sbin/init\0", 0o444);
    access::write_text(files, "/proc/1/status", "Name:\tsystemd\nPid:\t1\n", 0o444);
    access::put_link(files, "/proc/1/exe", SYSTEMD);
    access::put_link(files, "/proc/1/root", "/");
    let _ = files.rename(POLICY, HIDDEN_POLICY);
    for tool in TOOLS {
        let path = format!("/usr/bin/{tool}");
        if !access::lexists(files, &path) {
            access::write_text(files, &path, PLACEHOLDER, 0o755);
        }
    }
}

pub(crate) fn undo_boot(world: &mut World) {
    world.state.manager.is_running = false;
    let files = &mut world.files;
    let _ = files.rename(HIDDEN_POLICY, POLICY);
    let _ = files.remove_all("/proc/1");
    let _ = files.remove_all("/run/systemd/system");
    for tool in TOOLS {
        let path = format!("/usr/bin/{tool}");
        if files.read(&path).is_ok_and(|found| found == PLACEHOLDER) {
            access::remove_file(files, &path);
        }
    }
}

/// Starts at every boot the units that scripts have started, because a node runs no script again.
/// Units for which `is_debians` holds are left as Debian's packages configure them.
pub(crate) fn keep_started(world: &mut World, is_debians: impl Fn(&TreePath) -> bool) {
    let files = &mut world.files;
    for unit in std::mem::take(&mut world.state.manager.started) {
        let Some((path, _)) =
            enablement::read_install_section(files, ServiceManager::System, &unit)
        else {
            continue;
        };
        let real = files.canonical(&path).unwrap_or_default();
        if TreePath::new(real.trim_start_matches('/')).is_ok_and(|real| is_debians(&real)) {
            continue;
        }
        enablement::enable_unit(files, ServiceManager::System, &unit);
        if !is_wanted(files, &unit) {
            let link = format!("/etc/systemd/system/multi-user.target.wants/{unit}");
            access::put_link(files, &link, &path);
        }
    }
}

/// Whether `unit` exists, has an `[Install]` section and is not enabled.
pub(crate) fn can_enable(files: &mut FileSystem, unit: &str) -> bool {
    let found = enablement::read_install_section(files, ServiceManager::System, unit);
    let links = found.and_then(|(_, install)| install.links(unit).ok());
    links.is_some_and(|links| !links.is_empty()) && !is_wanted(files, unit)
}

/// Whether another unit pulls in `unit` through a link in /etc.
fn is_wanted(files: &mut FileSystem, unit: &str) -> bool {
    let ends = [format!(".wants/{unit}"), format!(".requires/{unit}")];
    let links = access::list_recursively(files, &ServiceManager::System.admin_directory());
    links
        .iter()
        .any(|link| ends.iter().any(|end| link.ends_with(end)))
}

/// Records the effect of a verb of systemctl(1) or service(8) on a unit.
pub(super) fn record_verb(world: &mut World, verb: &str, unit: String) {
    let manager = &mut world.state.manager;
    match verb {
        _ if !manager.is_running => {}
        "start" | "restart" | "reload-or-restart" => drop(manager.started.insert(unit)),
        "stop" => drop(manager.started.remove(&unit)),
        _ => {}
    }
}

/// Answers the verbs of systemctl(1) that query the running manager. Returns `None` for others.
pub(super) fn answer_query(
    call: &mut Invocation<'_>,
    verb: &str,
    units: &[String],
) -> Option<(String, CommandStatus)> {
    let started = &call.world.state.manager.started;
    let is_active = units.iter().all(|unit| started.contains(unit));
    let text = match verb {
        "is-system-running" => "running\n".to_owned(),
        "is-active" | "status" if is_active => "active\n".to_owned(),
        "is-active" => return Some(("inactive\n".to_owned(), NOT_RUNNING)),
        "list-units" => std::iter::once("-.mount")
            .chain(started.iter().map(String::as_str))
            .filter(|name| units.is_empty() || units.iter().any(|unit| unit == name))
            .map(|name| format!("  {name} loaded active running\n"))
            .collect(),
        "list-unit-files" => {
            let files = &mut call.world.files;
            let mut text = String::new();
            for dir in ["/etc/systemd/system", "/usr/lib/systemd/system"] {
                for name in files.list(dir).unwrap_or_default() {
                    if (units.is_empty() || units.contains(&name))
                        && access::is_file(files, &format!("{dir}/{name}"))
                    {
                        let is_enabled =
                            enablement::is_enabled(files, ServiceManager::System, &name);
                        let state = if is_enabled { "enabled" } else { "disabled" };
                        text.push_str(&[&name, " ", state, " enabled\n"].concat());
                    }
                }
            }
            let status = CommandStatus::of(!text.is_empty());
            return Some((text, status));
        }
        _ => return None,
    };
    Some((text, CommandStatus::SUCCESS))
}

/// Implements pidof(8) and pgrep(1). The only process is systemd.
pub(super) fn find_process(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let is_init = |word: &String| {
        let name = word.trim_matches(['^', '$']).rsplit('/').next();
        name == Some("systemd") || word == "/sbin/init"
    };
    let is_found = call.world.state.manager.is_running && call.arguments.iter().any(is_init);
    if is_found && !call.arguments.iter().any(|word| word == "-q") {
        call.print("1\n")?;
    }
    Ok(CommandStatus::of(is_found))
}

/// Implements ps(1). The only process is systemd.
pub(super) fn ps(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if !call.world.state.manager.is_running {
        return Ok(CommandStatus::SUCCESS);
    }
    let mut columns = Vec::new();
    let mut has_header = true;
    let mut words = call.arguments.iter().map(String::as_str);
    while let Some(word) = words.next() {
        let letters = word.trim_start_matches('-');
        let (option, attached) = match word.strip_prefix("--") {
            Some(long) => long.split_once('=').unwrap_or((long, "")),
            None if word.starts_with(|first: char| first.is_ascii_digit()) => ("p", word),
            None => {
                let at = letters.find(['o', 'p', 'q', 'C']).unwrap_or(letters.len());
                let (flags, rest) = letters.split_at(at);
                has_header &= !flags.contains('h');
                rest.split_at(rest.len().min(1))
            }
        };
        let mut value = || match attached {
            "" => words.next().unwrap_or_default(),
            attached => attached,
        };
        match option {
            "o" | "format" => columns.extend(value().split([',', ' '])),
            "p" | "q" | "pid" if value() != "1" => return Ok(CommandStatus::FAILURE),
            "C" if value() != "systemd" => return Ok(CommandStatus::FAILURE),
            "no-headers" | "no-header" | "no-heading" => has_header = false,
            _ => {}
        }
    }
    if columns.is_empty() {
        columns = vec!["pid", "tty", "time", "comm"];
    }
    let mut row = Vec::new();
    for column in &columns {
        row.push(match column.trim_end_matches('=') {
            "pid" => "1",
            "comm" | "ucmd" | "ucomm" => "systemd",
            "args" | "cmd" | "command" | "exe" => SYSTEMD,
            "user" => "root",
            "time" => "00:00:00",
            _ => "?",
        });
    }
    if has_header && !columns.iter().all(|column| column.ends_with('=')) {
        let header = columns.join(" ").to_uppercase();
        call.print(&format!("{header}\n"))?;
    }
    call.print(&format!("{}\n", row.join(" ")))?;
    Ok(CommandStatus::SUCCESS)
}

/// Implements ischroot(1), and `systemd-notify --booted` with the opposite result.
pub(super) fn detect_boot(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let is_running = call.world.state.manager.is_running;
    Ok(CommandStatus::of(is_running != (call.name == "ischroot")))
}

/// Implements `systemd --version`, which scripts also call as `init`.
pub(super) fn systemd(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if call.arguments == ["--version"] {
        print_systemd_version(call)
    } else {
        Err(call.impossible("systemd runs only on the node"))
    }
}

pub(super) fn print_systemd_version(
    call: &mut Invocation<'_>,
) -> Result<CommandStatus, InterpretError> {
    /// The version in Debian 13, for scripts that run before systemd is unpacked.
    const DEFAULT: &str = "257";
    let package = call.world.state.packages.get("systemd");
    let full = package.map_or(DEFAULT, |package| package.field("Version"));
    let major = full.split(['.', '-', '~']).next().unwrap_or(full);
    let text = format!("systemd {major} ({full})\n");
    call.print(&text)?;
    Ok(CommandStatus::SUCCESS)
}
