//! Finds dangling references in a recipe's units: the unit that a timer starts, environment files,
//! directories and programs.

use super::own::NodeFiles;
use crate::resolve::resolve;
use crate::units;
use imgbuild_base::{Kind, Meta, Tree, TreePath};
use imgbuild_recipe::NodeFileError;
use imgbuild_systemd::{ADMIN_DIR, CalendarSpec, NameParts, UnitFile, program};

/// Directories that are populated at runtime: the state partition and those cleared at every boot.
const RUNTIME_DIRS: [&str; 4] = ["/var", "/run", "/tmp", "/home"];

/// Settings that make systemd create a directory for a service, each with its parent directory.
const MANAGED_DIRS: [(&str, &str); 5] = [
    ("StateDirectory", "/var/lib"),
    ("CacheDirectory", "/var/cache"),
    ("LogsDirectory", "/var/log"),
    ("RuntimeDirectory", "/run"),
    ("ConfigurationDirectory", "/etc"),
];

/// Search path for programs given without a directory.
const SEARCH_PATH: [&str; 4] = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin"];

pub(super) fn check(own: &NodeFiles<'_>) -> Vec<NodeFileError> {
    let mut found = Vec::new();
    for (path, unit) in layer_units(own.layer) {
        let Some(settings) = units::settings(&own.whole, &unit) else {
            continue;
        };
        let mut say = |problem: String, instead: String| {
            found.push(NodeFileError {
                path: path.clone(),
                problem,
                instead,
            });
        };
        if let Some(other) = activated_unit(&unit, &settings)
            && !unit_exists(&own.whole, &other)
        {
            say(
                format!("{unit} starts {other}, which the node does not have"),
                format!(
                    "add a [[unit]] with `name = \"{other}\"`, or select a different unit with Unit="
                ),
            );
        }
        for (problem, instead) in missing_requirements(&own.whole, &unit, &settings) {
            say(problem, instead);
        }
        for time in settings.values("Timer", "OnCalendar") {
            let zone = CalendarSpec::parse(time).and_then(|time| time.zone().map(str::to_owned));
            if let Some(zone) = zone
                && resolve(&own.whole, &format!("/usr/share/zoneinfo/{zone}")).is_none()
            {
                say(
                    format!(
                        "OnCalendar={time}: the node has no time zone {zone}, so {unit} would not start"
                    ),
                    "specify the time in UTC, or add \"tzdata\" to `image.packages`".to_owned(),
                );
            }
        }
        if unit.ends_with(".service") {
            for (problem, instead) in check_service(own, &unit, &settings) {
                say(problem, instead);
            }
        }
    }
    found
}

pub(super) fn missing_requirements(
    tree: &Tree,
    unit: &str,
    settings: &UnitFile,
) -> Vec<(String, String)> {
    required_units(settings)
        .filter(|(_, other)| !unit_exists(tree, other))
        .map(|(key, other)| {
            (
                format!(
                    "{unit} has {key}={other}, which the node does not have: it would not start"
                ),
                format!("add the package that provides {other}, or use Wants={other}"),
            )
        })
        .collect()
}

/// Returns the unit files without which a unit does not start, each with the key that names it.
pub(super) fn required_units(settings: &UnitFile) -> impl Iterator<Item = (&'static str, String)> {
    ["Requires", "Requisite", "BindsTo"]
        .into_iter()
        .flat_map(|key| {
            settings
                .words("Unit", key)
                .into_iter()
                .map(move |it| (key, it))
        })
        .filter(|(_, other)| needs_unit_file(other))
}

/// Returns the units that the layer defines or overrides, each with the file responsible.
pub(super) fn layer_units(layer: &Tree) -> Vec<(TreePath, String)> {
    layer
        .iter()
        .filter_map(|(path, entry)| {
            let below = path.as_str().strip_prefix(ADMIN_DIR)?.strip_prefix('/')?;
            let unit = match below.split_once('/') {
                None => below,
                Some((dir, _)) => dir.strip_suffix(".d")?,
            };
            matches!(entry.kind, Kind::File(_)).then(|| (path.clone(), unit.to_owned()))
        })
        .collect()
}

/// Whether the unit exists as a unit file or an init script.
pub(super) fn unit_exists(tree: &Tree, unit: &str) -> bool {
    let script = unit.strip_suffix(".service");
    units::exists(tree, unit)
        || script.is_some_and(|name| tree.at(&format!("etc/init.d/{name}")).is_some())
}

/// Whether the unit requires a unit file. Mounts, devices and slices can be created implicitly.
pub(super) fn needs_unit_file(unit: &str) -> bool {
    let kind = NameParts::of(unit).map_or("", |parts| parts.kind);
    matches!(kind, "service" | "socket" | "timer" | "path" | "target") && !unit.contains('%')
}

