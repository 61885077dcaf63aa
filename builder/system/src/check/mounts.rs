//! Checks the mount points of the recipe's units.

use super::halves::layer_units;
use super::own::{NodeFiles, ServiceReview};
use crate::resolve::resolve_allowing_missing;
use crate::units;
use imgbuild_base::{Tree, TreePath};
use imgbuild_systemd::{Mount, escaped};

pub(super) fn check(own: &NodeFiles<'_>, review: &mut ServiceReview) {
    for (path, unit) in layer_units(own.layer) {
        let (section, kind) = match unit.rsplit('.').next() {
            Some(kind @ "mount") => ("Mount", kind),
            Some(kind @ "automount") => ("Automount", kind),
            _ => continue,
        };
        let settings = units::settings(&own.whole, &unit).unwrap_or_default();
        let place = settings
            .value(section, "Where")
            .filter(|it| !it.contains('%'));
        let Some(place) = place.and_then(|place| TreePath::new(place).ok()) else {
            continue;
        };
        let move_to =
            |to: &str| format!("set Where=/{to}, and name the unit {}.{kind}", escaped(to));
        if let Some(real) =
            resolve_allowing_missing(&own.whole, place.as_str()).filter(|it| *it != place)
        {
            let problem = format!(
                "systemd refuses to mount /{place}, because the path contains a symbolic link"
            );
            review.add_error(&path, problem, move_to(real.as_str()));
        } else if kind == "automount" && !is_mount_point(&own.whole, &place) {
            let mount = format!("{}.mount", escaped(place.as_str()));
            let problem = format!("{unit} starts {mount}, which the node does not have");
            review.add_warning(&path, problem, "add it as a [[unit]]");
        } else if (place.ancestors())
            .any(|dir| dir.as_str() == "home" && !is_mount_point(&own.whole, &dir))
        {
            let problem = format!(
                "{unit} turns /home from a link to the home directories into a directory in RAM"
            );
            review.add_warning(&path, problem, move_to(&format!("var/{place}")));
        }
    }
}

/// Whether a unit or /etc/fstab mounts something at `dir`.
pub(super) fn is_mount_point(tree: &Tree, dir: &TreePath) -> bool {
    let fstab = tree.file("etc/fstab").cloned().unwrap_or_default();
    units::exists(tree, &format!("{}.mount", escaped(dir.as_str())))
        || Mount::list_fstab(&String::from_utf8_lossy(&fstab))
            .filter_map(|mount| resolve_allowing_missing(tree, &mount.target))
            .any(|place| place == *dir)
}
