//! Checks etcd's logging options: outputs must be writable by its unit, and rotation needs a log
//! file.

use super::one_node::MemberContext;
use crate::checker::error_at;
use crate::etcd_options::OptionValue;
use crate::resolved::{ContentSource, UnitAction, Warning};
use imgbuild_base::TreePath;

const OUTPUTS: &str = "log-outputs";
const ROTATION: &str = "enable-log-rotation";
const ROTATION_CONFIG: &str = "log-rotation-config-json";

/// Outputs that are not files (embed's `setupLogging`).
const STREAMS: [&str; 4] = ["default", "stdout", "stderr", "systemd/journal"];

pub(super) fn check(at: &MemberContext<'_>, warnings: &mut Vec<Warning>) {
    let options = &at.node.tuning.options;
    let none = Vec::new();
    let outputs = match options.get(OUTPUTS) {
        Some(OptionValue::List(outputs)) => outputs,
        _ => &none,
    };
    let refuse = |name: &str, why: String, label: &str, help: &str| {
        let (span, path) = at.locate_option(name);
        at.report(
            error_at(span, format!("`{path}`: {why}"))
                .label(label)
                .help(help),
        );
    };
    if outputs.len() > 1 && outputs.iter().any(|output| output == "default") {
        refuse(
            OUTPUTS,
            "\"default\" cannot be combined with other outputs".to_owned(),
            "etcd refuses to start",
            "use \"stderr\" instead, which goes to systemd's journal",
        );
    }
    let files: Vec<&String> = outputs
        .iter()
        .filter(|output| !STREAMS.contains(&output.as_str()))
        .collect();
    let rotates = options.get(ROTATION) == Some(&OptionValue::Flag(true));
    if rotates && files.len() != 1 {
        refuse(
            ROTATION,
            match files.len() {
                0 => "there is no log file to rotate".to_owned(),
                many => format!("{many} log files cannot be rotated"),
            },
            "expected one file in log-outputs",
            "add, for example, `log-outputs = [\"/var/lib/etcd/etcd.log\"]`, or remove the rotation: \
             systemd's journal limits its own size",
        );
    }
    if rotates
        && let Some(OptionValue::Text(text)) = options.get(ROTATION_CONFIG)
        && let Err(why) = validate_rotation_json(text)
    {
        refuse(
            ROTATION_CONFIG,
            why,
            "expected a JSON object",
            "for example '{\"maxsize\": 100, \"maxage\": 0, \"maxbackups\": 0, \"localtime\": \
             false, \"compress\": false}'",
        );
    }
    for file in files {
        if is_writable(at, file, rotates) {
            continue;
        }
        if may_add_writable_paths(at) {
            warnings.push(Warning::LogFile {
                node: at.node.name.clone(),
                path: file.clone(),
            });
            continue;
        }
        let data = at.node.etcd.data_dir.absolute();
        refuse(
            OUTPUTS,
            format!("etcd cannot write to {file}"),
            "its unit allows writing only to the data directory",
            &format!(
                "choose a file in {data}, such as \"{data}/etcd.log\"; or give the unit a drop-in \
                 with ReadWritePaths= or LogsDirectory="
            ),
        );
    }
}

/// Whether etcd's unit can write `file` and its directory will exist.
fn is_writable(at: &MemberContext<'_>, file: &str, makes_directories: bool) -> bool {
    let file = file.trim_prefix("file://");
    // The unit starts etcd in its data directory.
    if !file.starts_with('/') {
        return !file.contains('/');
    }
    if matches!(file, "/dev/null" | "/dev/stdout" | "/dev/stderr") {
        return true;
    }
    let Ok(path) = TreePath::new(file) else {
        return false;
    };
    let etcd = &at.node.etcd;
    std::iter::once(&etcd.data_dir)
        .chain(&etcd.wal_dir)
        .any(|dir| {
            if makes_directories {
                path.is_within(dir.as_str()) && path != *dir
            } else {
                path.parent().as_ref() == Some(dir)
            }
        })
}

/// Whether a drop-in from the recipe may make more directories writable for etcd.
fn may_add_writable_paths(at: &MemberContext<'_>) -> bool {
    at.node.system.units.iter().any(|unit| {
        let drop_in = matches!(unit.action, UnitAction::DropIn { .. });
        drop_in
            && unit.name.as_str() == "etcd.service"
            && match unit.action.content() {
                Some(ContentSource::Text(text)) => [
                    "ReadWritePaths",
                    "LogsDirectory",
                    "StateDirectory",
                    "ProtectSystem",
                ]
                .iter()
                .any(|key| text.contains(key)),
                // The content of a source file is not known until build time.
                Some(
                    ContentSource::Source(_)
                    | ContentSource::Template(_)
                    | ContentSource::Secret(_),
                ) => true,
                None => false,
            }
    })
}

/// Validates the JSON as etcd does: it must be an object of lumberjack settings.
fn validate_rotation_json(text: &str) -> Result<(), String> {
    let value: serde_json::Value =
        serde_json::from_str(text).map_err(|why| format!("it is not JSON: {why}"))?;
    let Some(object) = value.as_object() else {
        return Err("it is not a JSON object".to_owned());
    };
    for (key, value) in object {
        let right = match key.as_str() {
            "maxsize" | "maxage" | "maxbackups" => value.is_i64(),
            "localtime" | "compress" => value.is_boolean(),
            "filename" => value.is_string(),
            _ => return Err(format!("there is no setting {key:?}")),
        };
        if !right {
            return Err(format!("{key:?} cannot be {value}"));
        }
    }
    Ok(())
}
