//! Warns about units that systemd loads, but does not run as written.

use super::halves::{layer_units, needs_unit_file, required_units, unit_exists};
use super::own::{NodeFiles, ServiceReview};
use crate::resolve::resolve;
use crate::units::{self, TreeUnits};
use imgbuild_base::TreePath;
use imgbuild_recipe::resolved::System;
use imgbuild_systemd::{
    ADMIN_DIR, NameParts, Quadlet, UnitFile, UnitName, ignored_lines, ordering_cycle, program,
};

/// Unit directories of every user's service manager.
const USER_DIRS: [&str; 4] = [
    "etc/systemd/user",
    "etc/xdg/systemd/user",
    "usr/local/lib/systemd/user",
    "usr/lib/systemd/user",
];

pub(super) fn check(own: &NodeFiles<'_>, system: &System, review: &mut ServiceReview) {
    for (path, text) in own.text_files(|path| path.as_str().contains("/systemd/")) {
        check_lines(path, text, review);
    }
    let is_own = |unit: &str| system.units.iter().any(|it| it.name.as_str() == unit);
    for (link, unit) in units::enabled_links(own.layer) {
        if let Some(dir) = link.parent().filter(|_| is_own(&unit))
            && let Some((target, _)) = dir.name().rsplit_once('.')
        {
            check_target(own, &link, &unit, target, review);
        }
    }
    let mut units = layer_units(own.layer);
    units.retain(|(_, unit)| is_own(unit));
    for (path, unit) in &units {
        check_later_commands(own, path, unit, review);
    }
    check_order(own, units, review);
}

/// Checks the programs that a service does not need in order to start.
pub(super) fn check_later_commands(
    own: &NodeFiles<'_>,
    path: &TreePath,
    unit: &str,
    review: &mut ServiceReview,
) {
    let text = own.whole.file(path.as_str()).cloned().unwrap_or_default();
    let settings = UnitFile::parse(&String::from_utf8_lossy(&text));
    for key in ["ExecReload", "ExecStop", "ExecStopPost"] {
        for program in settings
            .values("Service", key)
            .into_iter()
            .filter_map(program)
        {
            let is_in_image = ["/bin/", "/sbin/", "/usr/", "/opt/"]
                .iter()
                .any(|dir| program.starts_with(dir));
            if is_in_image && resolve(&own.whole, &program).is_none() {
                let problem = format!("{unit} has {key}={program}, which the node does not have");
                review.add_warning(path, problem, "add its package to `image.packages`");
            }
        }
    }
}

fn check_lines(path: &TreePath, text: &str, review: &mut ServiceReview) {
    let file = path
        .as_str()
        .rsplit_once(".d/")
        .map_or(path.as_str(), |(file, _)| file);
    let name = file.rsplit('/').next().unwrap_or_default();
    let extension = name.rsplit('.').next().unwrap_or_default();
    let syntax = if file.contains("/systemd/network/") {
        extension
    } else if UnitName::TYPES.contains(&extension) || Quadlet::from_extension(extension).is_some() {
        "unit"
    } else {
        return;
    };
    for error in ignored_lines(syntax, text) {
        review.add_warning(
            path,
            format!("/{path}, {error}"),
            error.instead.unwrap_or_default(),
        );
    }
    // A [[unit]] was checked when it was read. Users' units come from a [[file]].
    if let Ok(unit) = name.parse()
        && !path.is_within(ADMIN_DIR)
        && !text.is_empty()
        && let Err(error) = imgbuild_systemd::check(&unit, text, false)
    {
        review.add_warning(
            path,
            format!(
                "/{path}, line {}: systemd would reject or ignore it",
                error.line
            ),
            "for the details, run `systemd-analyze verify` on the file",
        );
    }
}

/// Checks a unit that `unit` is enabled for.
pub(super) fn check_target(
    own: &NodeFiles<'_>,
    path: &TreePath,
    unit: &str,
    target: &str,
    review: &mut ServiceReview,
) {
    let needs_file = needs_unit_file(target) || !target.contains(['.', '%']);
    if needs_file && !unit_exists(&own.whole, target) {
        review.add_warning(
            path,
            format!("{unit} is wanted by {target}, which the node does not have"),
            "to start it at boot, use multi-user.target",
        );
    }
}

pub(super) fn check_order(
    own: &NodeFiles<'_>,
    units: Vec<(TreePath, String)>,
    review: &mut ServiceReview,
) {
    let (paths, names): (Vec<_>, Vec<_>) = units.into_iter().unzip();
    if let Some(cycle) = ordering_cycle(&TreeUnits(&own.whole), &names)
        && let Some((path, _)) = paths.iter().zip(&names).find(|(_, it)| cycle.contains(it))
    {
        review.add_warning(
            path,
            format!(
                "systemd would skip one of these units, which form an ordering cycle: {}",
                cycle.join(" after ")
            ),
            "remove an After= or Before=, or set DefaultDependencies=no in a unit for early boot",
        );
    }
}

/// Returns the units that start this one, according to its `[Install]` section.
pub(super) fn install_targets(settings: &UnitFile) -> Vec<String> {
    ["WantedBy", "RequiredBy"]
        .map(|key| settings.words("Install", key))
        .concat()
}

/// Returns the targets and requirements of a user's unit that have no file in that user's manager.
pub(super) fn missing_for_user(
    own: &NodeFiles<'_>,
    home: &TreePath,
    settings: &UnitFile,
) -> Vec<String> {
    let own_dirs = [".config", ".local/share"].map(|dir| format!("{home}/{dir}/systemd/user"));
    let has_file = |unit: &str| {
        let mut dirs = own_dirs.iter().map(String::as_str).chain(USER_DIRS);
        dirs.any(|dir| own.whole.at(&format!("{dir}/{unit}")).is_some())
    };
    let mut named = install_targets(settings);
    named.extend(required_units(settings).map(|(_, unit)| unit));
    named.retain(|unit| {
        let is_instance = NameParts::of(unit).is_some_and(|parts| parts.is_instance());
        unit != "default.target" && !is_instance && !has_file(unit)
    });
    named
}
