//! update-rc.d(8), and the commands that would start and stop services.

use super::enablement::{self, ServiceManager};
use super::{access, booted};
use crate::{CommandStatus, FileSystem, InterpretError, Invocation};

/// No-op for invoke-rc.d(8), deb-systemd-invoke(1p) and start-stop-daemon(8). Services
/// never start during an image build, as if policy-rc.d(8) denied it.
pub(super) fn not_started(_: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn service(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    if let [name, verb, ..] = call.arguments {
        booted::record_verb(call.world, verb, format!("{name}.service"));
    }
    Ok(CommandStatus::SUCCESS)
}

pub(super) fn update_rc_d(call: &mut Invocation<'_>) -> Result<CommandStatus, InterpretError> {
    let words: Vec<&String> = call.arguments.iter().filter(|word| *word != "-f").collect();
    let [script, action, ..] = &words[..] else {
        return Ok(CommandStatus::FAILURE);
    };
    let files = &mut call.world.files;
    match action.as_str() {
        "defaults" | "start" | "stop" => {
            make_links(files, script, 'S');
            Ok(CommandStatus::SUCCESS)
        }
        "defaults-disabled" => {
            make_links(files, script, 'K');
            Ok(CommandStatus::SUCCESS)
        }
        "remove" => {
            for link in find_runlevel_links(files, script) {
                access::remove_file(files, &link);
            }
            Ok(CommandStatus::SUCCESS)
        }
        "enable" | "disable" => {
            let (old, new) = match action.as_str() {
                "enable" => ('K', 'S'),
                _ => ('S', 'K'),
            };
            for link in find_runlevel_links(files, script) {
                switch_link_prefix(files, &link, old, new);
            }
            let native = call.process.variables.get("_SKIP_SYSTEMD_NATIVE") != Some("1");
            let unit = format!("{script}.service");
            if native && new == 'S' {
                enablement::enable_unit(files, ServiceManager::System, &unit);
            } else if native {
                enablement::disable_unit(files, ServiceManager::System, &unit);
            }
            Ok(CommandStatus::SUCCESS)
        }
        unknown => Err(call.unknown_argument(unknown)),
    }
}

/// Returns the runlevels listed under `key` in an init script's LSB header.
fn parse_runlevels(text: &str, key: &str) -> Vec<String> {
    text.lines()
        .skip_while(|line| line.trim_end() != "### BEGIN INIT INFO")
        .take_while(|line| line.trim_end() != "### END INIT INFO")
        .find_map(|line| {
            line.strip_prefix("# ")?
                .strip_prefix(key)?
                .strip_prefix(':')
        })
        .unwrap_or("")
        .split_whitespace()
        .map(str::to_owned)
        .collect()
}

fn find_runlevel_links(files: &mut FileSystem, script: &str) -> Vec<String> {
    let mut found = Vec::new();
    for level in "0123456S".chars() {
        let dir = format!("/etc/rc{level}.d");
        for name in files.list(&dir).unwrap_or_default() {
            if name.len() == script.len() + 3
                && name.ends_with(script)
                && name.starts_with(['S', 'K'])
            {
                found.push(format!("{dir}/{name}"));
            }
        }
    }
    found
}

fn make_links(files: &mut FileSystem, script: &str, start: char) {
    let Some(text) = access::read_text(files, &format!("/etc/init.d/{script}")) else {
        return;
    };
    if !find_runlevel_links(files, script).is_empty() {
        return;
    }
    for (key, letter) in [("Default-Start", start), ("Default-Stop", 'K')] {
        for level in parse_runlevels(&text, key) {
            let link = format!("/etc/rc{level}.d/{letter}01{script}");
            access::put_link(files, &link, &format!("../init.d/{script}"));
        }
    }
}

/// Changes a link's prefix from `old` to `new`. Only runlevels 2 to 5 and S are affected.
fn switch_link_prefix(files: &mut FileSystem, link: &str, old: char, new: char) {
    let Some((dir, name)) = link.rsplit_once('/') else {
        return;
    };
    let switchable = "S2345"
        .chars()
        .any(|level| dir.ends_with(&format!("rc{level}.d")));
    if let (true, Some(rest)) = (switchable, name.strip_prefix(old)) {
        let _ = files.rename(link, &format!("{dir}/{new}{rest}"));
    }
}
