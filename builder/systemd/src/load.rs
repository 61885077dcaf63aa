//! Detects units that systemd refuses to load even though every line is valid.

use crate::name::NameParts;
use crate::syntax::UnitFile;

/// For each unit type, the settings of which `systemd-analyze verify` requires at least one.
const TIMERS: [&str; 7] = [
    "OnActiveSec",
    "OnBootSec",
    "OnStartupSec",
    "OnUnitActiveSec",
    "OnUnitInactiveSec",
    "OnCalendar",
    "OnTimezoneChange",
];
const PATHS: [&str; 5] = [
    "PathExists",
    "PathExistsGlob",
    "PathChanged",
    "PathModified",
    "DirectoryNotEmpty",
];
const SOCKETS: [&str; 8] = [
    "ListenStream",
    "ListenDatagram",
    "ListenSequentialPacket",
    "ListenFIFO",
    "ListenSpecial",
    "ListenNetlink",
    "ListenMessageQueue",
    "ListenUSBFunction",
];

/// Returns the reason that systemd would refuse to load a unit, if any. `unit` must include its
/// drop-ins.
pub fn refusal(name: &str, unit: &UnitFile) -> Option<String> {
    let parts = NameParts::of(name)?;
    let lacks = |section: &str, all: &[&str]| {
        let mut all = all.iter();
        !all.any(|key| !unit.values(section, key).is_empty())
    };
    match parts.kind {
        "service" => service_refusal(unit).map(str::to_owned),
        "timer" if lacks("Timer", &TIMERS) && !unit.is_true("Timer", "OnClockChange") => {
            Some("it has no schedule: set OnCalendar= or OnBootSec=".to_owned())
        }
        "path" if lacks("Path", &PATHS) => {
            Some("it has no path to watch: set PathExists= or PathChanged=".to_owned())
        }
        "socket" if lacks("Socket", &SOCKETS) => {
            Some("it has no listen address: set ListenStream= or ListenDatagram=".to_owned())
        }
        "socket" if unit.is_true("Socket", "Accept") && !lacks("Socket", &["Service"]) => {
            Some("Accept=yes and Service= cannot be combined: remove one of them".to_owned())
        }
        "socket"
            if unit.is_true("Socket", "Accept")
                && !lacks("Socket", &["ListenDatagram", "ListenFIFO"]) =>
        {
            Some("datagrams and pipes have no connections: remove Accept=yes".to_owned())
        }
        "mount" if lacks("Mount", &["What"]) => Some("it has no device: set What=".to_owned()),
        kind @ ("mount" | "automount" | "swap") if !parts.is_template() => {
            let place = match kind {
                "mount" => unit.value("Mount", "Where")?,
                "automount" => unit.value("Automount", "Where")?,
                _ => unit
                    .value("Swap", "What")
                    .filter(|what| what.starts_with('/'))?,
            };
            let right = format!("{}.{kind}", escaped(place));
            (!place.contains('%') && right != name)
                .then(|| format!("the unit that mounts {place} must be named {right}"))
        }
        _ => None,
    }
}

/// Escapes a path into a unit name without the type suffix, like systemd-escape(1) with `--path`.
pub fn escaped(path: &str) -> String {
    let parts: Vec<&str> = path
        .split('/')
        .filter(|part| !matches!(*part, "" | "."))
        .collect();
    let path = parts.join("/");
    if path.is_empty() {
        return "-".to_owned();
    }
    let mut name = String::new();
    for (at, byte) in path.bytes().enumerate() {
        match byte {
            b'/' => name.push('-'),
            b'.' if at == 0 => name.push_str("\\x2e"),
            _ if byte.is_ascii_alphanumeric() || matches!(byte, b':' | b'_' | b'.') => {
                name.push(char::from(byte));
            }
            _ => name.push_str(&format!("\\x{byte:02x}")),
        }
    }
    name
}

/// Checks a service like `service_verify` in src/core/service.c (systemd 257). The most common
/// error is a drop-in that adds a second `ExecStart=` instead of replacing the first.
fn service_refusal(service: &UnitFile) -> Option<&'static str> {
    let value = |key| service.value("Service", key);
    let starts = service.values("Service", "ExecStart").len();
    let stops = !service.values("Service", "ExecStop").is_empty();
    let succeeds = service
        .value("Unit", "SuccessAction")
        .is_some_and(|action| action != "none");
    let kind = value("Type").unwrap_or(match starts {
        0 => "oneshot",
        _ => "simple",
    });
    let restarts = matches!(value("Restart"), Some("always" | "on-success"));
    match (kind, starts) {
        (_, 0) if !stops && !succeeds => Some("it has neither ExecStart= nor ExecStop="),
        ("oneshot", 0) if !service.is_true("Service", "RemainAfterExit") && !succeeds => {
            Some("without ExecStart= it needs RemainAfterExit=yes")
        }
        ("oneshot", _) if restarts => {
            Some("Restart=always and on-success are not allowed with Type=oneshot")
        }
        ("oneshot", _) if value("ExitType") == Some("cgroup") => {
            Some("ExitType=cgroup is not allowed with Type=oneshot")
        }
        ("oneshot", _) => None,
        (_, 0) => Some("only a service of Type=oneshot can omit ExecStart="),
        ("dbus", _) if value("BusName").is_none() => Some("Type=dbus needs BusName="),
        (_, 1) => None,
        _ => Some(
            "it has more than one ExecStart=: to replace the first in a drop-in, write an empty \
             `ExecStart=` before the new one",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_paths_into_unit_names() {
        for (path, name) in [
            ("/", "-"),
            ("/srv/data", "srv-data"),
            ("/srv//my-disk/", "srv-my\\x2ddisk"),
            ("/.a b", "\\x2ea\\x20b"),
        ] {
            assert_eq!(escaped(path), name);
        }
    }
}