/// Returns the unit that a timer, socket or path unit activates.
fn activated_unit(unit: &str, settings: &UnitFile) -> Option<String> {
    let parts = NameParts::of(unit)?;
    let section = match parts.kind {
        "timer" => "Timer",
        "socket" => "Socket",
        "path" => "Path",
        _ => return None,
    };
    let key = if section == "Socket" {
        "Service"
    } else {
        "Unit"
    };
    let stem = unit.strip_suffix(parts.kind)?.strip_suffix('.')?;
    let other = match settings.value(section, key) {
        Some(other) => other.to_owned(),
        // Each connection gets its own instance.
        None if settings.is_true("Socket", "Accept") => format!("{stem}@.service"),
        None => format!("{stem}.service"),
    };
    (!other.contains('%')).then_some(other)
}

pub(super) fn check_service(
    own: &NodeFiles<'_>,
    unit: &str,
    settings: &UnitFile,
) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let is_changing = |path: &str| RUNTIME_DIRS.iter().any(|dir| path.starts_with(dir));
    for file in settings.values("Service", "EnvironmentFile") {
        let is_certain = file.starts_with('/') && !file.contains(['%', '*', '?', '[']);
        if is_certain && !is_changing(file) && resolve(&own.whole, file).is_none() {
            found.push((
                format!("{unit} reads {file}, which the node does not have: it would not start"),
                format!("add it as a [[file]], or use EnvironmentFile=-{file} if it is optional"),
            ));
        }
    }
    if let Some(dir) = settings.value("Service", "WorkingDirectory")
        && dir.starts_with('/')
        && !dir.contains('%')
        && !has_directory(&own.whole, dir, settings)
    {
        let made = MANAGED_DIRS.iter().find_map(|(key, parent)| {
            let name = dir.strip_prefix(parent)?.strip_prefix('/')?;
            Some(format!("add {key}={name}, which creates it"))
        });
        let usual =
            || format!("create it by adding a [[file]] inside it, or use WorkingDirectory=-{dir}");
        found.push((
            format!("{unit} runs in {dir}, which the node does not have: it would not start"),
            made.unwrap_or_else(usual),
        ));
    }
    let conditions = ["ConditionPathExists", "ConditionFileIsExecutable"];
    let conditions: Vec<&str> = conditions
        .iter()
        .flat_map(|key| settings.values("Unit", key))
        .collect();
    let lines = [
        "ExecCondition",
        "ExecStartPre",
        "ExecStart",
        "ExecStartPost",
    ];
    let lines = lines.iter().flat_map(|key| settings.values("Service", key));
    for program in lines.filter_map(program) {
        if is_changing(&program) || conditions.contains(&&*program) {
            continue;
        }
        let place = if program.contains('/') {
            resolve(&own.whole, &program)
        } else {
            SEARCH_PATH
                .iter()
                .find_map(|dir| resolve(&own.whole, &format!("{dir}/{program}")))
        };
        let is_runnable = |meta: Meta| meta.mode & 0o111 != 0;
        match place.as_ref().and_then(|place| own.whole.get(place)) {
            None => found.push((
                format!("{unit} runs {program}, which the node does not have"),
                "add the package that provides it to `image.packages`, or add it as a [[file]] with \
                 `mode = \"0755\"`"
                    .to_owned(),
            )),
            Some(entry) if !is_runnable(entry.meta) => found.push((
                format!("{unit} runs {program}, which is not executable"),
                // A file with a secret must not become readable for more users.
                format!(
                    "add `mode = \"{:04o}\"` to its [[file]]",
                    entry.meta.mode | (entry.meta.mode & 0o444) >> 2
                ),
            )),
            Some(_) => {}
        }
    }
    found
}

/// Whether a directory exists or is created before the service starts.
pub(super) fn has_directory(tree: &Tree, dir: &str, settings: &UnitFile) -> bool {
    let dir = dir.trim_end_matches('/');
    if dir.is_empty() || resolve(tree, dir).is_some() {
        return true;
    }
    let is_within = |made: &str| made == dir || made.starts_with(&format!("{dir}/"));
    let by_service = MANAGED_DIRS.iter().any(|(key, parent)| {
        let names = settings.words("Service", key);
        names
            .iter()
            .filter_map(|name| name.split(':').next())
            .into_iter()
            .any(|name| is_within(&format!("{parent}/{name}")))
    });
    by_service || is_created_elsewhere(tree, dir)
}

/// Whether a tmpfiles.d(5) entry or another unit creates the directory.
fn is_created_elsewhere(tree: &Tree, dir: &str) -> bool {
    let last = dir.rsplit('/').next().unwrap_or_default();
    tree.iter().any(|(path, entry)| {
        let Kind::File(body) = &entry.kind else {
            return false;
        };
        let text = || String::from_utf8_lossy(body.bytes());
        let is_list = path.is_within("usr/lib/tmpfiles.d") || path.is_within("etc/tmpfiles.d");
        let is_unit = path.name().ends_with(".service");
        is_list && text().contains(dir)
            || is_unit && {
                let unit = UnitFile::parse(&text());
                MANAGED_DIRS.iter().any(|(key, parent)| {
                    let names = unit.words("Service", key);
                    dir.starts_with(parent) && names.iter().any(|name| name.ends_with(last))
                })
            }
    })
}
